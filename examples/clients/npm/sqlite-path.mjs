// In the package, this replaces the example's module of the same name. The package chooses no SQLite driver, because two drivers in one
// process ignore each other's locks and corrupt the file.

/** @type {(path: string) => Promise<import("./target.mjs").OpenSqlite>} */
export async function openerOf(path) {
  throw new TypeError(
    "Invalid database: a string must be a PostgreSQL URL, which starts with postgresql://. " +
      'For SQLite, pass a function that opens the file with your own driver, such as () => new Database("app.db").',
  );
}
