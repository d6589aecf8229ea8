"""The npm tarball, installed in empty projects. tests/python/clients tests the worker itself."""

import json
import re
import shutil
import sqlite3
import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import psycopg
import pytest

import alkstore
from tests.harness.releases import read_file
from tests.python.helpers.languages import ROOT, output
from tests.python.helpers.manual import blocks
from tests.python.helpers.nodejs import section, snippet
from tests.python.helpers.waiting import until
from tests.python.helpers.workers import execute

SOURCES = ROOT / "node"
README = (SOURCES / "README.md").read_text()
TOOLS = ROOT / "build/npm/node_modules"  # `make npm-package` installs these.
OLDEST_SCHEMA = "0.33.0"  # A worker can restart before the migration has run.

IMPORTS = {
    "mjs": 'import { work } from "alkstore"; import { DatabaseSync } from "node:sqlite";',
    "cjs": 'const { work } = require("alkstore"), { DatabaseSync } = require("node:sqlite");',
}
# Uses every method of a job, so that each of the worker's statements meets the schema.
BATCH = """
const target = process.argv[2];
const stop = new AbortController();
const database = target.startsWith("postgres") ? target : () => new DatabaseSync(target);
work(database, "emails", async (job) => {
  const payload = JSON.parse(job.payload);
  job.task = payload;
  if (payload === "split") return job.createBatch("parent", ["child"]);
  await job.setProgress(job.priority);
  await job.setResult([await job.getProgress(), job.counted_attempt, job.max_attempts]);
  if (payload === "child") return;
  console.log(JSON.stringify([(await job.getBatch()).succeeded, await job.childResults()]));
  stop.abort();
}, { signal: stop.signal });
"""
# The second account of one name fails, and must leave no job.
PRODUCER = """
const db = new DatabaseSync("app.db", { timeout: 60_000 });
db.exec("CREATE TABLE account (name TEXT UNIQUE)");
function signUp(name) { %s }
for (const number of [0, ...Array(100).keys()]) {
  try {
    signUp(`user ${number}`);
  } catch (error) {
    console.error(error.message);
  }
}
"""
TYPED = """
import { Decline, Fail, type Handler, Job, type Options, Snooze, work } from "alkstore";
import { enqueue, type EnqueueOptions, type Logger, Retry } from "alkstore";
import { cancel, type Client, enqueueBatch, getStatus, install, type Status } from "alkstore";
import { getSchedules, type Schedule, schedule, type ScheduleOptions, unschedule } from "alkstore";

const handle: Handler = async (job: Job, signal: AbortSignal) => {
  const numbers: number[] = [job.priority, job.counted_attempt, job.max_attempts, job.timeout_s];
  const claim: (string | bigint)[] = [job.job_id, job.attempt, await job.createBatch(1, [2])];
  await job.createBatch(job.created_at.toISOString(), [], { always: true });
  job.ack(connection);
  if (job.isLastAttempt) throw new Retry("later", { delay_s: 60, cause: 1 });
  // @ts-expect-error
  const payload: number = job.payload;
  throw [new Fail("a"), new Decline("b"), new Snooze(1), numbers, claim, signal];
};
const logger: Logger = console;
const options: Options = { concurrency: 8, timeoutMs: undefined, burst: true, logger, schema: "a" };
declare const connection: { prepare(sql: string): object; exec(sql: string): void; close(): void };
const later: EnqueueOptions = { run_at: new Date(), unique_key: "a" };
const id: bigint | null = enqueue(connection, "emails", {}, later);
// @ts-expect-error
enqueue(connection, "emails", {}, { delay: 5 });
const ids: bigint[] = enqueueBatch(connection, "emails", [1, 2], { priority: 1 });
const status: Status = getStatus(connection, "emails", ids[0]);
declare const tx: { query(text: string, values?: unknown[]): Promise<unknown> };
const orm: Client = { postgres: (text, values) => tx.query(text, values) };
const text: Promise<string | null> = enqueue({ postgres: (a, b) => tx.query(a, b) }, "emails", {});
const done: Promise<boolean> = cancel({ sqlite: (a, b) => tx.query(a, b) }, "emails", "1");
// @ts-expect-error
enqueue(tx, "emails", {});
install(() => connection).then(() => enqueue(orm, "emails", {}));
const timing: ScheduleOptions = { time_zone: "UTC", catch_up: "all", unique_key: "a" };
schedule(orm, "digest", "@daily", "emails", {}, timing).then(() => unschedule(orm, "digest"));
// @ts-expect-error
schedule(connection, "digest", "@daily", "emails", {}, { idempotency_key: "a" });
const schedules: Schedule[] = getSchedules(connection);

work<{ to: string }>("postgresql://localhost/app", "emails", (job) => job.data.to.length, {
  onError: (error, job) => console.log(error, job?.job_id),
  onReady: () => {},
});
// @ts-expect-error
work<{ to: string }>("postgresql://localhost/app", "emails", (job) => job.data.from);
work<{ to: string }>("postgresql://localhost/app", "emails", (job) => ({ ...job }).data.to.length);
work("postgresql://localhost/app", "emails", handle, options);
work({ host: "localhost", ssl: true, password: async () => "secret" }, "emails", handle);
work(() => connection, "emails", handle);
work(async () => connection, "emails", handle);
// @ts-expect-error
work(connection, "emails", handle);
// @ts-expect-error
work(() => "app.db", "emails", handle);
// @ts-expect-error
work(Promise.resolve(connection), "emails", handle);
// @ts-expect-error
work("postgresql://localhost/app", "emails", handle, { threads: 2 });
"""
TYPED_POOL = """
import { enqueue, work } from "alkstore";
import pg from "pg";

const id: string | null = await enqueue(new pg.Pool(), "emails", {});
await enqueue(await new pg.Pool().connect(), "emails", {}, { run_at: Temporal.Now.instant() });
await enqueue(new pg.Pool(), "emails", {}, { run_at: Temporal.Now.zonedDateTimeISO() });
// @ts-expect-error
await enqueue(new pg.Pool(), "emails", {}, { run_at: Temporal.Now.plainDateTimeISO() });
work("postgresql://localhost/app", "emails", (job) => job.ack(new pg.Client()).then(() => id));

const settings: pg.PoolConfig = {};
work(settings, "emails", () => {});
work(new pg.Pool().options, "emails", () => {});
// @ts-expect-error
work(new pg.Pool(), "emails", () => {});
// @ts-expect-error
work(new pg.Client(), "emails", () => {});
"""


