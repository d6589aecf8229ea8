"""The examples of docs/guides/nodejs.md and docs/reference/nodejs.md, and the package."""

import re
import shutil

from alkstore._ops.installation.artifacts import migration_script
from tests.python.helpers.languages import ROOT

PAGES = "".join(
    (ROOT / "docs" / part / "nodejs.md").read_text() for part in ("guides", "reference")
)
# What the programs of the fixture `run_node` start with. Their argument is a URL or a path.
PRELUDE = """
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import BetterSqlite from "better-sqlite3";
import pg from "pg";
import { Decline, enqueue, Fail, Retry, Snooze, work } from "alkstore";
const target = process.argv[2];
const isPostgres = target.startsWith("postgres");
const database = isPostgres ? target : () => new BetterSqlite(target);
/** The application's own pool or connection. */
const connect = () =>
  isPostgres ? new pg.Pool({ connectionString: target, allowExitOnIdle: true }) : database();
let observer;
/** Returns the rows of a statement, in which @ stands for the prefix of alkstore's names. */
async function rowsOf(sql) {
  observer ??= connect();
  if (isPostgres) return (await observer.query(sql.replaceAll("@", "alkstore."))).rows;
  return observer.prepare(sql.replaceAll("@", "alkstore_")).all();
}
const cancel = ({ queue, job_id }) => rowsOf(isPostgres
  ? `SELECT @cancel('${queue}', ${job_id})`
  : `INSERT INTO @cancel(queue, job_id) VALUES ('${queue}', ${job_id}) RETURNING 1`);
async function until(condition) {
  while (!(await condition())) await sleep(10);
}

/** Runs jobs until none is left. */
const drain = (handle, options) => work(database, "webhooks", handle, { burst: true, ...options });
/** Runs jobs until `handle` has returned for `count` of them. */
function runJobs(database, count, handle = () => {}, options = {}) {
  const stop = new AbortController();
  return work(database, "webhooks", async (job) => {
    await handle(job);
    if (--count === 0) stop.abort();
  }, { ...options, signal: stop.signal });
}
"""


def add_package(folder):
    """Let the programs in this folder import "alkstore", and return the copy of its source."""
    return shutil.copytree(ROOT / "node", folder / "node_modules/alkstore")


def add_migrations(folder):
    """Give the copy of the package in this folder the files that `make npm-package` adds."""
    (sql := folder / "node_modules/alkstore/sql").mkdir()
    for engine in ("postgres", "sqlite"):
        (sql / f"alkstore-{engine}-migration.sql").write_text(migration_script(engine))


def section(heading):
    """The text from this heading to the next one."""
    return PAGES.split(f"# {heading}\n")[1].partition("\n#")[0]


def snippet(heading):
    """The code block under this heading."""
    [code] = re.findall(r"^```\w+\n(.*?)^```$", section(heading), re.MULTILINE | re.DOTALL)
    return code
