"""Computes a trial's figures from the times of its jobs. All times are in seconds, and nothing here reads a clock."""

from __future__ import annotations

import math
import statistics
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple, Union

PROMPT = 1  #: A quiet job is prompt if it starts within this time.
PATIENCE = 5  #: A trial watches every quiet job for at least this time, so only waits up to it are exact.


@dataclass
class Job:
    """The times of one job. An event that has not happened is infinitely late."""

    tenant: str
    sent: float
    stored: float = math.inf
    started: float = math.inf
    ended: float = math.inf


class Window(NamedTuple):
    """The period that a trial measures."""

    begin: float
    end: float


class Waits(NamedTuple):
    """How the quiet tenants fared beside a noisy one."""

    prompt: float  #: The share of the quiet jobs that were prompt, from 0 to 1.
    median: float
    shortest: float
    noisy_slots: float

    def __str__(self) -> str:
        if self.shortest == math.inf:
            return f"none starts; {self.noisy_slots:.1f}"
        median = f"over {PATIENCE}" if self.median > PATIENCE else f"{self.median:.2f}"
        # Rounding down keeps 100 % for the trials in which every job was prompt.
        return f"{math.floor(round(100 * self.prompt, 6))} %; {median} s; {self.noisy_slots:.1f}"


class Share(NamedTuple):
    """One tenant's share of the worker time, from 0 to 1, and the slots that all tenants used."""

    share: float
    slots: float

    def __str__(self) -> str:
        return f"{100 * self.share:.0f} %; {self.slots:.1f}"


class Duration(NamedTuple):
    """The time from a batch's publish to the end of its last job."""

    seconds: float

    def __str__(self) -> str:
        return f"{self.seconds:.1f} s"


Figures = Union[Waits, Share, Duration]


def mean_slots(jobs: Sequence[Job], window: Window) -> float:
    """Return the mean number of these jobs that ran at a time during the window."""
    busy = sum(max(0.0, min(job.ended, window.end) - max(job.started, window.begin)) for job in jobs)
    return busy / (window.end - window.begin)


def peak_slots(jobs: Sequence[Job]) -> int:
    """Return the most jobs that ran at a time. A job that ends frees its slot for one that starts at the same instant."""
    changes = sorted(change for job in jobs if job.started < math.inf for change in ((job.started, 1), (job.ended, -1)))
    running = peak = 0
    for _, step in changes:
        running += step
        peak = max(peak, running)
    return peak


def measure_waits(quiet: Sequence[Job], noisy: Sequence[Job], window: Window) -> Waits:
    """Return the waits of the quiet jobs, each from just before its publish to the first line of its handler."""
    waits = [job.started - job.sent for job in quiet]
    prompt = sum(wait <= PROMPT for wait in waits) / len(waits)
    return Waits(prompt, statistics.median(waits), min(waits), mean_slots(noisy, window))


def measure_share(own: Sequence[Job], others: Sequence[Job], window: Window) -> Share:
    """Return the share of the worker time that one tenant's jobs got. At least one job must have run in the window."""
    slots = mean_slots([*own, *others], window)
    return Share(mean_slots(own, window) / slots, slots)


def pick_median(rounds: Sequence[Figures]) -> Figures:
    """Return the middle round, so that the figures of a cell come from one trial. Of two middle ones, it is the lower."""
    return sorted(rounds)[(len(rounds) - 1) // 2]
