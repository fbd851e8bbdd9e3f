"""Starts a Redis server and a Fairlead agent, runs the same experiment on both, and prints the figures side by side."""

from __future__ import annotations

import argparse
import json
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

HERE = Path(__file__).resolve().parent
SCHEMES = {"Redis": "redis+socket", "Fairlead": "fairlead"}


@contextmanager
def server(command: list[str], log: Path, ready: str) -> Iterator[None]:
    """Run a server, from the moment when its log matches a pattern."""
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out, cwd=log.parent) as process:
        try:
            while not re.search(ready, log.read_text()):
                if process.poll() is not None:
                    sys.exit(log.read_text())
                time.sleep(0.05)
            yield
        finally:
            process.terminate()


@contextmanager
def redis(folder: Path, sync: bool) -> Iterator[Path]:
    """Run Redis, and yield its socket. With sync, it confirms a write only when that is on the disk."""
    socket = folder / "redis.sock"
    durability = ["--appendonly", "yes", "--appendfsync", "always"] if sync else []
    with server(["redis-server", "--port", "0", "--unixsocket", str(socket), *durability], folder / "log", "(?i)ready to accept"):
        yield socket


@contextmanager
def fairlead(folder: Path, sync: bool, binary: str = "fairlead", queues: Path = HERE / "fairlead.yaml") -> Iterator[Path]:
    """Run an agent with an embedded server, and yield its socket. Sync means the same as for Redis."""
    socket, config = folder / "agent.sock", folder / "fairlead.yaml"
    embedded = {"store_dir": str(folder / "jetstream"), "sync_interval": "always" if sync else "2m"}
    listen = {"socket": str(socket), "probes_http": "", "dashboard_http": ""}
    config.write_text(f"nats: {json.dumps({'embedded': embedded})}\nlisten: {json.dumps(listen)}\n{queues.read_text()}")
    with server([binary, "run", "--config", str(config)], folder / "log", '"ready"'):
        yield socket


def figures_of(command: list[str], env: dict[str, str]) -> list[float]:
    """Run a trial, and return the numbers that it prints."""
    with subprocess.Popen(command, cwd=HERE, env={**os.environ, **env}, stdout=subprocess.PIPE) as process:
        try:
            said, _ = process.communicate()
        finally:
            process.terminate()
    if process.returncode:
        sys.exit(f"This trial failed: {' '.join(command)}")
    return [float(word) for word in said.split()]


def trial(name: str, socket: Path, arguments: list[str], store_results: bool = False) -> list[float]:
    """Return the figures of trial.py on a running broker. With store_results, the broker is also the worker's result backend."""
    broker = f"{SCHEMES[name]}://{socket}"
    env = {"BROKER": broker, "CELERY_BROKER_URL": broker, "STARTS": str(socket.parent / "starts")}
    env["WORKER_BACKEND"] = broker if store_results else ""
    return figures_of([sys.executable, "trial.py", *arguments], env)


def measure(arguments: list[str], rounds: int, sync: bool) -> dict[str, list[float]]:
    """Return the medians of each broker's figures. The brokers alternate, so that a busy machine affects both."""
    figures: dict[str, list[list[float]]] = {"Redis": [], "Fairlead": []}
    for _ in range(rounds):
        for name, rows in figures.items():
            with tempfile.TemporaryDirectory(dir="/tmp") as folder:
                with redis(Path(folder), sync) if name == "Redis" else fairlead(Path(folder), sync) as socket:
                    rows.append(trial(name, socket, arguments))
    return {name: [median(column) for column in zip(*rows, strict=True)] for name, rows in figures.items()}


def print_flood(figures: dict[str, list[float]]) -> None:
    print(f"{'':8}  quiet tenant's median wait  flood tasks started meanwhile")
    for name, (wait, overtaken) in figures.items():
        print(f"{name:8}  {wait:24.3f} s  {overtaken:29,.0f}")
    print(f"\nThe wait is {figures['Redis'][0] / figures['Fairlead'][0]:,.0f} times shorter on Fairlead.")


def print_hang(figures: dict[str, list[float]]) -> None:
    print(f"{'':8}  quiet tasks that started  their median wait")
    for name, (count, wait) in figures.items():
        print(f"{name:8}  {count:18.0f} of 20  {f'{wait:.3f} s' if count else '-':>17}")


def print_speed(figures: dict[str, list[float]]) -> None:
    print(f"{'':8}  published a second  worked off a second")
    for name, (published, worked) in figures.items():
        print(f"{name:8}  {published:18,.0f}  {worked:19,.0f}")
    first, second = (ours / theirs if theirs else 0 for theirs, ours in zip(figures["Redis"], figures["Fairlead"], strict=True))
    print(f"{'ratio':8}  {first:18.2f}  {second:19.2f}")


# Each experiment has a default number of tasks and of rounds, a description, and a function that prints its figures.
EXPERIMENTS = {
    "flood": (1000, 1, "One tenant sends {:,} tasks of 100 ms, then a quiet one sends 20", print_flood),
    "hang": (100, 1, "One tenant sends {:,} tasks that hang, then a quiet one sends 20", print_hang),
    "speed": (2000, 5, "{:,} empty tasks", print_speed),
}


def main() -> None:
    parser = argparse.ArgumentParser(prog="run", description=__doc__)
    parser.add_argument("experiment", nargs="?", choices=list(EXPERIMENTS), default="flood")
    parser.add_argument("--tasks", type=int, help="default: 1,000 for flood, 100 for hang, 2,000 for speed")
    parser.add_argument("--processes", type=int, default=4, help="of the worker; default: 4")
    parser.add_argument("--rounds", type=int, help="default: 5 for speed, and otherwise 1")
    parser.add_argument("--sync", action="store_true", help="both brokers wait for the disk")
    given = parser.parse_args()
    tasks, rounds, what, print_figures = EXPERIMENTS[given.experiment]
    tasks, rounds = given.tasks or tasks, given.rounds or rounds
    if tasks < 2 or min(given.processes, rounds) < 1:
        parser.error("use at least two tasks, one process and one round")

    print(f"{what.format(tasks)}. The worker has {given.processes} processes.\n", flush=True)
    print_figures(measure([given.experiment, str(tasks), str(given.processes)], rounds, given.sync))


if __name__ == "__main__":
    main()
