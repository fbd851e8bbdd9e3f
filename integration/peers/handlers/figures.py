"""The arithmetic of a trial, and the table. It matches that of "fairlead bench --apps"."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from statistics import mean, median
from typing import NamedTuple

WARM_UP = 10  #: one in this many jobs is not timed, because the workers are still connecting
HEADER = """\
| row | system | jobs a second | ms to a handler | idle ms of a slot | CPU ms a job | Fairlead's ratio |
| --- | --- | ---: | ---: | ---: | ---: | ---: |"""


class TrialError(Exception):
    """A trial has no figures."""


class Run(NamedTuple):
    """A worker's report of one job. The times are Unix microseconds."""

    number: int
    began: int
    ended: int


class Figures(NamedTuple):
    """What a trial has measured. It has either a rate or a wait."""

    cpu_ms: float
    rate: float | None = None
    wait_ms: float | None = None
    idle_ms: float | None = None


def check_once(runs: Sequence[Run], jobs: int) -> None:
    """Raise TrialError unless each of the jobs has run exactly once."""
    if sorted(run.number for run in runs) != list(range(jobs)):
        raise TrialError(f"of {jobs} jobs, {len({run.number for run in runs})} have run, {len(runs)} times in all")


def start_rate(runs: Sequence[Run]) -> float:
    """Return how many jobs started in a second, after the warm-up."""
    starts = sorted(run.began for run in runs)[len(runs) // WARM_UP :]
    return 1e6 * (len(starts) - 1) / max(starts[-1] - starts[0], 1)


def idle_ms(by_worker: Sequence[Sequence[Run]], slots: int) -> float | None:
    """Return the mean time between two jobs of a slot. A start counts for its worker's slot that has been free for longest."""
    gaps: list[int] = []
    for runs in by_worker:
        starts, ends = sorted(run.began for run in runs), sorted(run.ended for run in runs)
        gaps += [starts[i] - ends[i - slots] for i in range(slots + len(runs) // WARM_UP, len(runs))]
    return mean(gaps) / 1000 if gaps else None


def wait_ms(runs: Sequence[Run], sent: Mapping[int, int]) -> float:
    """Return the median time from the start of a job's publish to its handler, after the warm-up."""
    return median(run.began - sent[run.number] for run in runs if run.number >= len(runs) // WARM_UP) / 1000


def format_median(values: Sequence[float | None], digits: int) -> str:
    known = [value for value in values if value is not None]
    return f"{median(known):,.{digits}f}" if known else ""


def format_ratio(ours: Sequence[Figures], theirs: Sequence[Figures]) -> str:
    """Return the ratio of the median rates or waits, with the range of the rounds' ratios."""
    top, bottom = ([figures.rate or figures.wait_ms or 0.0 for figures in rounds] for rounds in (ours, theirs))
    ratios = [our / their for our, their in zip(top, bottom, strict=True)]
    return f"{median(top) / median(bottom):.2f} ({min(ratios):.2f}–{max(ratios):.2f})"


def format_row(name: str, by_system: Mapping[str, Sequence[Figures]]) -> str:
    """Return a line of the table for each system. The first one is compared with the others."""
    ours = next(iter(by_system.values()))
    lines = []
    for system, rounds in by_system.items():
        cpu, rate, wait, idle = zip(*rounds, strict=True)
        ratio = "" if rounds is ours else format_ratio(ours, rounds)
        cells = [f"`{name}`", system, format_median(rate, 0), format_median(wait, 1), format_median(idle, 1), format_median(cpu, 2), ratio]
        lines.append(f"| {' | '.join(cells)} |")
    return "\n".join(lines)
