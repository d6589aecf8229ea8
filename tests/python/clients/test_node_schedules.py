"""The npm package's `schedule`, `unschedule` and `getSchedules`, and workers that extend them."""

import json
import shutil
from datetime import UTC, datetime
from urllib.parse import urlsplit

import pytest

from tests.harness.pgbouncer import PgBouncer
from tests.harness.releases import extract_folder
from tests.python.helpers.clock import START
from tests.python.helpers.nodejs import snippet
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.workers import execute

HOUR = 3600
IMPORTS = 'import { getSchedules, schedule, unschedule } from "alkstore";'
HELPERS = """
const db = connect();
const advance = (seconds) => rowsOf(`UPDATE test_clock SET now = now + ${
  isPostgres ? `interval '${seconds} s'` : seconds} RETURNING 1`);
const ahead = async (name) =>
  Number((await rowsOf(`SELECT * FROM @schedule_details WHERE name = '${name}'`))[0].runs_ahead);
if (!isPostgres) Date.now = () => 1000 * db.prepare("SELECT now FROM test_clock").get().now;
const show = (job) => console.log(job.data);
"""
# Makes a worker check its calendars every 20 ms instead of once a minute.
HURRY = """
const setRealInterval = setInterval;
globalThis.setInterval = (run, ms) => setRealInterval(run, ms === 60_000 ? 20 : ms);
"""


@pytest.fixture
def run(run_node, clock):
    """A function that runs a program, which must log nothing, and returns the printed words."""

    def run(code, **arguments):
        printed, log = run_node(IMPORTS + HELPERS + code, **arguments)
        assert log == ""
        return printed.split()

    return run


@pytest.fixture
def ending(select, clock):
    """A function that returns the calendars that `doctor` reports, with their severity."""
    return lambda: dict(select("subject, severity", "doctor WHERE finding = 'calendar ending'"))


def test_a_deploy_keeps_a_pause_and_fires_nothing_twice(run, store, clock, select):
    deploy = """
        await schedule(db, "digest", "0 * * * *", "webhooks", "digest");
        await schedule(db, "poll", "@every 1h", "webhooks", "poll");
        await Promise.all([drain(show), drain(show)]);"""
    assert run(deploy) == []
    clock.advance(HOUR)
    assert sorted(run(deploy + deploy)) == ["digest", "poll"]
    store.pause_schedule("digest")
    clock.advance(HOUR)
    assert run(deploy) == ["poll"]
    assert select("name", "schedule_status WHERE paused") == [("digest",)]


def test_missed_runs_become_one_job_and_the_schedule_goes_on(run):
    code = """
        await schedule(db, "merge", "0 * * * *", "webhooks", "merge");
        await schedule(db, "all", "0 * * * *", "other", "all", { catch_up: "all" });
        for (const hours of [66, 1000, 0, 1]) {
          await advance(hours * 3600);
          await drain(show);
          console.log((await rowsOf("SELECT 1 FROM @jobs")).length, await ahead("merge"));
        }"""
    assert " ".join(run(code)) == "merge 64 100 merge 128 100 128 100 merge 129 99"


def test_the_guides_schedule_is_listed_triggered_and_deleted(run_node, clock, store, select):
    example = snippet("Run a job on a cron schedule")
    assert run_node(HELPERS + "const pool = db;" + example) == ("", "")
    store.schedule("tick", "@every 1m", "other", 2**60)
    store.set_schedule("ended", "by hand", "other", None, run_times=[])
    store.pause_schedule("digest")
    assert store.trigger_schedule("digest").queue == "emails"
    clock.advance(60)
    store.fire_schedules()
    assert select("spec", "schedules WHERE name = 'digest'") == [
        ("cron 0 9 * * 1-5 Europe/Berlin",)
    ]
    code = """
        const others = { time_zone: null, queue: "other", paused: false };
        assert.deepEqual(await getSchedules(db), [
          { name: "digest", when: "0 9 * * 1-5", time_zone: "Europe/Berlin", queue: "emails",
            payload: { task: "digest" }, paused: true,
            next_run_at: new Date("2001-09-10T07:00Z"), last_run_at: null },
          { name: "ended", when: "by hand", ...others, payload: null,
            next_run_at: null, last_run_at: null },
          { name: "tick", when: "@every 1m", ...others, payload: 2n ** 60n,
            next_run_at: new Date("2001-09-09T01:48:40Z"),
            last_run_at: new Date("2001-09-09T01:47:40Z") },
        ]);
        console.log(await unschedule(db, "digest"), await unschedule(db, "digest"));"""
    assert run_node(IMPORTS + HELPERS + code) == ("true false\n", "")
    assert select("name", "planned_runs") == []


