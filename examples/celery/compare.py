"""Starts a Redis server and a Fairlead agent, runs the same experiment on both, and prints the figures side by side."""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median


@contextmanager
def server(command: list[str], log: Path, ready: str) -> Iterator[re.Match[str]]:
    """Run a server, from the moment when its log matches a pattern."""
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out, env={**os.environ, "TMPDIR": str(log.parent)}) as process:
        try:
            while not (found := re.search(ready, log.read_text())):
                if process.poll() is not None:
                    sys.exit(log.read_text())
                time.sleep(0.05)
            yield found
        finally:
            process.terminate()


@contextmanager
def redis(folder: Path) -> Iterator[str]:
    with server(["redis-server", "--port", "0", "--unixsocket", f"{folder}/redis.sock", "--save", ""], folder / "log", "(?i)ready to accept"):
        yield f"redis+socket://{folder}/redis.sock"


@contextmanager
def fairlead(folder: Path) -> Iterator[str]:
    with server(["fairlead", "run", "--dev", "--config", "fairlead.yaml"], folder / "log", "FAIRLEAD_SOCKET=unix://(.*)\n") as found:
        yield f"fairlead://{found[1]}"


def measure(arguments: list[str], rounds: int) -> dict[str, list[float]]:
    """Return the medians of each broker's figures. The brokers alternate, so that a busy machine affects both."""
    figures: dict[str, list[list[float]]] = {"Redis": [], "Fairlead": []}
    for _ in range(rounds):
        for name, start in (("Redis", redis), ("Fairlead", fairlead)):
            with tempfile.TemporaryDirectory(dir="/tmp") as folder, start(Path(folder)) as broker:
                env = {**os.environ, "BROKER": broker, "CELERY_BROKER_URL": broker, "STARTS": f"{folder}/starts"}
                said = subprocess.run([sys.executable, "trial.py", *arguments], env=env, stdout=subprocess.PIPE, check=True)
            figures[name].append([float(word) for word in said.stdout.split()])
    return {name: [median(column) for column in zip(*rows)] for name, rows in figures.items()}


def main() -> None:
    parser = argparse.ArgumentParser(prog="run", description=__doc__)
    parser.add_argument("experiment", nargs="?", choices=["flood", "speed"], default="flood")
    parser.add_argument("--tasks", type=int, help="default: 1,000 for flood, 2,000 for speed")
    parser.add_argument("--processes", type=int, default=4, help="of the worker; default: 4")
    parser.add_argument("--rounds", type=int, help="default: 1 for flood, 5 for speed")
    given = parser.parse_args()
    flood = given.experiment == "flood"
    tasks, rounds = given.tasks or (1000 if flood else 2000), given.rounds or (1 if flood else 5)
    if tasks < 2 or min(given.processes, rounds) < 1:
        parser.error("use at least two tasks, one process and one round")

    what = f"One tenant sends {tasks:,} tasks of 100 ms, then a quiet one sends 20" if flood else f"{tasks:,} empty tasks"
    print(f"{what}. The worker has {given.processes} processes.\n", flush=True)
    figures = measure([given.experiment, str(tasks), str(given.processes)], rounds)
    first, second = (ours / theirs if theirs else 0 for theirs, ours in zip(figures["Redis"], figures["Fairlead"]))
    if flood:
        print(f"{'':8}  quiet tenant's median wait  flood tasks started meanwhile")
        for name, (wait, overtaken) in figures.items():
            print(f"{name:8}  {wait:24.3f} s  {overtaken:29,.0f}")
        print(f"\nThe wait is {1 / first:,.0f} times shorter on Fairlead.")
    else:
        print(f"{'':8}  published a second  worked off a second")
        for name, (published, worked) in figures.items():
            print(f"{name:8}  {published:18,.0f}  {worked:19,.0f}")
        print(f"{'ratio':8}  {first:18.2f}  {second:19.2f}")


if __name__ == "__main__":
    main()
