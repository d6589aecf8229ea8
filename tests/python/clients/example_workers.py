"""Builds and starts the example workers of every language, so that one test can run them all."""

import re
import shutil
import signal
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.harness import go_toolchain
from tests.python.helpers.languages import ENVIRONMENT, ROOT, output
from tests.python.helpers.nodejs import add_package

EXAMPLES = ROOT / "examples"
NODE_MODULES = ROOT / "build/clients/node_modules"
LANGUAGES = ("node", "typescript", "go", "ruby", "java")
# Go has no SQLite driver. test_node_connections.py runs the TypeScript example on SQLite.
ON_SQLITE = ("node", "ruby", "java")


def run_with(postgres=(), sqlite=()):
    """Run a test with these languages. Go runs only in `make matrix`: see go_toolchain.py."""
    cases = [
        pytest.param(language, engine, marks=[pytest.mark.matrix] if language == "go" else [])
        for engine, languages in [("postgres", postgres), ("sqlite", sqlite)]
        for language in languages
    ]
    return pytest.mark.parametrize(("language", "engine"), cases)


on_postgres = run_with(postgres=LANGUAGES)
on_sqlite = run_with(sqlite=ON_SQLITE)
on_both_engines = run_with(postgres=LANGUAGES, sqlite=ON_SQLITE)

# What a handler can raise in each language: the code, and a pattern for the stored error.
_JAVASCRIPT = [
    (
        'throw new Error("outer", { cause: new RangeError("inner") });',
        r"Error: outer\n    at deliver .*Caused by: RangeError: inner\n    at deliver ",
    ),
    ("throw undefined;", "undefined"),
    ("(function recurse() { recurse(); })();", r"RangeError: .*\n    at recurse "),
    ("throw { get message() { throw 1; } };", ".* cannot be printed"),
]
RAISED = {
    "node": _JAVASCRIPT,
    "typescript": _JAVASCRIPT,
    "go": [
        ('panic("outer")', r"panic: outer\n.*main\.handle\("),
        ("panic(nil)", r"panic: .*main\.handle\("),
        ("runtime.Goexit()", r"panic: .*main\.handle\("),
        ('return errors.New("\\xff\\x00!")', r"\?!"),
    ],
    "ruby": [
        (
            'begin; raise IOError, "innér"; rescue IOError; raise "outer \\xff".b; end',
            r"RuntimeError: outer \ufffd\n    at .*handle'.*Caused by: IOError: innér\n    at ",
        ),
        ("raise NotImplementedError", "NotImplementedError: "),
        ("exit", "SystemExit: "),
        ("handle(key, payload)", "SystemStackError: "),
        ("raise Class.new(IOError) { def message = raise }", ".* cannot be printed"),
        ("Thread.exit", "the handler's thread was ended"),
    ],
    "java": [
        (
            'throw new IOException("outer", new IllegalStateException("inner"));',
            r"java.io.IOException: outer\n\tat Worker.handle.*Caused by: .*Exception: inner",
        ),
        ("handle(job);", "java.lang.StackOverflowError"),
        (
            "throw new Error() { public String toString() { throw new Error(); } };",
            r"Worker\$1",
        ),
    ],
}
# Each example's file, its handler's first line, and a statement that runs code for one payload.
_HANDLERS = {
    "node": (
        "clients/node/worker.mjs",
        "async function deliver",
        'if (job.payload.includes("raise %d")) { %s }',
    ),
    "typescript": (
        "typescript/worker.mts",
        "async function deliver",
        'if (job.payload.includes("raise %d")) { %s }',
    ),
    "go": (
        "clients/go/worker.go",
        "func handle",
        'if strings.Contains(job.Payload, "raise %d") { %s }',
    ),
    "ruby": ("clients/ruby/worker.rb", "def handle", 'if payload.include?("raise %d") then %s end'),
    "java": (
        "clients/java/Worker.java",
        "static void handle",
        'if (job.payload.contains("raise %d")) { %s }',
    ),
}
# Further code for a handler.
_EXTRA = {
    # The threads of a pool keep a JVM alive after its main thread has ended.
    "java": """if (job.payload.contains("pool"))
        java.util.concurrent.Executors.newFixedThreadPool(1).submit(() -> 1);""",
    "ruby": """if payload.include?("transaction")
        SQLite3::Database.new(ARGV[0]) do |db|
          db.busy_timeout = 60_000
          db.transaction(:immediate) { sleep(1) }
        end
      end""",
}
# The code that sets a handler's time limit, with a placeholder for its seconds.
_TIME_LIMITS = {
    "node": "timeoutMs: %d_000",
    "typescript": "timeoutMs: %d_000",
    "go": "timeLimit = %d * time.Second",
    "ruby": "Timeout.timeout(%d)",
    "java": "get(%d, TimeUnit.SECONDS)",
}


