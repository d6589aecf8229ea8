"""`alkstore worker` shuts down gracefully, and exits even if a handler leaves threads behind."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

from tests.harness.processes import is_alive
from tests.python.helpers.platforms import needs_linux
from tests.python.helpers.waiting import until

pytestmark = pytest.mark.slow

DEFAULT_SIGHUP = ["env", "--default-signal=HUP"]  # the tests may run under nohup


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_signal_lets_the_running_job_finish(project, number):
    job_id = project.enqueue("wait_for", "go")
    worker = project.start(prefix=DEFAULT_SIGHUP)
    worker.wait_for("waiting")
    worker.process.send_signal(number)
    worker.wait_for("shutting down")
    (project.directory / "go").touch()
    assert worker.status() == 0
    assert worker.output == "waiting\natexit ran\n"
    assert project.store.queue("default").get_job(job_id) is None


def test_a_stop_that_is_delivered_twice_counts_once(project):
    project.write(
        "import alkstore.stop, signal; alkstore.stop._DUPLICATE_S = 3600\n"
        "def stop_repeatedly():\n"
        "    for number in signal.SIGTERM, signal.SIGTERM, signal.SIGINT:\n"
        "        signal.getsignal(number)(number, None)\n"
        "app.task(name='stop', max_attempts=1)(stop_repeatedly)\n"
    )
    job_id = project.enqueue("stop")
    assert project.start().status() == 0
    assert project.store.queue("default").get_job(job_id) is None


@pytest.mark.parametrize("options", [[], ["--processes", "1"]])
def test_sighup_stays_ignored_under_nohup(project, options):
    project.enqueue("run", "kill -HUP $$ $PPID; echo survived")
    worker = project.start(*options, prefix=["nohup"])
    worker.wait_for("survived")
    project.enqueue("greet", "Ada", queue="emails")
    worker.wait_for("hello Ada")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_a_job_is_released_if_the_stop_also_ends_its_command(project, number):
    script = "mkfifo pipe; echo armed >text; exec cat text pipe"
    killed = project.enqueue("run", script)
    script = "trap '' TERM INT HUP; echo armed; until test -e go; do sleep 0.01; done; exit 1"
    failed = project.enqueue("run", script, max_attempts=1)
    worker = project.start("--concurrency", "2", prefix=DEFAULT_SIGHUP)
    worker.wait_for("armed\n", 2)
    os.killpg(worker.process.pid, number)
    worker.wait_for("shutting down")
    (project.directory / "go").touch()
    assert worker.status() == 0
    queue = project.store.queue("default")
    assert [queue.get_job(job_id).state for job_id in (killed, failed)] == ["pending", "dead"]


def test_a_command_that_is_terminated_without_a_stop_fails_its_job(project):
    job_id = project.enqueue("run", "kill $$", max_attempts=1)
    assert project.start("--burst").status() == 0
    assert "SIGTERM" in project.store.queue("default").get_job(job_id).last_error


def test_as_process_1_the_worker_reaps_orphans_and_passes_on_signals(project):
    unshare = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"]
    if subprocess.run(["env", *unshare, "true"], capture_output=True).returncode:
        pytest.skip("process namespaces are not available")
    # A zombie still accepts signals.
    script = "pid=$(sh -c 'sleep 0.1 & echo $!'); while kill -0 $pid; do sleep 0.01; done"
    job_id = project.enqueue("run", f"{script}; exit 7", max_attempts=1)
    worker = project.start(prefix=unshare)
    error = until(lambda: project.store.queue("default").get_job(job_id).last_error)
    assert "exit status 7" in error
    project.enqueue("run", "kill 1")
    assert worker.status() == 0
    assert worker.output == "atexit ran\n"


@pytest.mark.parametrize(("task", "drain"), [("pool", "100ms"), ("to_thread", "0")])
def test_the_process_exits_after_releasing_a_job(project, task, drain):
    job_id = project.enqueue(task)
    worker = project.start("--drain-s", drain)
    worker.wait_for("blocked")
    worker.ctrl_c()
    assert worker.status() == 0
    assert project.store.queue("default").get_job(job_id).state == "pending"


@needs_linux("/proc")
@pytest.mark.parametrize("task", ["run", "arun"])
def test_a_tasks_command_is_suspended_before_its_job_is_released(project, task):
    """The lifespan's cleanup holds up the exit, and its own subprocess must still be there."""
    project.write(
        "@app.task(name='arun')\n"
        "async def arun(script: str):\n"
        "    await (await asyncio.create_subprocess_shell(script)).wait()\n"
        "@app.lifespan\n"
        "def sidecar():\n"
        "    process = subprocess.Popen(['sleep', '600'])\n"
        "    yield\n"
        "    wait_for('go')\n"
        "    print('sidecar:', process.poll())\n"
        "    process.kill()\n"
    )
    job_id = project.enqueue(task, "sleep 600 & echo $$ $!; wait")
    worker = project.start("--drain-s", "0")
    pids = [*map(int, until(lambda: worker.output.split()))]
    worker.process.terminate()
    until(lambda: project.store.queue("default").get_job(job_id).state == "pending")
    until(lambda: all("(stopped)" in Path(f"/proc/{pid}/status").read_text() for pid in pids))
    (project.directory / "go").touch()
    assert worker.status() == 0
    assert "sidecar: None" in worker.output
    until(lambda: not any(map(is_alive, pids)))


