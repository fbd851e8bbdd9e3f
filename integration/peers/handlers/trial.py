"""The cases, and one measurement of a case on any system."""

from __future__ import annotations

import random
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple, Protocol

from . import figures
from .figures import Figures, Run, TrialError
from .processes import Command, Process, cpu_ms, wait_for_text, wait_until

TENANTS = 10
PAYLOAD_BYTES = 256
VARIED_MICROSECONDS = (5_000, 15_000)
IDLE_INTERVAL = 0.01  #: seconds between two publishes for idle handlers


class Case(NamedTuple):
    """A workload. Each is the App case of "fairlead bench" with the same name."""

    workers: int
    handlers: int  #: of each worker
    divisor: int  #: the case runs this fraction of --jobs
    agents: int = 1
    varied: bool = False  #: the handlers sleep
    backlog: bool = True  #: otherwise, the jobs are published at a fixed rate for idle handlers


CASES = {
    "varied": Case(workers=4, handlers=8, divisor=5, agents=2, varied=True),
    "empty=1": Case(workers=1, handlers=1, divisor=40),
    "empty=64": Case(workers=1, handlers=64, divisor=1),
    "idle": Case(workers=1, handlers=64, divisor=40, backlog=False),
}


class Job(NamedTuple):
    tenant: str
    payload: str

    def line(self) -> str:
        """Return the job as a sender reads it."""
        return f"{self.tenant} {self.payload}\n"


class Queue(Protocol):
    """An empty queue on running servers, for one trial."""

    processes: list[Process]  #: the servers and agents

    def store(self, jobs: Sequence[Job]) -> None:
        """Publish a backlog."""

    def worker(self, index: int, handlers: int) -> Command:
        """Return the command of a worker, which reports as internal/benchworker describes."""

    def sender(self) -> Command:
        """Return a command that prints "ready", publishes each line at once, and prints each job's number and time."""

    def count_left(self) -> int:
        """Return the number of unfinished jobs, once the workers have ended."""


def make_jobs(case: Case, count: int) -> list[Job]:
    """Return the jobs of a trial. They are the same in every trial."""
    draw = random.Random(1)
    sleeps = [draw.randrange(*VARIED_MICROSECONDS) if case.varied else 0 for _ in range(count)]
    return [Job(f"tenant-{number % TENANTS}", f"{number} {sleep} ".ljust(PAYLOAD_BYTES, "x")) for number, sleep in enumerate(sleeps)]


def send_steadily(sender: Process, jobs: Sequence[Job]) -> None:
    began = time.monotonic()
    for number, job in enumerate(jobs):
        time.sleep(max(began + number * IDLE_INTERVAL - time.monotonic(), 0))
        sender.write(job.line())


def measure(queue: Queue, case: Case, jobs: Sequence[Job], folder: Path) -> Figures:
    """Run the jobs through the queue. Raise TrialError unless each ran exactly once."""
    with ExitStack() as stack:
        if case.backlog:
            queue.store(jobs)
        workers = [Process(stack, folder, f"worker-{index}", queue.worker(index, case.handlers)) for index in range(case.workers)]
        senders = [] if case.backlog else [Process(stack, folder, "sender", queue.sender())]
        wait_for_text("ready", workers + senders, queue.processes)
        measured = queue.processes + workers
        cpu_before = cpu_ms(measured)
        for worker in workers:
            worker.write("\n")
        for sender in senders:
            send_steadily(sender, jobs)
        wait_until("jobs", lambda: sum(worker.count_lines() - 1 for worker in workers), len(jobs), senders + measured)
        cpu = (cpu_ms(measured) - cpu_before) / len(jobs)
        for process in senders + workers:
            process.finish()
    by_worker = [[Run(*numbers) for numbers in worker.read_numbers()] for worker in workers]
    runs = [run for reported in by_worker for run in reported]
    figures.check_once(runs, len(jobs))
    if left := queue.count_left():
        raise TrialError(f"{left} jobs are left in the queue")
    if case.backlog:
        return Figures(cpu, rate=figures.start_rate(runs), idle_ms=figures.idle_ms(by_worker, case.handlers))
    return Figures(cpu, wait_ms=figures.wait_ms(runs, {number: at for number, at in senders[0].read_numbers()}))
