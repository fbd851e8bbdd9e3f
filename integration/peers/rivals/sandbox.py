"""Owns the folder and the processes of one trial."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Union

ROOT = Path(__file__).resolve().parents[3]
DEADLINE = 120  #: The seconds after which a trial gives up on something that must happen.

Command = Sequence[Union[str, int, Path]]


class TrialError(Exception):
    """The trial did not run as designed, so it has no figures."""


def free_port() -> int:
    """Return a loopback port that is free now. If another program takes it first, the trial fails."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


class Sandbox:
    """A new folder, and the programs that run in it. They all write to the folder's file `log`."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        folder.chmod(0o755)  # PostgreSQL may run as another user.
        self.folder = folder
        self.log = folder / "log"
        self.log.touch()
        # The programs inherit nothing else, so no variable can point them to another server or turn on telemetry.
        self.env = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "PYTHONPATH": f"{ROOT}/integration/peers:{ROOT}/clients/python",
            "PYTHONDONTWRITEBYTECODE": "1",
        }
        self._running: list[tuple[str, subprocess.Popen[str], signal.Signals]] = []

    def call(self, command: Command, **options: Any) -> str:
        """Run a program to its end, and return what it printed. The options are those of Popen."""
        with self.log.open("a") as log:
            words = [str(word) for word in command]
            done = subprocess.run(words, cwd=self.folder, env=self.env, text=True, stdout=subprocess.PIPE, stderr=log, timeout=DEADLINE, **options)
        if done.returncode != 0:
            raise TrialError(f"{Path(words[0]).name} exited with status {done.returncode}")
        return str(done.stdout)

    def start(self, name: str, command: Command, stop: signal.Signals = signal.SIGKILL, **options: Any) -> subprocess.Popen[str]:
        """Start a program that must keep running until close sends the signal `stop` to its process group."""
        with self.log.open("a") as log:
            words = [str(word) for word in command]
            process = subprocess.Popen(
                words, cwd=self.folder, env=self.env, text=True, stdin=subprocess.PIPE, stdout=log, stderr=log, start_new_session=True, **options
            )
        self._running.append((name, process, stop))
        return process

    def check_alive(self) -> None:
        """Fail the trial if one of its programs has ended."""
        for name, process, _ in self._running:
            if process.poll() is not None:
                raise TrialError(f"{name} exited with status {process.returncode}")

    def wait_until(self, what: str, condition: Callable[[], bool]) -> None:
        """Block until the condition holds. The trial fails at the deadline, or as soon as a program ends."""
        deadline = time.monotonic() + DEADLINE
        while not condition():
            self.check_alive()
            if time.monotonic() > deadline:
                raise TrialError(f"gave up after {DEADLINE} s of waiting for {what}")
            time.sleep(0.02)

    def wait_for_log(self, text: str) -> None:
        """Block until one of the programs has printed the text."""
        self.wait_until(f"'{text}' in the log", lambda: text in self.log.read_text(errors="replace"))

    def close(self) -> None:
        """End the programs, the newest first, and wait for them."""
        while self._running:
            _, process, stop = self._running[-1]
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, stop)
            with contextlib.suppress(BrokenPipeError):
                process.communicate()
            self._running.pop()
