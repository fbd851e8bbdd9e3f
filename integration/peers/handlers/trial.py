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
    """A workload. Each one without callers is the App case of "fairlead bench" with the same name."""

    workers: int
    handlers: int  #: of each worker
    divisor: int  #: the case runs this fraction of --jobs
    agents: int = 1
    varied: bool = False  #: the handlers sleep
    backlog: bool = True  #: otherwise, the jobs are published at a fixed rate for idle handlers
    callers: int = 0  #: at each agent. They publish single jobs, and the case measures their rate
    work_meanwhile: bool = True  #: otherwise, the workers begin when the callers have ended


CASES = {
    "varied": Case(workers=4, handlers=8, divisor=5, agents=2, varied=True),
    "empty=1": Case(workers=1, handlers=1, divisor=40),
    "empty=64": Case(workers=1, handlers=64, divisor=1),
    "idle": Case(workers=1, handlers=64, divisor=40, backlog=False),
    "callers=8": Case(workers=1, handlers=64, divisor=5, callers=8, work_meanwhile=False),
    "callers=64": Case(workers=1, handlers=64, divisor=2, callers=64),
    "callers=8x8": Case(workers=1, handlers=64, divisor=5, agents=8, callers=8),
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

    def publisher(self, index: int, callers: int) -> Command:
        """Return a command that publishes as "goworker call" does."""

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


def start_workers(stack: ExitStack, queue: Queue, case: Case, folder: Path) -> list[Process]:
    return [Process(stack, folder, f"worker-{index}", queue.worker(index, case.handlers)) for index in range(case.workers)]


def give_start(processes: Sequence[Process]) -> None:
    for process in processes:
        process.write("\n")


def wait_for_jobs(workers: Sequence[Process], jobs: int, others: Sequence[Process]) -> None:
    wait_until("jobs", lambda: sum(worker.count_lines() - 1 for worker in workers), jobs, [*others, *workers])


def read_runs(queue: Queue, workers: Sequence[Process], jobs: int) -> list[list[Run]]:
    """Return the reports of each worker that has ended. Raise TrialError unless each job ran exactly once."""
    by_worker = [[Run(*numbers) for numbers in worker.read_numbers()] for worker in workers]
    figures.check_once([run for reported in by_worker for run in reported], jobs)
    if left := queue.count_left():
        raise TrialError(f"{left} jobs are left in the queue")
    return by_worker


def measure_callers(queue: Queue, case: Case, jobs: Sequence[Job], folder: Path) -> Figures:
    """Measure how many single publishes are confirmed in a second. Each agent has a process of callers."""
    with ExitStack() as stack:
        workers = start_workers(stack, queue, case, folder)
        publishers = [Process(stack, folder, f"publisher-{index}", queue.publisher(index, case.callers)) for index in range(case.agents)]
        wait_for_text("ready", workers + publishers, queue.processes)
        for index, publisher in enumerate(publishers):
            publisher.write("".join(job.line() for job in jobs[index :: case.agents]))
        cpu_before = cpu_ms(queue.processes + workers)
        give_start(workers + publishers if case.work_meanwhile else publishers)
        for publisher in publishers:
            publisher.finish()
        if not case.work_meanwhile:
            give_start(workers)
        wait_for_jobs(workers, len(jobs), queue.processes)
        cpu = (cpu_ms(queue.processes + workers) - cpu_before) / len(jobs)
        for worker in workers:
            worker.finish()
    read_runs(queue, workers, len(jobs))
    confirmed = [Run(number, at, at) for publisher in publishers for number, at in publisher.read_numbers()]
    return Figures(cpu, rate=figures.start_rate(confirmed))


def measure(queue: Queue, case: Case, jobs: Sequence[Job], folder: Path) -> Figures:
    """Run the jobs through the queue. Raise TrialError unless each ran exactly once."""
    if case.callers:
        return measure_callers(queue, case, jobs, folder)
    with ExitStack() as stack:
        if case.backlog:
            queue.store(jobs)
        workers = start_workers(stack, queue, case, folder)
        senders = [] if case.backlog else [Process(stack, folder, "sender", queue.sender())]
        wait_for_text("ready", workers + senders, queue.processes)
        measured = queue.processes + workers
        cpu_before = cpu_ms(measured)
        give_start(workers)
        for sender in senders:
            send_steadily(sender, jobs)
        wait_for_jobs(workers, len(jobs), senders + queue.processes)
        cpu = (cpu_ms(measured) - cpu_before) / len(jobs)
        for process in senders + workers:
            process.finish()
    by_worker = read_runs(queue, workers, len(jobs))
    runs = [run for reported in by_worker for run in reported]
    if case.backlog:
        return Figures(cpu, rate=figures.start_rate(runs), idle_ms=figures.idle_ms(by_worker, case.handlers))
    return Figures(cpu, wait_ms=figures.wait_ms(runs, {number: at for number, at in senders[0].read_numbers()}))
