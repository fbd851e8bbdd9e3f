"""Measures workers whose handlers take time, beside an earlier release, RabbitMQ and River, and prints a Markdown table."""

from __future__ import annotations

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from rivals.installation import SetupError, check_program, read_output
from rivals.postgres import Postgres

from . import rabbitmq
from .fairlead import LANGUAGES, Build, FairleadQueue, start_servers
from .figures import HEADER, Figures, TrialError, format_row
from .processes import Disk
from .river import RiverQueue
from .trial import CASES, Queue, make_jobs, measure

ROOT = Path(__file__).resolve().parents[3]
MIN_JOBS = 2 * max(case.divisor for case in CASES.values())  # a rate needs two jobs
PREFETCHING = "RabbitMQ, 4x prefetch"
WITH_PREFETCH = "Fairlead, prefetch 3"  #: as many jobs in flight as that


class Row(NamedTuple):
    language: str
    case: str
    servers: int

    def __str__(self) -> str:
        return f"{self.language}/{self.case}/servers={self.servers}"

    def has_line_for(self, system: str) -> bool:
        if system == "River":
            return self.language == "go" and self.servers == 1
        case = CASES[self.case]
        if system == WITH_PREFETCH and self.language == "celery":
            return False
        return system not in (PREFETCHING, WITH_PREFETCH) or (case.backlog and not case.callers)


# Only Celery can send Celery's tasks, and its sender reports no times. The callers are written in Go.
ROWS = [
    Row(language, case, servers)
    for servers in (1, 3)
    for language in LANGUAGES
    for case in CASES
    if (language, case) != ("celery", "idle") and (language == "go" or not CASES[case].callers)
]

System = Callable[[ExitStack, Path, Row], Queue]  #: starts an empty queue in a folder, which ends when the stack closes


class Fairlead(NamedTuple):
    """The servers, the agents and the clients of up to two versions."""

    server: Path
    agent: Path
    client: Build
    disk: Disk

    def start(self, stack: ExitStack, folder: Path, row: Row) -> Queue:
        queue = FairleadQueue(stack, folder, self.client, row.language)
        queue.start_agents(self.agent, CASES[row.case].agents, *start_servers(stack, folder, self.server, row.servers, self.disk))
        return queue


def build_systems(given: argparse.Namespace, folder: Path) -> dict[str, System]:
    """Build the versions of Fairlead. All of them get the NATS server of the current one."""
    packages = ["./integration/peers/goworker", *([] if given.agent else ["./cmd/fairlead"])]
    subprocess.run(["go", "build", "-trimpath", "-o", f"{folder}/", *packages], cwd=ROOT, check=True)
    current = Build(ROOT, check_program(given.agent, "--agent") if given.agent else folder / "fairlead", folder / "goworker")
    new = Fairlead(current.agent, current.agent, current, given.sync)
    systems: dict[str, System] = {"Fairlead": new.start, WITH_PREFETCH: new._replace(client=current._replace(prefetch=3)).start}
    if given.release:
        home = Path(read_output(ROOT / "integration/peers/build-release", given.release))
        old = Build(home, home / "bin/fairlead", home / "bin/goworker")
        systems |= {"baseline": new._replace(agent=old.agent, client=old).start, "old client": new._replace(client=old).start}
    return systems


def build_client(name: str, folder: Path) -> Path:
    subprocess.run(["go", "build", "-trimpath", "-o", folder / name, f"./{name}"], cwd=ROOT / "integration/peers/others", check=True)
    return folder / name


def install_river(folder: Path, disk: Disk) -> System:
    postgres, client = Postgres(), build_client("river", folder)
    return lambda stack, home, _: RiverQueue(stack, home, client, postgres, disk)


def rabbit_with(client: Path, cluster: rabbitmq.Cluster, prefetch: int) -> System:
    return lambda stack, folder, _: rabbitmq.RabbitQueue(stack, folder, client, cluster, prefetch)


def make_folder(stack: ExitStack, parent: Path) -> Path:
    return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="peers-", dir=parent)))


