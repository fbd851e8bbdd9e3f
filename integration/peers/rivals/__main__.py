"""Reads the options, runs the trials one at a time, and prints the table."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from .figures import Figures
from .hatchet import Hatchet
from .installation import SetupError
from .sandbox import Sandbox, TrialError
from .systems import Dbos, Fairlead, PgBoss, System, Temporal
from .table import Row, format_table
from .trial import SLOTS, Trial
from .workloads import WORKLOADS, Workload

SYSTEMS: dict[str, Callable[[], System]] = {"fairlead": Fairlead, "temporal": Temporal, "pg-boss": PgBoss, "dbos": Dbos, "hatchet": Hatchet}


def parse_limit(text: str) -> int:
    if text == "none":
        return 0
    if not (text.isdecimal() and 1 <= int(text) <= SLOTS):
        raise argparse.ArgumentTypeError(f"{text} is not a limit: give none, or a number from 1 to {SLOTS}")
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="rivals", description="Runs the same tenants on Fairlead and on other queues that offer fairness.")
    usual = [name for name in SYSTEMS if name != "hatchet" or os.environ.get("HATCHET_BIN")]
    parser.add_argument("--systems", nargs="+", choices=SYSTEMS, default=usual, help="default: all, but hatchet only with HATCHET_BIN")
    parser.add_argument("--workloads", nargs="+", choices=WORKLOADS, default=list(WORKLOADS), help="default: all")
    parser.add_argument("--limits", nargs="+", type=parse_limit, default=[0, 5], help="the running jobs of one tenant; default: none 5")
    parser.add_argument("--rounds", type=int, default=1, help="the trials for each cell, which shows the middle one; default: 1")
    parser.add_argument("--folder", type=Path, default=Path("/var/tmp"), help="where the servers store jobs, on a real disk; default: /var/tmp")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("use at least one round")
    if not (options.folder.is_dir() and os.access(options.folder, os.W_OK)):
        parser.error(f"{options.folder} is not a folder that you can write to")
    return options


def run_trial(system: System, workload: Workload, limit: int, folder: Path) -> Figures:
    with contextlib.closing(Sandbox(folder)) as sandbox:
        trial = Trial(system, sandbox, limit)
        figures = workload.run(trial)
        trial.finish()
    return figures


class Run:
    """The results so far. A failed trial does not end the run, because the other cells are still good."""

    def __init__(self, systems: dict[str, System], folder: Path) -> None:
        self._systems, self._folder = systems, folder
        self._results: dict[Row, dict[str, list[Figures | None]]] = {}
        self._loads = [os.getloadavg()[0]]
        self.failures: list[str] = []

    def measure(self, workload_name: str, limit: int, system_name: str) -> None:
        """Add a round to one cell, and report it on stderr."""
        workload, system, began = WORKLOADS[workload_name], self._systems[system_name], time.monotonic()
        cell = f"SYSTEMS={system_name} WORKLOADS={workload_name} LIMITS={limit or 'none'}"
        folder = self._folder / "trial"
        figures = None
        try:
            figures = run_trial(system, workload, limit, folder)
            outcome = str(figures)
        except (TrialError, OSError, subprocess.TimeoutExpired) as error:
            outcome = f"failed: {error}"
            handle, kept = tempfile.mkstemp(prefix="rivals-", suffix=".log", dir=self._folder.parent)
            os.close(handle)
            shutil.copyfile(folder / "log", kept)
            self.failures.append(f"A trial {outcome}. Read {kept}, and repeat it with: make rivals {cell}")
        shutil.rmtree(folder)
        self._loads.append(os.getloadavg()[0])
        self._results.setdefault(Row(workload.title, workload.legend, limit), {}).setdefault(system.title, []).append(figures)
        print(f"{cell}: {outcome} (took {time.monotonic() - began:.0f} s, load {self._loads[-1]:.1f})", file=sys.stderr)

    def was_busy(self) -> bool:
        """Report whether the load was higher than the trials alone explain."""
        cores = os.cpu_count() or 1
        return self._loads[0] > cores or max(self._loads) > 3 * cores

    def report(self, rounds: int) -> str:
        """Return the table, and a paragraph on the conditions of the run."""
        systems = list(self._systems.values())
        versions = [version for system in systems for version in system.versions]
        # Each version stands once, and a shared one comes after all the systems that use it.
        versions = [version for n, version in enumerate(versions) if version not in versions[n + 1 :]]
        return (
            f"{format_table([system.title for system in systems], self._results)}\n\n"
            f"Each cell is {'one trial' if rounds == 1 else f'the middle one of {rounds} trials'}, on {os.cpu_count()} cores. "
            f"The load average was {self._loads[0]:.1f} before the run, and at most {max(self._loads[1:]):.1f} after a trial. "
            f"The versions are {', '.join(versions)} and Python {platform.python_version()}."
        )


def install(names: Sequence[str]) -> dict[str, System]:
    """Return the systems, or exit with everything that is missing."""
    systems, problems = {}, []
    for name in dict.fromkeys(names):
        try:
            systems[name] = SYSTEMS[name]()
        except SetupError as error:
            problems.append(f"{name}: {error}")
    if problems:
        sys.exit("\n".join([*problems, "To leave a system out, name the others in SYSTEMS."]))
    return systems


def main() -> None:
    options = parse_options()
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda *_: sys.exit(1))  # The exit stops the servers, and removes their folder.
    systems = install(options.systems)
    with tempfile.TemporaryDirectory(prefix="rivals-", dir=options.folder.resolve()) as folder:
        os.chmod(folder, 0o755)  # PostgreSQL may run as another user.
        run = Run(systems, Path(folder))
        # The systems take turns, so that a change in the machine's speed favours none.
        for workload, limit, _, system in itertools.product(options.workloads, options.limits, range(options.rounds), systems):
            run.measure(workload, limit, system)
    print(run.report(options.rounds))
    if run.was_busy():
        print("\n**The machine was busy, which slows some systems far more than others. Do not publish these figures.**")
    if run.failures:
        sys.exit("\n".join(run.failures))


if __name__ == "__main__":
    main()