@needs_linux("/proc")
@pytest.mark.parametrize("drain", ["0", "100ms"])
def test_a_task_does_not_continue_after_its_command_is_killed(project, drain):
    project.write(
        "@app.task(name='convert')\n"
        "def convert():\n"
        "    subprocess.run('echo $$; exec sleep 600', shell=True)\n"
        "    os.mkdir('continued')\n"
    )
    project.enqueue("convert")
    worker = project.start("--drain-s", drain)
    pid = int(until(lambda: worker.output))
    worker.process.terminate()
    assert worker.status() == 0
    until(lambda: not is_alive(pid))
    assert not (project.directory / "continued").exists()


@needs_linux("/proc")
def test_a_forced_exit_spares_inherited_processes_and_those_of_finished_jobs(project):
    project.write(
        "@app.task(name='leave')\n"
        "def leave():\n"
        "    print(subprocess.Popen(['sleep', '600']).pid)\n"
        "    time.sleep(0.02)  # start times have a resolution of 10 ms\n"
    )
    project.enqueue("leave", serial_key="k")
    project.enqueue("run", "echo $$; exec sleep 600", serial_key="k")
    script = ["sh", "-c", 'sleep 600 & echo $!; exec "$@"', "sh"]
    worker = project.start("--drain-s", "100ms", "--concurrency", "2", prefix=script)
    until(lambda: len(worker.output.split()) == 3)
    *spared, command = map(int, worker.output.split())
    project.enqueue("leave")  # in the other thread, and younger than the unfinished job
    spared += map(int, until(lambda: worker.output.split()[3:]))
    until(lambda: project.store.queue("default").get_job(3) is None)
    worker.process.terminate()
    assert worker.status() == 0
    until(lambda: not is_alive(command))
    for pid in spared:
        assert "(sleeping)" in Path(f"/proc/{pid}/status").read_text()
        os.kill(pid, signal.SIGKILL)


@needs_linux("/proc")
def test_shared_memory_is_freed_after_a_forced_exit(project):
    project.write(
        "from multiprocessing.shared_memory import SharedMemory\n"
        "@app.task(name='share')\n"
        "def share():\n"
        "    print((memory := SharedMemory(create=True, size=1)).name)\n"
        "    block()\n"
    )
    project.enqueue("share")
    worker = project.start("--drain-s", "100ms")
    worker.wait_for("blocked")
    worker.process.terminate()
    assert worker.status() == 0
    until(lambda: not os.path.exists(f"/dev/shm/{worker.output.split()[0]}"))


def test_a_process_pool_that_hangs_does_not_delay_the_exit(project):
    project.write(
        "from concurrent.futures import ProcessPoolExecutor\n"
        "from multiprocessing import get_context\n"
        "fork = get_context('fork')\n"
        "app.task(name='hang')(lambda: ProcessPoolExecutor(1, fork).submit(block).result())\n"
    )
    project.enqueue("hang")
    worker = project.start("--drain-s", "100ms")
    worker.wait_for("blocked")
    worker.process.terminate()
    assert worker.status() == 0
    assert "atexit ran" not in worker.output


