"""The Python counterpart of main.go: worker.py LOG, with the client on PYTHONPATH."""

import os
import sys
import time

from fairlead_client import Reject, Snooze, Worker, run

succeeded = os.open(sys.argv[1], os.O_APPEND | os.O_CREAT | os.O_WRONLY, 0o600)


def handle(message):
    job, kind = message.data.decode().split()
    if kind == "slow":
        time.sleep(0.3)
    if kind == "flaky" and message.attempt == 1:
        raise RuntimeError("the first attempt fails")
    if kind == "bad":
        raise Reject("a bad job")
    if kind in ("snoozes", "throttled") and message.attempt + message.snoozes == 1:
        raise Snooze("100ms", scope="key") if kind == "throttled" else Snooze("500ms")
    os.write(succeeded, f"{job}\n".encode())


if __name__ == "__main__":
    run(Worker("main", handle, concurrency=8, **({"prefetch": 3} if os.environ.get("PREFETCH") else {})))