def test_jobs_get_the_options(run, clock, store, select):
    options = {"priority": 3, "max_attempts": 9, "serial_key": "s", "unique_key": "u"}
    run(f'await schedule(db, "a", " 0/15  * * * * ", "q", 1, {json.dumps(options)});')
    clock.advance(900)
    store.fire_schedules()
    assert select(", ".join(options), "jobs") == [tuple(options.values())]
    assert select("spec", "schedules") == [("cron 0/15 * * * * UTC",)]


def test_a_mistake_is_an_error_and_stores_nothing(run, select):
    code = r"""
        const daily = "0 9 * * *";
        for (const [when, options, error] of [
          ["61 * * * *", {}, /Invalid when '61 \* \* \* \*': Invalid value for minute: 61\. Exp/],
          ["", {}, /Invalid when ''/],
          [5, {}, /Invalid when 5/],
          ["0 0 30 2 *", {}, /never occurs/],
          ["0 0 0 1 1 * 2100", {}, /Invalid when/],
          ["2100-01-01T00:00:00", {}, /Invalid when .* run_at/],
          ["@every 5 minutes", {}, /invalid_spec/],
          ["@every 5m", { time_zone: "Mars/Olympus" }, /Invalid time_zone/],
          [daily, { time_zone: "Mars/Olympus" }, /Invalid time_zone 'Mars\/Olympus': exp/],
          [daily, { time_zone: "+01:00" }, /Invalid time_zone/],
          [daily, { time_zone: 1 }, /Invalid time_zone 1/],
          [daily, { timezone: "UTC" }, /Unknown option timezone: expected one of time_zone/],
          [daily, { delay_s: 1 }, /Unknown option delay_s/],
          [daily, { catch_up: "none" }, /catch_up must be/],
          [daily, { max_attempts: 0 }, /max_attempts/],
          [daily, "UTC", /Invalid options/],
        ]) {
          await assert.rejects(async () => schedule(db, "a", when, "q", 1, options), error);
        }"""
    run(code)
    assert select("name", "schedules") == []


@on_sqlite
def test_daylight_saving_time_neither_repeats_nor_loses_a_fixed_time(run, clock, select):
    def times_from(start):
        [(now,)] = select("CAST(now AS integer)", "version, test_clock")
        clock.advance(int(start.timestamp()) - now)
        run("""
            const options = { time_zone: "europe/berlin" };
            await schedule(db, "fixed", "30 2,4 * * *", "q", 1, options);
            await schedule(db, "hourly", "30 * * * *", "q", 1, options);""")
        night = f"planned_runs WHERE run_at - {start.timestamp()} BETWEEN 0 AND {3 * HOUR}"
        return [
            " ".join(row)
            for row in select("name, time(run_at, 'unixepoch')", night + " ORDER BY 1, 2")
        ]

    hourly = [f"hourly 0{hour}:30:00" for hour in range(3)]
    # Both changes are at 01:00 UTC.
    assert times_from(datetime(2001, 10, 28, tzinfo=UTC)) == ["fixed 00:30:00", *hourly]
    spring = ["fixed 01:00:00", "fixed 02:30:00", *hourly]
    assert times_from(datetime(2002, 3, 31, tzinfo=UTC)) == spring


