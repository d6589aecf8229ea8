// Lets a copy of this folder take the path of a SQLite file. The npm package has another version of this module, which refuses a path.

let hasWarned = false;

/** @type {(path: string) => Promise<import("./target.mjs").OpenSqlite>} */
export async function openerOf(path) {
  const { default: Database } = await import("better-sqlite3");
  if (!hasWarned) {
    console.error(
      "warning: work() opens a path with better-sqlite3, which corrupts the file if this process also uses another SQLite driver. " +
        'Pass a function that opens it with your own driver, such as () => new Database("app.db").',
    );
  }
  hasWarned = true;
  return () => new Database(path, { fileMustExist: true });
}
