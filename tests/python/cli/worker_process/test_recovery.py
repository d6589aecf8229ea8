"""A dead worker's jobs restart at once, and a live worker's never do."""

import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, suppress

import psycopg
import pytest

import alkstore
from alkstore.tasks import App
from alkstore.tasks.core.running import lock_files, recovery
from tests.python.helpers.tiers import on_postgres, on_sqlite
from tests.python.helpers.waiting import until
from tests.python.helpers.worker_command import Project
from tests.python.helpers.workers import execute

slow = pytest.mark.slow

TASKS = """
from pathlib import Path

@app.task(name="hold")
def hold(forks: bool = False):
    if not forks or not os.fork():
        Path("pids").write_text(f"{os.getpid()} {os.getppid()}")
        print("holding")
    time.sleep(300)

@app.task(name="lock")
def lock(ttl_s: int, releases: bool = False):
    for _ in range(60):  # the worker rewrites its file meanwhile
        with app.store.lock(f"before {ttl_s}", ttl_s=9000):
            pass
    with app.store.lock(str(ttl_s), ttl_s=ttl_s):
        if not releases:
            hold()
    hold()
"""
SETTINGS = """
INSTALLED_APPS = ["alkstore.django"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "app.db"}}
TASKS = {"default": {"BACKEND": "alkstore.django.tasks.AlkstoreBackend"}}
"""
DJANGO_TASKS = """
import os
from django.tasks import task

@task(takes_context=True)
def crash(context):
    if context.attempt == 1:
        os._exit(9)
"""


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setattr(recovery, "_GRACE_S", 0.01)
    monkeypatch.setattr(recovery, "_CHECK_S", 0.01)
    return tmp_path / "state"


@pytest.fixture
def project(tmp_path, target):
    with ExitStack() as stack:
        project = Project(tmp_path, target, stack)
        project.write(TASKS)
        yield project


def busy_worker(project, *options, forks=False, queue="default"):
    project.enqueue("hold", forks, queue=queue)
    worker = project.start(*options)
    worker.wait_for("holding")
    return worker


def other_app(target):
    app = App(target, name="other")
    app.task(name="other", queue="other")(lambda: None)
    return app


def burst(target, **options):
    """Run a worker that serves another queue."""
    app = other_app(target)
    with app.store:
        app.worker(burst=True, **options).run()


def watching(project):
    return recovery.Recovery(project.store, None, "survivor", [], None).watching()


def condition(project, job_id=1):
    return project.store.queue("default").get_job(job_id).condition


def files(folder):
    return list(folder.rglob("*.worker"))


def test_a_restarted_worker_runs_the_job_of_a_limited_queue(project, state):
    project.store.queue("default").set_limit(concurrency=1)
    worker = busy_worker(project)
    worker.wait_for("is now the leader")
    worker.kill()
    worker = project.start("--drain-s=0")
    worker.wait_for("holding")
    assert "has died; claims ended: 1" in worker.log
    assert project.store.queue("default").get_job(1).attempts == 2
    worker.ctrl_c()
    assert (worker.status(), files(state)) == (0, [])


@slow
def test_a_frozen_worker_keeps_its_claims_and_leadership_until_it_dies(project):
    lead = project.store._calls.boolean("lead_schedules", owner="next", ttl_s=30)
    worker = busy_worker(project, queue="default/tenant=a")
    worker.wait_for("is now the leader")
    with project.store.transaction():  # on SQLite, it must not freeze with the write lock
        worker.process.send_signal(signal.SIGSTOP)
        os.waitpid(worker.process.pid, os.WUNTRACED)
    with watching(project):
        assert condition(project) == "processing"
    worker.kill()
    burst(project.target)
    assert condition(project) == "lapsed"
    assert project.store._engine.execute(lead)


def lease_s(project, job_id):
    job = project.store.queue("default").get_job(job_id)
    return job.claim_expires_at.timestamp() - time.time()


@slow
@pytest.mark.parametrize(
    ("engine", "options"), [("sqlite", []), ("postgres", ["--worker-id=shared"])]
)
def test_a_job_with_a_serial_key_is_left_to_its_lease(project, options):
    keyed, plain = project.enqueue("hold", serial_key="k"), project.enqueue("hold")
    worker = project.start("--concurrency=2", *options)
    worker.wait_for("holding", 2)
    worker.kill()
    burst(project.target)
    assert (condition(project, keyed), condition(project, plain)) == ("processing", "lapsed")
    assert lease_s(project, keyed) > 150