def test_doctor_warns_in_time_and_is_quiet_once_a_worker_runs(run, clock, store, ending):
    """Python's scheduler fires the calendars, but does not extend them."""
    run("""
        const whens = { second: "* * * * * *", minute: "* * * * *", year: "@yearly" };
        for (const [name, when] of Object.entries(whens)) {
          await schedule(db, name, when, "q", 1);
        }""")
    assert ending() == {}
    for seconds, expected in [
        (70 * 60, {"second": "critical", "minute": "warning"}),
        (70 * 366 * 24 * HOUR, {"second": "critical", "minute": "critical", "year": "warning"}),
    ]:
        for _ in range(2):  # The test clock takes 32 bits at a time.
            clock.advance(seconds // 2)
        store.fire_schedules()
        assert ending() == expected
        run("await drain(show);")
        assert ending() == {}


def test_two_running_workers_extend_what_is_stored_later_and_undo_no_change(run, select):
    code = """
        const stop = new AbortController();
        const own = isPostgres ? { connectionString: target, max: 2 } : database;
        const { signal } = stop;
        const workers = [database, own].map((each) => work(each, "idle", show, { signal }));
        for (const name of ["changed", "deleted"]) await schedule(db, name, "* * * * *", "q", 1);
        await schedule(db, "second", "* * * * * *", "q", 1);
        await schedule(db, "changed", "*/2 * * * *", "q", 2);
        await unschedule(db, "deleted");
        for (const seconds of [360, 3600, 360]) {
          await advance(seconds);
          await until(async () => (await ahead("second")) === 600);
          await until(async () => (await ahead("changed")) >= 80);
        }
        stop.abort();
        await Promise.all(workers);"""
    run(HURRY + code)
    assert select("name, spec", "schedules ORDER BY name") == [
        ("changed", "cron */2 * * * * UTC"),
        ("second", "cron * * * * * * UTC"),
    ]


@on_postgres
def test_a_worker_that_has_read_an_old_definition_adds_no_runs(run, select):
    code = """
        for (const name of ["changed", "deleted"]) await schedule(db, name, "* * * * *", "q", 1);
        await advance(3600);
        const deploy = await db.connect();
        await deploy.query("BEGIN");
        await schedule(deploy, "changed", "0 0 * * *", "q", 1);
        await unschedule(deploy, "deleted");
        const worker = drain(show);
        const waiting = "SELECT FROM pg_stat_activity WHERE datname = current_database()"
          + " AND wait_event_type = 'Lock'";
        await until(async () => (await rowsOf(waiting)).length > 0);
        await deploy.query("COMMIT");
        deploy.release();
        await worker;"""
    run(code)
    future = "planned_runs WHERE run_at > alkstore._now()"
    assert select("DISTINCT name, (run_at AT TIME ZONE 'UTC')::time::text", future) == [
        ("changed", "00:00:00")
    ]


def test_a_running_worker_counts_only_calendars_that_are_about_to_fire(run):
    """Its first check has all of them, and so has the first one after a database error."""
    code = """
        const stop = new AbortController(), logger = { warn: console.log, error: console.log };
        let failNext = false;
        const [owner, method] = isPostgres
          ? [pg.Pool.prototype, "query"]
          : [Object.getPrototypeOf(db.prepare("SELECT 1")), "all"];
        const real = owner[method];
        owner[method] = function (...values) {
          if (!failNext || !/'cron /.test(this.source ?? values[0].text)) {
            return real.apply(this, values);
          }
          failNext = false;
          throw new Error("outage");
        };
        const table = isPostgres ? "alkstore._planned_run" : "__alkstore_planned_run";
        const shorten = (name) => rowsOf(`DELETE FROM ${table} WHERE name = '${name}'
          AND run_at > (SELECT next_run_at FROM @schedules WHERE name = '${name}') RETURNING 1`);
        async function awaitCheck() {
          await shorten("soon");
          await until(async () => (await ahead("soon")) === 100);
        }
        await schedule(db, "soon", "* * * * *", "q", 1);
        await schedule(db, "later", "@daily", "q", 1);
        const worker = work(database, "idle", show, { signal: stop.signal, logger });
        for (const _ of [1, 2]) await awaitCheck();
        await shorten("later");
        for (const _ of [1, 2]) await awaitCheck();
        console.log(await ahead("later"));
        failNext = true;
        await until(async () => (await ahead("later")) === 100);
        stop.abort();
        await worker;"""
    assert " ".join(run(HURRY + code)) == "1 queue idle: extend_calendar failed: Error: outage"


@on_postgres
def test_a_check_counts_only_the_runs_of_the_named_calendars(run):
    code = r"""
        for (const name of "abc") await schedule(db, name, "@daily", "q", 1);
        const { query } = pg.Pool.prototype;
        let check;
        pg.Pool.prototype.query = function (statement, ...rest) {
          if (/runs_ahead/.test(statement.text)) check = statement.text;
          return query.call(this, statement, ...rest);
        };
        await drain(show);
        const { rows } = await db.query(`EXPLAIN ANALYZE ${check}`, [["a", "b"]]);
        console.log(...new Set(JSON.stringify(rows).match(/(?<=_planned_run[^}]*)loops=\d+/g)));"""
    assert run(code) == ["loops=2"]


@on_sqlite
def test_other_calendars_are_left_alone_and_a_bad_one_stops_no_other(
    run_node, clock, store, select
):
    soon = [START.replace(second=59)]
    store.set_schedule("recipe", "0 9 * * 1-5 Europe/Berlin", "webhooks", "recipe", run_times=soon)
    store.set_schedule("bad", "cron by hand", "q", 1, run_times=soon)
    for number in range(101):
        store.set_schedule(f"good {number}", "cron @daily UTC", "q", 1, run_times=[])
    clock.advance(60)
    printed, log = run_node("await drain((job) => console.log(job.data));")
    assert printed == "recipe\n"
    assert log.startswith("queue webhooks: schedule bad failed: RangeError: Invalid time_zone")
    assert select("runs_ahead, count(*)", "schedule_details GROUP BY 1") == [(0, 2), (100, 101)]


@on_sqlite
def test_schedule_can_start_a_deferred_transaction_beside_another_writer(run_node):
    code = """
        const db = connect(), other = connect();
        db.exec("BEGIN");
        await schedule({ sqlite: async (text, values) => {
          if (text.startsWith("INSERT")) enqueue(other, "q", 1);
          return db.prepare(text).all(...values);
        } }, "a", "@daily", "q", 1);
        db.exec("COMMIT");"""
    assert run_node(IMPORTS + code) == ("", "")


@on_postgres
def test_only_a_worker_with_the_grant_extends_also_behind_pgbouncer(
    run, roles, clock, store, target
):
    run('await schedule(db, "a", "@hourly", "webhooks", "a");', target=roles.create("scheduler"))
    clock.advance(50 * HOUR)
    drain = "await drain(show, { listen: false });"
    worker = roles.create("worker")
    assert run(drain, target=worker) == []
    role = urlsplit(worker).username.replace("%20", " ")
    execute(store, f'GRANT EXECUTE ON FUNCTION alkstore.fire_schedules TO "{role}"')
    assert run(drain, target=worker) == ["a"]
    assert run('console.log(await ahead("a"));') == ["50"]
    drain += 'console.log(await ahead("a"));'
    assert run(drain, target=roles.create("worker", "scheduler")) == ["100"]

    clock.advance(50 * HOUR)
    with PgBouncer(urlsplit(target).port, "statement") as pooler:
        again = 'await schedule(db, "a", "@hourly", "webhooks", "a");'
        assert run(drain + again, target=pooler.url(urlsplit(target).path[1:])) == ["a", "100"]


def test_version_0_35_fires_a_cron_schedule_after_a_rollback(run, run_node, node_copy, clock):
    run('await schedule(db, "a", "@hourly", "webhooks", "a");')
    clock.advance(50 * HOUR)
    package = node_copy / "node_modules/alkstore"
    current = package.rename(node_copy / "current")
    extract_folder("0.35.0", "node", package)
    assert run_node(HELPERS + 'await drain(show); console.log(await ahead("a"));') == (
        "a\n50\n",
        "",
    )
    shutil.rmtree(package)
    current.rename(package)
    assert run('await drain(show); console.log(await ahead("a"));') == ["100"]