@pytest.fixture(scope="module")
def tarball(dist: Path) -> Path:
    return dist / f"alkstore-{alkstore.__version__}.tgz"


@pytest.fixture(scope="module")
def projects(tarball: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """A new project for each engine, set up with the guide's commands."""
    [script] = blocks(section("Install the package"), "sh")
    commands = script.replace("VERSION", alkstore.__version__).splitlines()
    projects = {engine: tmp_path_factory.mktemp(engine) for engine in ("sqlite", "postgres")}
    for engine, folder in projects.items():
        (folder / "package.json").write_text("{}")
        shutil.copy(tarball, folder)
        for command, _, comment in (line.partition("#") for line in commands):
            if not comment or f"only for {engine}" in comment.lower():
                arguments = [*command.split(), "--no-audit", "--no-fund", "--prefer-offline"]
                subprocess.run(arguments, cwd=folder, check=True)
    return projects


@pytest.fixture
def project(projects: dict[str, Path], tmp_path: Path) -> Path:
    """A project that has only the package and its dependency."""
    for package in ("node_modules/alkstore", "node_modules/croner"):
        shutil.copytree(projects["sqlite"] / package, tmp_path / "project" / package)
    return tmp_path / "project"


def node(program: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = ["node", program, *arguments]
    return subprocess.run(command, cwd=program.parent, capture_output=True, text=True, timeout=120)


@contextmanager
def running(code: str, project: Path) -> Iterator[subprocess.Popen[str]]:
    """Run a worker during the block. It must then shut down without having logged anything."""
    (project / "main.mjs").write_text(code)
    command, pipe = ["node", "main.mjs"], subprocess.PIPE
    with subprocess.Popen(command, cwd=project, stdout=pipe, stderr=pipe, text=True) as worker:
        try:
            yield worker
            worker.terminate()
            assert (worker.communicate(timeout=60)[1], worker.returncode) == ("", 0)
        finally:
            worker.kill()


def test_the_tarball_has_the_worker_its_types_and_the_migrations(tarball: Path, dist: Path) -> None:
    modules = {str(file.relative_to(SOURCES)): file for file in SOURCES.rglob("*.mjs")}
    sources = modules | {f"sql/{file.name}": file for file in dist.glob("*-migration.sql")}
    sources |= {"LICENSE": ROOT / "LICENSE", "README.md": SOURCES / "README.md"}
    with tarfile.open(tarball) as archive:
        files = {
            member.name.removeprefix("package/"): archive.extractfile(member).read()
            for member in archive
        }
    declarations = {name.replace(".mjs", ".d.mts") for name in modules}
    assert set(files) == {*sources, *declarations, "package.json"}
    assert [name for name, source in sources.items() if files[name] != source.read_bytes()] == []
    manifest = json.loads(files["package.json"])
    assert manifest["version"] == alkstore.__version__
    assert list(manifest["dependencies"]) == ["croner"]
    assert not {"devDependencies", "scripts"} & set(manifest)


def test_no_command_fetches_the_name_from_a_registry() -> None:
    """Anybody could publish a package of that name."""
    fetches = re.compile(r"\b(npx|bunx|(npm|pnpm|yarn|bun) (i|install|add))( [-\w]+)* alkstore\b")
    pages = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/*.md")]
    files = [*pages, SOURCES / "README.md", *ROOT.glob("examples/**/*.m[jt]s")]
    assert fetches.search("npm install pg alkstore")
    assert [file for file in files if fetches.search(file.read_text())] == []


@pytest.mark.parametrize(
    ("module", "schema"), [("mjs", "packaged"), ("cjs", "packaged"), ("mjs", OLDEST_SCHEMA)]
)
def test_a_batch_runs(engine, module, schema, projects, tmp_path, empty_pg_url):
    project, name = projects[engine], f"alkstore-{engine}-migration.sql"
    if schema == "packaged":
        path = output("node", "-p", f"require.resolve('alkstore/sql/{name}')", cwd=project)
        migration = Path(path.strip()).read_text()
    else:
        migration = read_file(schema, f"docs/install/{name}")
    if engine == "postgres":
        target = empty_pg_url
        with psycopg.connect(target) as connection:
            connection.execute(migration)
            connection.execute("SELECT alkstore.set_history('emails', keep_s => 60)")
            connection.execute("SELECT alkstore.enqueue('emails', '\"split\"')")
    else:
        target = str(tmp_path / "app.db")
        with closing(sqlite3.connect(target)) as connection:
            connection.executescript(
                f"""{migration};
                INSERT INTO alkstore_set_history (queue, keep_s) VALUES ('emails', 60);
                INSERT INTO alkstore_enqueue (queue, payload) VALUES ('emails', '"split"')"""
            )
    program = project / f"batch.{module}"
    program.write_text(IMPORTS[module] + BATCH)
    done = node(program, target)
    assert (done.stdout, done.stderr, done.returncode) == ("[1,[[0,1,3]]]\n", "", 0)


def test_the_readme_and_the_guide_run_on_sqlite(projects: dict[str, Path], tmp_path: Path) -> None:
    project = tmp_path
    (project / "node_modules").symlink_to(projects["sqlite"] / "node_modules")
    [first_job] = blocks(README, "js")
    for _ in range(2):  # The second start finds the schema.
        with running(first_job, project) as worker:
            assert worker.stdout.readline() == "ada@example.com\n"

    code, producer = snippet("Run a worker"), project / "producer.mjs"
    imports, _, body = snippet("Enqueue on SQLite").partition("\n")
    producer.write_text(IMPORTS["mjs"] + imports + PRODUCER % body)
    with running(code, project), running(code, project), alkstore.open(project / "app.db") as store:
        until(lambda: execute(store, "SELECT count(*) FROM alkstore_workers") == [(2,)])
        assert node(producer).stderr == "UNIQUE constraint failed: account.name\n"
        until(lambda: not execute(store, "SELECT 1 FROM alkstore_jobs"))
        names = execute(store, "SELECT name FROM greeting ORDER BY job_id")
        assert names == [(f"user {number}",) for number in range(100)]
        assert execute(store, "PRAGMA integrity_check") == [("ok",)]


@pytest.mark.parametrize(
    ("target", "advice"),
    [
        ("app.db", "pass a function that opens the file with your own driver"),
        ("postgresql://127.0.0.1:1/app", "run `npm install pg`"),
    ],
)
def test_a_path_or_a_missing_driver_is_an_error(target: str, advice: str, project: Path) -> None:
    program = project / "main.mjs"
    program.write_text(IMPORTS["mjs"] + 'await work(process.argv[2], "emails", () => {});')
    done = node(program, target)
    assert done.returncode == 1
    assert advice in done.stderr
    assert not (project / "app.db").exists()


def test_strict_typescript_accepts_the_declarations(project: Path) -> None:
    def check(*arguments: str) -> None:
        command = [TOOLS / ".bin/tsc", "--strict", "--noEmit", *arguments]
        done = subprocess.run(command, cwd=project, capture_output=True, text=True, timeout=300)
        assert done.returncode == 0, done.stdout

    # The declarations need no other package's types.
    for name in ("module.mts", "common.cts"):
        (project / name).write_text(TYPED)
    check("--module", "nodenext", "--skipDefaultLibCheck", "module.mts", "common.cts")

    (project / "node_modules/@types").symlink_to(TOOLS / "@types")
    (project / "pool.mts").write_text(TYPED_POOL)
    check("--module", "nodenext", "--skipLibCheck", "--lib", "esnext", "pool.mts")
