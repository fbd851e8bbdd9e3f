"""Measures Fairlead beside BullMQ from Node and beside Celery on Redis from Python, and prints a Markdown table."""

from __future__ import annotations

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from importlib.metadata import version
from pathlib import Path
from statistics import median
from typing import NamedTuple

import compare  # of examples/celery

HERE = Path(__file__).resolve().parent
CELERY_PROCESSES = 4
DURABILITY = {False: "no sync", True: "disk"}
LEGEND = """\
| durability | Fairlead, with its embedded NATS server | Redis |
| --- | --- | --- |
| no sync | writes each job to a file before it confirms, and syncs every 2 minutes | confirms from memory, and saves a snapshot every 1 to 60 minutes |
| disk | syncs before it confirms (`sync_interval: always`) | syncs before it confirms (`appendfsync always`) |"""


class Broker(NamedTuple):
    """A column of the table."""

    name: str  #: "Redis" or "Fairlead"
    binary: str = ""  #: the agent


class Case(NamedTuple):
    """What one figure of a trial measures."""

    title: str
    jobs: int


class Suite(NamedTuple):
    """The cases that one trial measures, in the order in which it prints them."""

    language: str
    peer: str
    cases: list[Case]


def suites(jobs: int) -> list[Suite]:
    """Return what is measured. The slow cases take a share of the jobs."""
    single, tasks = jobs // 4, jobs // 10
    node = [Case("publish one after another", single), Case("publish in batches of 1,000", jobs - single), Case("work, 10 handlers", jobs)]
    python = [Case("`delay()` one after another", tasks), Case(f"work, {CELERY_PROCESSES} processes", tasks)]
    return [Suite("Node", "BullMQ", node), Suite("Python", "Celery", python)]


def serves(broker: Broker, suite: Suite) -> bool:
    """Report whether a broker can run a suite. Celery needs an agent that knows dedup."""
    if suite.peer != "Celery" or not broker.binary:
        return True
    return "--dedup" in subprocess.check_output([broker.binary, "publish", "--help"], text=True)


def queues_from_init(binary: str, queue: str, folder: Path) -> Path:
    """Write the queue that the binary's init configures, under the given name. A binary without init gets a plain queue."""
    path = folder / "init.yaml"
    if re.search(r"(?m)^\s+init\s", subprocess.check_output([binary, "--help"], text=True)):
        subprocess.run([binary, "init", "--config", str(path)], check=True, stdout=subprocess.DEVNULL)
        settings = re.sub(r"(?m)^nats:\n(  .*\n)+", "", path.read_text())
        settings = re.sub(r"(?m)^(  - (name: )?)default$", rf"\g<1>{queue}", settings)
    else:
        settings = f"queues:\n  - {{name: {queue}, fair_share: true}}\n"
    path.write_text(settings)
    return path


def trial(suite: Suite, broker: Broker, sync: bool, parent: Path) -> list[float]:
    """Return the rates of a suite's cases on a fresh broker. A trial fails unless each job runs exactly once."""
    node = suite.language == "Node"
    sizes = [str(case.jobs) for case in suite.cases]
    with tempfile.TemporaryDirectory(dir=parent) as name:
        folder = Path(name)
        if broker.binary:
            server = compare.fairlead(folder, sync, broker.binary, queues_from_init(broker.binary, "jobs" if node else "celery", folder))
        else:
            server = compare.redis(folder, sync)
        with server as socket:
            if node:
                return compare.figures_of(["node", str(HERE / "trial.js"), broker.name, str(socket), *sizes[:2]], {})
            return compare.trial(broker.name, socket, ["speed", sizes[0], str(CELERY_PROCESSES)], store_results=not broker.binary)


def measure(suite: Suite, brokers: list[Broker], sync: bool, rounds: int, parent: Path) -> list[list[Sequence[float]]]:
    """Return the rates by case, broker and round. Each round begins with another broker, so that a busy machine favours none."""
    trials: list[list[list[float]]] = [[] for _ in brokers]
    for number in range(rounds):
        print(f"{suite.language}, {DURABILITY[sync]}: round {number + 1} of {rounds}", file=sys.stderr)
        for turn in range(number, number + len(brokers)):
            column = turn % len(brokers)
            if column == 0 or serves(brokers[column], suite):
                trials[column].append(trial(suite, brokers[column], sync, parent))
    return [[[rates[case] for rates in column] for column in trials] for case in range(len(suite.cases))]


