"""The handler program for `alkstore work --exec`. It appends to its worker's journal.

A new process starts for every job, so it imports only a few standard library modules.
"""

import json
import os
import random
import signal
import sys
import time


def write(**entry: object) -> None:
    os.write(journal, (json.dumps(entry | {"t": time.time()}) + "\n").encode())


journal = os.open(os.environ["TORTURE_JOURNAL"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
call_id = f"{os.getpid()} {time.time_ns()}"
id, attempt = int(os.environ["ALKSTORE_JOB_ID"]), int(os.environ["ALKSTORE_ATTEMPT"])
row = {"job_id": id, "attempt": attempt, "payload": sys.stdin.read()}
row["queue"] = os.environ["ALKSTORE_QUEUE"]
arguments = {"worker": os.environ["TORTURE_WORKER"], "row": row}
write(call=call_id, name="run", arguments=arguments, transaction=None)
weights = {"succeed": 70, "exit_with_message": 8, "exit": 8, "be_killed": 4, "block": 2}
[behavior] = random.choices(list(weights), list(weights.values()))
time.sleep(random.choice((0, 0, 0.01, 0.2)))
if behavior == "exit_with_message":
    text = f"{id}-{attempt} failed"
    write(done=call_id, result=["retry", f"exit status 1: {text}", None])
    sys.exit(text)
if behavior == "exit":
    write(done=call_id, result=["retry", "exit status 3", None])
    sys.exit(3)
if behavior == "be_killed":
    write(done=call_id, result=["retry", "killed by SIGKILL", None])
    os.kill(os.getpid(), signal.SIGKILL)
if behavior == "block":
    time.sleep(3)
write(done=call_id, result=["ack"])