def measure_row(row: Row, systems: dict[str, System], given: argparse.Namespace, parent: Path) -> dict[str, list[Figures]]:
    """Return each system's figures by round. Each round begins with another system, so that a busy machine favours none."""
    case, names = CASES[row.case], list(systems)
    jobs = make_jobs(case, given.jobs // case.divisor)
    figures: dict[str, list[Figures]] = {name: [] for name in names}
    for number in range(given.rounds):
        for turn in range(number, number + len(names)):
            name = names[turn % len(names)]
            print(f"{row}, round {number + 1} of {given.rounds}: {name}", file=sys.stderr)
            with ExitStack() as stack:
                folder = make_folder(stack, parent)
                figures[name].append(measure(systems[name](stack, folder, row), case, jobs, folder))
    return figures


def print_rows(rows: Sequence[Row], systems: dict[str, System], rabbit: rabbitmq.Installation | None, given: argparse.Namespace, parent: Path) -> None:
    """Measure rows with the same language and number of servers. They share RabbitMQ's servers, which start slowly."""
    with ExitStack() as servers:
        if rabbit and rows[0].language == "go":
            client, cluster = rabbit.client, rabbitmq.start_cluster(servers, make_folder(servers, parent), rabbit.server, rows[0].servers, given.sync)
            systems = {**systems, "RabbitMQ": rabbit_with(client, cluster, 1), PREFETCHING: rabbit_with(client, cluster, 4)}
        for row in rows:
            chosen = {name: system for name, system in systems.items() if row.has_line_for(name)}
            print(format_row(str(row), measure_row(row, chosen, given, parent)), flush=True)


def parse_disk(text: str) -> Disk:
    if text in ("never", "always"):
        return Disk(sync=text == "always")
    if not (found := re.fullmatch(r"(\d+(?:\.\d+)?)ms", text)):
        raise argparse.ArgumentTypeError(f"{text} is not valid: use never, always, or a delay for each sync such as 2ms")
    return Disk(sync=True, delay_us=round(1000 * float(found[1])))


def describe_disk(disk: Disk) -> str:
    if not disk.sync:
        return "NATS synced every two minutes. RabbitMQ and PostgreSQL always sync."
    return "The servers synced every write" + (f", and each sync was delayed by {disk.delay_us / 1000:g} ms." if disk.delay_us else ".")


def check_programs(rows: Sequence[Row], disk: Disk) -> None:
    for program in {row.language for row in rows} & {"node", "ruby"} | ({"strace"} if disk.delay_us else set()):
        if not shutil.which(program):
            raise SetupError(f"{program} is missing: put it on PATH")
    # Without seccomp, strace only warns, and then slows down every system call.
    tried = subprocess.run(disk.slowed(["true"]), capture_output=True, text=True, check=False)
    if tried.returncode or tried.stderr:
        raise SetupError(f"strace cannot delay syncs on this machine: {tried.stderr}")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run handlers", description=__doc__, epilog=f"The rows are {', '.join(map(str, ROWS))}.")
    parser.add_argument("--rows", default="^go/|/varied/", help="a regular expression for the rows to measure; default: %(default)s")
    parser.add_argument("--sync", type=parse_disk, default="2ms", help="never, always, or a delay for each sync; default: %(default)s")
    parser.add_argument("--jobs", type=int, default=20_000, help="of empty=64; the other cases get a part of them; default: %(default)s")
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    parser.add_argument("--release", help="a commit whose agent and clients are the baseline; its clients also run with the current agent")
    parser.add_argument("--rabbitmq", action="store_true", help="also measure RabbitMQ's quorum queue, in the rows for Go")
    parser.add_argument("--river", action="store_true", help="also measure River on PostgreSQL, in the rows for Go on one server")
    parser.add_argument("--agent", help="the binary to measure; default: one built from this checkout")
    parser.add_argument("--folder", type=Path, default=Path("/var/tmp"), help="where the servers store jobs; default: %(default)s")
    given = parser.parse_args()
    try:
        given.rows = [row for row in ROWS if re.search(given.rows, str(row))]
    except re.error as error:
        parser.error(f"--rows: {error}")
    if not given.rows:
        parser.error("--rows matches no row; --help lists them")
    if given.rabbitmq and all(row.language != "go" for row in given.rows):
        parser.error("--rabbitmq needs a row for Go")
    if given.river and not any(row.has_line_for("River") for row in given.rows):
        parser.error("--river needs a row for Go on one server")
    if given.jobs < MIN_JOBS or given.rounds < 1:
        parser.error(f"use at least {MIN_JOBS} jobs and one round")
    if not given.folder.is_dir():
        parser.error(f"{given.folder} is not a folder")
    return given


def main() -> None:
    given = parse_options()
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda *_: sys.exit(1))  # which stops the servers and removes their folders
    check_programs(given.rows, given.sync)
    with ExitStack() as stack:
        folder = make_folder(stack, given.folder.resolve())
        systems = build_systems(given, folder)
        if given.river:
            systems["River"] = install_river(folder, given.sync)
        rabbit = rabbitmq.Installation(rabbitmq.find_server(), build_client("rabbitmq", folder)) if given.rabbitmq else None
        print(HEADER, flush=True)
        for _, rows in groupby(given.rows, lambda row: (row.language, row.servers)):
            print_rows(list(rows), systems, rabbit, given, folder)
    print(f"\nThe medians of {given.rounds} interleaved rounds on {os.cpu_count()} cores. Every job ran exactly once. {describe_disk(given.sync)}")
    print("A ratio is Fairlead's rate or time to a handler over that of the line's system, with the rounds' range.")
    if given.release:
        print(f"The baseline is the agent and the client of {given.release}. The old client is that client with the current agent.")


if __name__ == "__main__":
    try:
        main()
    except (SetupError, TrialError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