def beside(ours: Sequence[float], theirs: Sequence[float]) -> list[str]:
    """Return their median rate, and the ratio of the medians with the range of the rounds' ratios."""
    if not theirs:
        return ["too old", ""]
    ratios = [our / their for our, their in zip(ours, theirs, strict=True)]
    return [f"{median(theirs):,.0f}", f"{median(ours) / median(theirs):.2f} ({min(ratios):.2f}–{max(ratios):.2f})"]


def row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(cells)} |"


def table(chosen: list[Suite], brokers: list[Broker], rounds: int, parent: Path) -> str:
    """Measure everything. The brokers are Fairlead, Redis and perhaps the baseline."""
    figures = ["jobs", "Fairlead", "on Redis", "ratio", *["baseline", "ratio"] * (len(brokers) - 2)]
    lines = [row(["from", "peer", "case", "durability", *figures]), row(["---"] * 4 + ["---:"] * len(figures))]
    for suite in chosen:
        for sync, durability in DURABILITY.items():
            for case, (ours, *others) in zip(suite.cases, measure(suite, brokers, sync, rounds, parent), strict=True):
                compared = [cell for theirs in others for cell in beside(ours, theirs)]
                lines.append(row([suite.language, suite.peer, case.title, durability, f"{case.jobs:,}", f"{median(ours):,.0f}", *compared]))
    return "\n".join(lines)


def versions() -> str:
    def said(*command: str) -> str:
        return str(re.findall(r"\d+\.\d+\.\d+", subprocess.check_output(command, text=True))[0])

    bullmq = json.loads(Path(os.environ["NODE_PATH"], "bullmq/package.json").read_text())["version"]
    python = sys.version.split()[0]
    return f"Redis {said('redis-server', '--version')}, BullMQ {bullmq}, Node {said('node', '--version')}, Celery {version('celery')}, Python {python}"


def program(text: str) -> str:
    if not (os.path.isfile(text) and os.access(text, os.X_OK)):
        raise argparse.ArgumentTypeError(f"{text} is not a program: give the path of a fairlead binary")
    return os.path.abspath(text)


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="run", description=__doc__)
    parser.add_argument("--jobs", type=int, default=20_000, help="in a trial from Node; Celery gets a tenth; default: 20,000")
    parser.add_argument("--rounds", type=int, default=5, help="default: 5")
    parser.add_argument("--only", choices=["node", "python"])
    parser.add_argument("--agent", type=program, help="the binary to measure; default: one built from this checkout")
    parser.add_argument("--baseline", type=program, help="another agent's binary, measured with this checkout's clients")
    parser.add_argument("--folder", type=Path, default=Path("/var/tmp"), help="where the brokers store jobs, on a real disk; default: /var/tmp")
    given = parser.parse_args()
    if given.jobs < 20 or given.rounds < 1:
        parser.error("use at least 20 jobs and one round")
    if not given.folder.is_dir():
        parser.error(f"{given.folder} is not a folder")
    return given


def main() -> None:
    given = options()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: sys.exit(1))  # which stops the brokers and removes their folders
    with tempfile.TemporaryDirectory(prefix="peers-", dir=given.folder.resolve()) as folder:
        agent = given.agent or f"{folder}/fairlead"
        if not given.agent:
            subprocess.run(["go", "build", "-o", agent, "./cmd/fairlead"], cwd=HERE.parents[1], check=True)
        brokers = [Broker("Fairlead", agent), Broker("Redis"), *([Broker("Fairlead", given.baseline)] if given.baseline else [])]
        chosen = [suite for suite in suites(given.jobs) if given.only in (None, suite.language.lower())]
        print(table(chosen, brokers, given.rounds, Path(folder)))
    print(f"\nJobs a second: the median of {given.rounds} interleaved rounds. A ratio is Fairlead's median over the other's, with the rounds' range.")
    print("Fairlead runs the queue from init. BullMQ keeps its finished jobs, and Celery on Redis stores its results.")
    print(f"Every job ran exactly once. {os.cpu_count()} cores, Unix sockets, {versions()}.\n\n{LEGEND}")


if __name__ == "__main__":
    main()