@needs_linux("/proc")
@pytest.mark.parametrize(
    "pool",
    ["shared", "ProcessPoolExecutor(1)"],
    ids=["a pool of an earlier job", "a fork server of an earlier job"],
)
def test_a_command_that_runs_in_a_process_pool_ends_with_the_worker(project, pool):
    project.write(
        "from concurrent.futures import ProcessPoolExecutor\n"
        "shared = ProcessPoolExecutor(1)\n"
        "@app.task(name='pooled')\n"
        "def pooled(script: str):\n"
        f"    {pool}.submit(os.system, script).result()\n"
        "    time.sleep(0.02)  # start times have a resolution of 10 ms\n"
    )
    project.enqueue("pooled", "true", serial_key="k")
    project.enqueue("pooled", "sleep 600 & echo $$ $!; wait", serial_key="k")
    worker = project.start("--drain-s", "100ms")
    pids = [*map(int, until(lambda: worker.output.split()))]
    worker.process.terminate()
    assert worker.status() == 0
    until(lambda: not any(map(is_alive, pids)))


@pytest.mark.parametrize("options", [(), ("--processes", "1")], ids=["threads", "processes"])
def test_the_processes_of_joblib_end_with_the_worker(project, options):
    project.write(
        "from joblib import Parallel, delayed\n"
        "def fit():\n"
        "    os.write(1, b'%d\\n' % os.getpid())\n"
        "    time.sleep(600)\n"
        "app.task(name='train')(lambda: Parallel(2)(delayed(fit)() for _ in range(2)))\n"
    )
    project.enqueue("train")
    worker = project.start("--drain-s", "100ms", *options)
    until(lambda: len(worker.output.split()) == 2)
    pids = [*map(int, worker.output.split())]
    worker.process.terminate()
    assert worker.status() == 0
    until(lambda: not any(map(is_alive, pids)))


@pytest.mark.parametrize(
    "fault",
    [
        "import multiprocessing; multiprocessing.active_children = fail",
        "logging.getLogger('alkstore').addFilter(lambda r: 'exiting' not in r.msg or fail())",
        "start = threading.Thread.start\n"
        "threading.Thread.start = lambda self: fail() if self.name == 'exit' else start(self)",
    ],
    ids=["children", "log", "thread"],
)
def test_the_process_exits_although_a_step_of_the_exit_fails(project, fault):
    project.write(
        "threading.Thread(target=threading.Event().wait).start()\n"
        f"def fail(): raise RuntimeError\n{fault}\n"
    )
    assert project.start("--burst", "--drain-s", "0").status() == 0


def test_an_idle_thread_pool_does_not_prevent_the_atexit_handlers(project):
    project.write("idle = ThreadPoolExecutor(1); idle.submit(int)\n")
    worker = project.start("--burst", "--drain-s", "1h")
    assert (worker.status(), worker.output) == (0, "atexit ran\n")


def test_a_second_signal_of_either_kind_releases_the_job_and_exits(project):
    job_id = project.enqueue("pool")
    worker = project.start("--drain-s", "1h")
    worker.wait_for("blocked")
    worker.process.terminate()
    worker.wait_for("shutting down")
    worker.force_exit()
    assert worker.status() == 128 + signal.SIGINT
    assert "Traceback" not in worker.log
    assert project.store.queue("default").get_job(job_id).state == "pending"


def test_a_thread_of_the_application_delays_the_exit_only_for_the_drain_period(project):
    project.write("threading.Thread(target=threading.Event().wait).start()\n")
    worker = project.start("--burst", "--drain-s", "0")
    assert worker.status() == 0
    assert worker.log.endswith("still running; exiting without them\n")


def test_a_stalled_worker_exits_with_the_reason(project):
    project.write("from alkstore.worker import time_limits; time_limits._ANY_BLOCKED_S = 0\n")
    project.enqueue("pool", serial_key="k")
    worker = project.start("--timeout-s", "10ms")
    assert worker.status() == 1
    assert worker.log.splitlines()[-1].startswith("alkstore: the handler of job 1 ")
