// Installs or upgrades the schema, by running the package's migration file.

import { readFile } from "node:fs/promises";
import { checkNames, DEFAULT_SCHEMA } from "./common/options.mjs";
import { loadDriver } from "./database/postgres-pool.mjs";
import { openSqlite, postgresSettingsOf } from "./database/target.mjs";

/** @param {import("./client/client.mjs").Engine} engine */
const readMigration = (engine) => readFile(new URL(`./sql/alkstore-${engine}-migration.sql`, import.meta.url), "utf8");

/**
 * Installs the schema, or upgrades it and keeps its jobs. A later version stays as it is. Several processes may call this at once.
 * @param {import("./database/target.mjs").Target} target As for `work`.
 * @param {{ schema?: string | undefined }} [options]
 * @returns {Promise<void>}
 */
export async function install(target, options = {}) {
  checkNames(options, ["schema"]);
  if (typeof target === "function") await installOnSqlite(target);
  else await installOnPostgres(postgresSettingsOf(target), options.schema ?? DEFAULT_SCHEMA);
}

/** @param {import("./database/target.mjs").PostgresSettings} settings @param {string} schema */
async function installOnPostgres(settings, schema) {
  const [pg, migration] = await Promise.all([loadDriver(), readMigration("postgres")]);
  const pool = new pg.Pool({ ...settings, query_timeout: 0 }).on("error", () => {}); // An upgrade can take long.
  try {
    // The statements of one query are one transaction, also behind a pooler.
    await pool.query(`SELECT set_config('alkstore.schema', ${pg.escapeLiteral(schema)}, true);\n${migration}`);
  } finally {
    await pool.end();
  }
}

/** @param {import("./database/target.mjs").OpenSqlite} open */
async function installOnSqlite(open) {
  const migration = await readMigration("sqlite");
  const file = await openSqlite(open);
  try {
    await file.write(() => file.db.exec(migration));
  } catch (error) {
    if (!/is already installed and cannot be downgraded/.test(String(error))) throw error;
  } finally {
    file.close();
  }
}
