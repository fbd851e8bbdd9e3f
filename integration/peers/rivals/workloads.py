"""Defines the rows of the table. Each workload drives a trial, and returns its figures."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from .figures import PATIENCE, PROMPT, Duration, Figures, Share, Waits, mean_slots, measure_share, measure_waits
from .sandbox import TrialError
from .trial import HANG, Backlog, Trial

WINDOW = 15  #: The seconds that a trial measures.


def watch_quiet_tenants(trial: Trial) -> Waits:
    window, quiet = trial.play(WINDOW)
    trial.wait_for_starts(quiet, PATIENCE)
    waits = measure_waits(quiet, trial.jobs_of("noisy"), window)
    if waits.noisy_slots == 0:
        raise TrialError("no job of the noisy tenant ran")
    return waits


def run_flood(trial: Trial) -> Waits:
    trial.keep_backlog(Backlog("noisy", 0.5, depth=300))
    return watch_quiet_tenants(trial)


def run_hang(trial: Trial) -> Waits:
    trial.wait_for("stored", trial.send("noisy", HANG, 30))
    trial.play(3, quiet=False)  # Even under a rate, the hanging jobs have this long to take their slots.
    return watch_quiet_tenants(trial)


def run_import(trial: Trial) -> Waits:
    trial.keep_backlog(Backlog("noisy", 2, depth=100))
    return watch_quiet_tenants(trial)


def run_uneven(trial: Trial) -> Share:
    trial.keep_backlog(Backlog("slow", 2, depth=100))
    trial.keep_backlog(Backlog("quick", 0.2, depth=100))
    trial.play(3, quiet=False)  # The jobs that started before the second backlog end in this time.
    window, _ = trial.play(WINDOW, quiet=False)
    quick, slow = trial.jobs_of("quick"), trial.jobs_of("slow")
    if mean_slots([*quick, *slow], window) == 0:
        raise TrialError("no job ran")
    return measure_share(quick, slow, window)


def run_outage(trial: Trial) -> Waits:
    """Let an import earn trust with slow jobs that succeed, and then hang. Later, a second tenant hangs in the slots that are left."""
    trial.play(2)
    trial.wait_for("stored", trial.send("noisy1", 2, 10))
    trial.send("noisy1", HANG, 30)
    trial.play(6)
    trial.wait_for("stored", trial.send("noisy2", HANG, 30))
    trial.play(1, quiet=False)  # A system that polls has this long to start the second tenant's jobs.
    return watch_quiet_tenants(trial)


def run_batch(trial: Trial) -> Duration:
    jobs = trial.send("batch", 8, 18)
    trial.wait_for("ended", jobs)
    return Duration(max(job.ended for job in jobs) - jobs[0].sent)


class Workload(NamedTuple):
    """A workload, with the words that the table has for it."""

    title: str
    legend: str
    run: Callable[[Trial], Figures]


WAITS = f"in {PROMPT} s; median; slots"
WORKLOADS = {
    "flood": Workload("a flood", WAITS, run_flood),
    "hang": Workload("a hanging tenant", WAITS, run_hang),
    "import": Workload("a healthy import", WAITS, run_import),
    "uneven": Workload("uneven jobs", "share; slots", run_uneven),
    "outage": Workload("an import that begins to hang", WAITS, run_outage),
    "batch": Workload("a batch that fits the fleet", "time", run_batch),
}
