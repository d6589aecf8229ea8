"""Runs shell commands as stages, and ends with the result, duration and command of each.

    python3 -m tests.harness.stages [--required | --beside | --background] COMMAND...

The stages run in order, even after a failure. An option applies to the command that follows it:

--required    If this stage fails, the later ones do not run.
--beside      Runs at the same time as the stage before it.
--background  Runs at the lowest priority beside all later stages, so it must not depend on timing.

The output of the last two kinds is printed when they have ended, so that no lines are mixed.
"""

import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

REQUIRED, BESIDE, BACKGROUND = "--required", "--beside", "--background"

# The summary of pytest, a TAP result, and the summary of pg_prove.
_FAILED_TEST = re.compile(
    r"^(?:(?:FAILED|ERROR) (\S+\.py.*?)(?: - .*)?|not ok \d+ - (.*)|(\S+) +\(Wstat: .*)$", re.M
)


@dataclass
class Stage:
    command: str
    option: str | None = None
    companions: list[Stage] = field(default_factory=list)  # the stages that run beside it
    result: str = "not run"
    seconds: int = 0
    output: bytearray = field(default_factory=bytearray)

    def run(self) -> Stage:
        started_at = time.monotonic()
        priority = ["nice", "-n", "19"] if self.option == BACKGROUND else []
        self._record(f"==> {self.command}\n".encode())
        with subprocess.Popen(
            [*priority, "sh", "-c", self.command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        ) as process:
            assert process.stdout is not None
            while chunk := os.read(process.stdout.fileno(), 65536):  # pytest's dots end no line
                self._record(chunk)
        self.result = "passed" if process.returncode == 0 else "FAILED"
        self.seconds = round(time.monotonic() - started_at)
        return self

    def summary(self) -> str:
        minutes, seconds = divmod(self.seconds, 60)
        lines = [f"{self.result:7} {minutes:3}:{seconds:02}  {self.command}"]
        if self.result == "FAILED":
            matches = _FAILED_TEST.findall(self.output.decode(errors="replace"))
            lines += dict.fromkeys(f"  failed test: {''.join(groups)}" for groups in matches)
        return "\n".join(lines)

    def _record(self, chunk: bytes) -> None:
        self.output += chunk
        if self.option not in (BESIDE, BACKGROUND):
            _write(chunk)


def _write(output: bytes | bytearray) -> None:
    sys.stdout.buffer.write(output)
    sys.stdout.buffer.flush()


def parse(arguments: list[str]) -> list[Stage]:
    stages: list[Stage] = []
    remaining = iter(arguments)
    for argument in remaining:
        is_option = argument in (REQUIRED, BESIDE, BACKGROUND)
        stage = Stage(next(remaining, ""), argument) if is_option else Stage(argument)
        if not stage.command or stage.command.startswith("-"):
            sys.exit(__doc__)
        if stage.option != BESIDE:
            stages.append(stage)
        elif stages and stages[-1].option != BACKGROUND:
            stages[-1].companions.append(stage)
        else:
            sys.exit(f"{BESIDE} must follow a stage in the foreground")
    return stages or sys.exit(__doc__)


def run(stages: list[Stage]) -> None:
    with ThreadPoolExecutor() as pool:
        in_background = []
        for stage in stages:
            if stage.option == BACKGROUND:
                in_background.append(pool.submit(stage.run))
                continue
            companions = pool.map(Stage.run, stage.companions)
            stage.run()
            for companion in companions:
                _write(companion.output)
            if stage.option == REQUIRED and stage.result == "FAILED":
                break
        for future in in_background:
            _write(future.result().output)


def main(arguments: list[str]) -> int:
    stages = parse(arguments)
    all_stages = [each for stage in stages for each in (stage, *stage.companions)]
    try:
        run(stages)
    finally:
        print("\nresult   min:s  command", *(each.summary() for each in all_stages), sep="\n")
    return 0 if all(each.result == "passed" for each in all_stages) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
