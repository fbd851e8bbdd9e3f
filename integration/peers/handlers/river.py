"""River's side of a trial: a new PostgreSQL cluster on loopback, which the program in ../others/river uses."""

from __future__ import annotations

import signal
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path

from rivals.postgres import Postgres
from rivals.sandbox import Sandbox

from .processes import Command, Disk, Process, wait_for_text
from .trial import Job


class RiverQueue:
    """River's default queue in an empty database."""

    def __init__(self, stack: ExitStack, folder: Path, client: Path, postgres: Postgres, disk: Disk) -> None:
        self.stack, self.folder = stack, folder
        for path in folder.parent, folder:
            path.chmod(0o711)  # PostgreSQL may run as another user
        cluster = postgres.create(stack.enter_context(closing(Sandbox(folder / "cluster"))))
        server = Process(stack, folder, "postgres", Command(disk.slowed(cluster.command), owner=cluster.owner))
        stack.callback(server.stop, signal.SIGQUIT)  # after SIGKILL, the server would leave its shared memory behind
        wait_for_text("ready to accept connections", [server])
        self.processes = [server]
        self.client: list[str | Path] = [client, "-url", cluster.url]
        self.run("migrate")

    def run(self, mode: str, lines: str = "") -> Process:
        process = Process(self.stack, self.folder, mode, Command([*self.client, mode]))
        process.finish(lines)
        return process

    def store(self, jobs: Sequence[Job]) -> None:
        self.run("store", "".join(job.line() for job in jobs))

    def worker(self, index: int, handlers: int) -> Command:
        return Command([*self.client, "-count", str(handlers), "work"])

    def sender(self) -> Command:
        return Command([*self.client, "send"])

    def publisher(self, index: int, callers: int) -> Command:
        return Command([*self.client, "-count", str(callers), "call"])

    def count_left(self) -> int:
        return self.run("left").read_numbers()[0][0]
