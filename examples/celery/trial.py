"""Runs one experiment on the broker in BROKER, and prints its two figures."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median

from shop import report

STARTS = Path(os.environ["STARTS"])
QUIET_TASKS = 20
TASK_SECONDS = 0.1
PATIENCE = 300  # seconds
HANG_SECONDS = 15  # longer than the experiment
WATCH_SECONDS = 5  # after the quiet tenant's last task


@contextmanager
def worker(processes: int) -> Iterator[None]:
    command = [sys.executable, "-m", "celery", "--quiet", "-A", "shop", "worker", "-c", str(processes), "--without-mingle"]
    # Only the worker gets the backend, because a publisher with one also subscribes to each result.
    env = {**os.environ, "CELERY_RESULT_BACKEND": os.environ.get("WORKER_BACKEND", "")}
    with open(f"{STARTS}.log", "w") as log, subprocess.Popen(command, env=env, stdout=log, stderr=log) as process:
        try:
            yield
        finally:
            process.terminate()


def send(account: str, seconds: float) -> None:
    report.delay(account=account, sent_at=time.time(), seconds=seconds)


def started(account: str, at_least: int = 0) -> list[tuple[float, float]]:
    """Return when each task of an account was sent and when it started, once there are enough."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        text = STARTS.read_text()
        if text.count(account) >= at_least and text.endswith("\n"):
            return [(float(sent), float(began)) for name, sent, began in map(str.split, text.splitlines()) if name == account]
        time.sleep(0.25)
    sys.exit(f"The tasks did not start. The worker said:\n{Path(f'{STARTS}.log').read_text()}")


def flood(tasks: int, processes: int) -> tuple[float, float]:
    """Return the medians of the quiet tenant's wait, and of the flood's tasks that started during it."""
    with worker(processes):
        send("warm-up", 0)
        started("warm-up", 1)
        for _ in range(tasks):
            send("noisy", TASK_SECONDS)
        for _ in range(QUIET_TASKS):
            send("quiet", TASK_SECONDS)
            time.sleep(0.17)
        quiet, noisy = started("quiet", QUIET_TASKS), started("noisy")
    return median(began - sent for sent, began in quiet), median(sum(sent < at < began for _, at in noisy) for sent, began in quiet)


def hang(tasks: int, processes: int) -> tuple[float, float]:
    """Return how many of the quiet tenant's tasks start while the other tenant's tasks hang, and their median wait."""
    with worker(processes):
        send("warm-up", 0)
        started("warm-up", 1)
        for _ in range(tasks):
            send("noisy", HANG_SECONDS)
        for _ in range(QUIET_TASKS):
            send("quiet", TASK_SECONDS)
            time.sleep(0.17)
        time.sleep(WATCH_SECONDS)
        waits = [began - sent for sent, began in started("quiet")]
    return len(waits), median(waits) if waits else 0


def speed(tasks: int, processes: int) -> tuple[float, float]:
    """Return how many empty tasks are published, and then worked off, in a second."""
    send("warm-up", 0)
    began = time.monotonic()
    for _ in range(tasks):
        send("noisy", 0)
    published = tasks / (time.monotonic() - began)
    with worker(processes):
        started("noisy", tasks)
    starts = started("noisy")
    distinct = len({sent for sent, _ in starts})
    if not tasks == len(starts) == distinct:
        sys.exit(f"Of {tasks} tasks, {distinct} have run, {len(starts)} times in all.")
    times = [at for _, at in starts]
    return published, (tasks - 1) / (max(times) - min(times))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # which stops the worker
    STARTS.write_text("")
    print(*{"flood": flood, "hang": hang, "speed": speed}[sys.argv[1]](int(sys.argv[2]), int(sys.argv[3])))