@slow
@pytest.mark.parametrize(
    ("engine", "options"),
    [("postgres", "--concurrency=4"), ("sqlite", "--concurrency=4 --worker-id=shared")],
)
def test_a_claim_ends_after_the_locks_of_its_job(project, options):
    short, long, released = (
        project.enqueue("lock", ttl_s, ttl_s == 99) for ttl_s in (100, 999, 99)
    )
    keyed = project.enqueue("lock", 101, serial_key="k")
    worker = project.start(*options.split())
    worker.wait_for("holding", 4)
    worker.kill()
    burst(project.target)
    assert condition(project, released) == "lapsed"
    view = "alkstore_locks" if project.store._calls.IS_SQLITE else "alkstore.locks"
    expiry = dict(map(tuple, execute(project.store, f"SELECT name, expires_at FROM {view}")))
    for job_id, ttl_s in (short, 100), (long, 999):
        at = expiry[str(ttl_s)]
        job = project.store.queue("default").get_job(job_id)
        assert job.claim_expires_at.timestamp() > (at if isinstance(at, int) else at.timestamp())
        assert lease_s(project, job_id) <= ttl_s + 3
    assert lease_s(project, keyed) > 150


@slow
@on_sqlite
@pytest.mark.parametrize("victim", ["worker", "child"])
def test_the_lock_of_a_child_process_delays_the_next_attempt(project, state, victim):
    project.enqueue("lock", 100)
    worker, queue = project.start("--processes=1"), project.store.queue("default")
    worker.wait_for("holding")
    until(lambda: ", 102]" in files(state)[0].read_text())  # the worker has read the message
    if victim == "child":
        os.kill(int((project.directory / "pids").read_text().split()[0]), signal.SIGKILL)
        until(lambda: condition(project) == "delayed")
        assert 30 < queue.get_job(1).run_at.timestamp() - time.time() <= 103
    else:
        worker.kill()
        with watching(project):
            until(lambda: lease_s(project, 1) <= 103)
        assert lease_s(project, 1) > 30


def test_a_shared_id_loses_only_the_claims_of_the_dead_process(project, state):
    queue = project.store.queue("default")
    queue.enqueue(0)
    live = queue.claim_one("shared")
    worker = busy_worker(project, "--worker-id=shared", "--concurrency=2")
    *_, last = queue.enqueue_batch([{"task": "greet", "args": ["x"]}] * 300)  # rewrites the file
    until(lambda: queue.get_job(last) is None)
    with watching(project):
        worker.kill()
        until(lambda: condition(project, 2) == "lapsed")
    assert live.ack()


@slow
@on_sqlite
def test_a_generated_id_that_is_reused_proves_nothing(project):
    busy_worker(project).kill()
    burst(project.target, worker_id=project.store.queue("default").get_job(1).worker_id)
    assert condition(project) == "processing"


@slow
@on_postgres
def test_the_same_claim_in_a_restored_database_does_not_end(project):
    busy_worker(project, "--worker-id=shared").kill()
    with psycopg.connect(project.target) as db:
        db.execute("UPDATE alkstore._job SET claimed_at = claimed_at + interval '1 s'")
    burst(project.target)
    assert condition(project) == "processing"


@slow
@on_sqlite
def test_a_copy_or_a_missing_file_proves_nothing(project, state, tmp_path):
    busy_worker(project)
    burst(project.target, recovery_dir=shutil.copytree(state, tmp_path / "copy"))
    shutil.rmtree(state)
    burst(project.target)
    assert condition(project) == "processing"


@slow
@on_postgres
def test_the_file_is_left_to_a_worker_that_can_use_it(project, roles, empty_pg_url, monkeypatch):
    busy_worker(project).kill()
    alkstore.install(empty_pg_url)
    burst(empty_pg_url)
    burst(project.target, recovery=False)
    with monkeypatch.context() as patch:
        patch.setattr(lock_files, "machine", lambda: "another")
        burst(project.target)
    assert condition(project) == "processing"
    burst(roles.create("worker"), scheduler=False)
    assert condition(project) == "lapsed"