def build(language, folder, time_limit_s=60):
    """Copy the examples, add the code of RAISED to a handler, and return the worker's command."""
    shutil.copytree(EXAMPLES / "clients", folder / "clients")
    shutil.copytree(EXAMPLES / "typescript", folder / "typescript")
    (folder / "node_modules").symlink_to(NODE_MODULES)
    for name in ("clients", "typescript"):
        add_package(folder / name)
    name, head, condition = _HANDLERS[language]
    source = folder / name
    lines = [condition % (number, code) for number, (code, _) in enumerate(RAISED[language])]
    lines.append(_EXTRA.get(language, ""))
    text, count = re.subn(
        f"{head}.*", lambda line: "\n".join([line[0], *lines]), source.read_text()
    )
    assert count == 1
    time_limit = _TIME_LIMITS[language]
    assert time_limit % 60 in text
    text = text.replace(time_limit % 60, time_limit % time_limit_s)
    if language == "go":
        text = text.replace("import (", 'import ("runtime"')
    source.write_text(text)
    match language:
        case "node" | "typescript":
            return ["node", source]
        case "go":
            return compile_go(source)
        case "ruby":
            return ["ruby", source]
        case "java":
            return compile_java(source)


def compile_go(source):
    """Compile a program, and return its command."""
    output(*go_toolchain.command(), "build", "-ldflags=-s -w", source, cwd=source.parent)
    return [source.with_suffix("")]


def compile_java(source):
    """Compile a program, and return its command."""
    output("javac", "-J-XX:TieredStopAtLevel=1", source)
    jars = [f"/usr/share/java/{name}.jar" for name in ("postgresql", "sqlite-jdbc")]
    native = ":".join(map(str, ["/usr/lib/jni", *Path("/usr/lib").glob("*/jni")]))
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-Djava.library.path={native}"]
    return ["java", *options, "-cp", ":".join([str(source.parent), *jars]), source.stem]


def jdbc_url(target):
    if target.startswith("/"):
        return f"jdbc:sqlite:{target}"
    url = urlsplit(target)
    login = f"user={url.username}&password={url.password or ''}"
    return f"jdbc:postgresql://{url.hostname}:{url.port or 5432}{url.path}?{login}"


class ExampleWorker(subprocess.Popen):
    """A worker process whose log can be read while it runs."""

    def __init__(self, language, command, target, log_file, **environment):
        self._log_file = log_file
        self._stopped_status = 128 + signal.SIGTERM if language == "java" else 0
        # In the C locale, a worker that relies on the default encoding would damage non-ASCII text.
        environment = ENVIRONMENT | {"LC_ALL": "C"} | environment
        argument = jdbc_url(target) if language == "java" else target
        with log_file.open("w") as log:
            super().__init__([*command, argument], env=environment, stderr=log)

    def log(self):
        return self._log_file.read_text(errors="replace")

    def wait_for_exit(self):
        """Wait for a graceful exit after SIGTERM, and return the log."""
        assert self.wait(60) == self._stopped_status, self.log()
        return self.log()

    def shut_down(self):
        self.terminate()
        return self.wait_for_exit()
