"""A Celery worker with the pool of threads: celery_worker.py SOCKET HANDLERS

With "send" in place of HANDLERS, it sends a task for each line of its input. A line has a tenant, a space and a payload.
"""

# mypy: disable-error-code="import", allow-untyped-decorators

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from celery import Celery
from celery.signals import worker_ready

import fairlead_client.celery  # noqa: F401

SENDERS = 32  # enough to share syncs

app = Celery("handlers", broker=f"fairlead://{sys.argv[1]}")
app.conf.task_default_queue = "default"
app.conf.fairlead_tenant = lambda name, args, kwargs: args[0]


@app.task(name="handle")
def handle(tenant: str, payload: str) -> None:
    began = time.time_ns() // 1000
    number, sleep, _ = payload.split(" ", 2)
    if int(sleep):
        time.sleep(int(sleep) / 1e6)
    os.write(1, f"{number} {began} {time.time_ns() // 1000}\n".encode())


def stop_at_end_of_input() -> None:
    while os.read(0, 64):
        pass
    os.kill(os.getpid(), signal.SIGTERM)


@worker_ready.connect
def wait_for_the_start(**_: object) -> None:
    os.write(1, b"ready\n")
    os.read(0, 1)
    threading.Thread(target=stop_at_end_of_input, daemon=True).start()


def main() -> None:
    if sys.argv[2] == "send":
        with ThreadPoolExecutor(SENDERS) as senders:
            for sent in [senders.submit(handle.delay, *line.rstrip().split(" ", 1)) for line in sys.stdin]:
                sent.result()
    else:
        app.worker_main(["--quiet", "worker", "--pool=threads", f"--concurrency={sys.argv[2]}", f"--hostname={os.getpid()}@handlers", "--without-mingle"])


if __name__ == "__main__":
    main()