@slow
@on_sqlite
@pytest.mark.parametrize("forks", [False, True])
def test_child_processes_must_be_dead_too(project, forks):
    worker = busy_worker(project, "--concurrency=1" if forks else "--processes=1", forks=forks)
    child, parent = map(int, (project.directory / "pids").read_text().split())
    try:
        os.kill(parent, signal.SIGSTOP)  # a watchdog would kill the child
        worker.process.kill()
        worker.status()
        burst(project.target)
        assert condition(project) == "processing"
    finally:
        with suppress(ProcessLookupError):
            os.killpg(os.getpgid(child), signal.SIGKILL)
    with watching(project):
        until(lambda: condition(project) == "lapsed")


@slow
@on_postgres
def test_a_locked_job_is_recovered_after_the_transaction(project):
    busy_worker(project).kill()
    with psycopg.connect(project.target) as db:
        db.execute("SELECT alkstore.heartbeat('default', 1, 1)")
        with watching(project):
            assert condition(project) == "processing"
            db.rollback()
            until(lambda: condition(project) == "lapsed")


@slow
@on_sqlite
def test_a_failed_call_is_repeated(project, state, caplog):
    busy_worker(project).kill()
    with alkstore.open(project.target, busy_timeout_s=0.01) as store, ExitStack() as stack:
        with project.store.transaction():
            stack.enter_context(recovery.Recovery(store, None, "w", [], None).watching())
            assert "cannot end the claims of dead worker" in caplog.text
            assert len(files(state)) == 2
        until(lambda: condition(project) == "lapsed")


@slow
@on_sqlite
def test_no_recovery_leaves_no_proof(project, state):
    busy_worker(project, "--no-recovery").kill()
    assert not state.exists()


@slow
@on_sqlite
def test_a_django_burst_runs_the_job_of_a_crashed_worker(project, tmp_path):
    (tmp_path / "settings.py").write_text(SETTINGS)
    project.write(source=DJANGO_TASKS)
    project.enqueue("shop.crash")
    command = "-m django alkstore_worker --settings=settings --burst --recovery-dir=chosen"
    for status, left in (9, 1), (0, 0):
        done = subprocess.run([sys.executable, *command.split()], cwd=tmp_path, timeout=60)
        assert (done.returncode, len(files(tmp_path / "chosen"))) == (status, left)
    assert project.store.queue("default").get_job(1) is None


def test_a_folder_that_others_can_change_is_not_used(sqlite_path, state, caplog, monkeypatch):
    folder = lock_files.private_folder(None)
    assert folder.stat().st_mode & 0o777 == 0o700
    folder.chmod(0o777)
    burst(sqlite_path, recovery_dir=state)
    assert f"crash recovery is off: {folder} must be a directory that only" in caplog.text
    monkeypatch.setattr("tempfile.tempdir", str(state / "tmp"))
    assert lock_files.private_folder(None).parent == state / "tmp"


def test_only_abandoned_files_are_deleted(sqlite_path, state):
    old, new, live = (lock_files.private_folder(None) / f"{name}.worker" for name in "abc")
    held = lock_files.LockFile(live, {})
    old.touch()
    new.touch()
    for path in old, live:
        os.utime(path, (0, 0))
    burst(sqlite_path)
    assert set(files(state)) == {new, live}
    held.remove()


@pytest.mark.parametrize(
    "options", [{"recovery_dir": ""}, {"recovery_dir": "x", "recovery": False}]
)
def test_a_directory_that_would_be_ignored_is_refused(sqlite_path, options):
    with pytest.raises(alkstore.InvalidOption, match="recovery_dir"):
        burst(sqlite_path, **options)


def test_a_worker_checks_in_before_its_first_job(target, engine, silent):
    """Otherwise doctor could not name a worker that this job kills."""
    app, stop, seen = App(target), alkstore.StopToken(), []
    view = {"sqlite": "alkstore_workers", "postgres": "alkstore.workers"}[engine]

    @app.task(name="look")
    def look():
        stop.set()
        seen.extend(map(tuple, execute(app.store, f"SELECT worker_id, handlers FROM {view}")))

    with app.store:
        look.enqueue()
        app.worker(worker_id="w", concurrency=2, stop=stop).run()
    assert seen == [("w", 2)]
