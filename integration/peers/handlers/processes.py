"""Starts the programs of a trial, waits for them, and reads their CPU time."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, NamedTuple

from .figures import TrialError

PATIENCE = 120  #: seconds without progress, after which a trial fails


class Command(NamedTuple):
    """A program with its arguments, and the variables that it needs."""

    arguments: Sequence[str | Path]
    env: Mapping[str, str] = {}
    owner: Mapping[str, Any] = {}  #: the options with which subprocess runs it as another user


class Disk(NamedTuple):
    """How the servers sync."""

    sync: bool
    delay_us: int = 0  #: added to each sync

    def slowed(self, arguments: Sequence[str | Path]) -> list[str | Path]:
        """Return a server's command with the delay. NATS calls fsync, and RabbitMQ and PostgreSQL also call fdatasync."""
        calls = "fsync,fdatasync"
        # strace stops a new thread at every system call until the thread makes a traced one. Erlang's schedulers never
        # sync, so also trace the calls with which the threads of glibc and of Go begin.
        traced = f"trace={calls},set_robust_list,sigaltstack"
        strace = ["strace", "-D", "-f", "--seccomp-bpf", "-o", os.devnull, "-e", traced, "-e", f"inject={calls}:delay_enter={self.delay_us}"]
        return [*(strace if self.delay_us else []), *arguments]


class Process:
    """A program whose output and errors go into files. It is killed with its children when the stack closes."""

    def __init__(self, stack: ExitStack, folder: Path, name: str, command: Command) -> None:
        self.name, self.output, self.errors = name, folder / f"{name}.out", folder / f"{name}.err"
        with self.output.open("w") as output, self.errors.open("w") as errors:
            self.popen = subprocess.Popen(
                command.arguments, env={**os.environ, **command.env}, cwd=folder, stdin=subprocess.PIPE, stdout=output, stderr=errors,
                bufsize=0, start_new_session=True, **command.owner,
            )  # fmt: skip
        stack.callback(self.kill)

    def kill(self) -> None:
        if self.popen.returncode is None:  # afterwards, the id may be that of another process
            os.killpg(self.popen.pid, signal.SIGKILL)
            self.popen.communicate()

    def stop(self, number: signal.Signals) -> None:
        """Send a signal, and give the program time to end."""
        self.popen.send_signal(number)
        with suppress(subprocess.TimeoutExpired):
            self.popen.communicate(timeout=PATIENCE)

    def write(self, text: str) -> None:
        assert self.popen.stdin
        with suppress(BrokenPipeError):  # wait_until and finish report a process that has ended
            self.popen.stdin.write(text.encode())

    def has_said(self, text: str) -> bool:
        return text in self.output.read_text() or text in self.errors.read_text()

    def count_lines(self) -> int:
        return self.output.read_bytes().count(b"\n")

    def read_numbers(self) -> list[list[int]]:
        """Return the numbers on each line of the output, other than "ready"."""
        return [[int(word) for word in line.split()] for line in self.output.read_text().splitlines() if line[:1].isdigit()]

    def finish(self, last_input: str = "") -> None:
        """End the input, and wait until the program has succeeded."""
        with suppress(subprocess.TimeoutExpired):
            self.popen.communicate(last_input.encode(), timeout=5 * PATIENCE if last_input else PATIENCE)
        if self.popen.returncode != 0:
            raise self.failure("did not end" if self.popen.returncode is None else "failed")

    def failure(self, what: str) -> TrialError:
        return TrialError(f"{self.name} {what}. It said:\n{self.output.read_text()[-1000:]}{self.errors.read_text()[-3000:]}")


def wait_until(what: str, count: Callable[[], int], target: int, watched: Sequence[Process]) -> None:
    """Wait until count reaches the target. Fail if it stops growing, or if a watched process ends."""
    before, deadline = -1, 0.0
    while (now := count()) < target:
        if now > before:
            before, deadline = now, time.monotonic() + PATIENCE
        for process in watched:
            if process.popen.poll() is not None:
                raise process.failure(f"ended while the trial waited for {what}")
        if time.monotonic() > deadline:
            raise watched[-1].failure(f"still runs, but the trial has only {now} of {target} {what}")
        time.sleep(0.05)


def wait_for_text(text: str, processes: Sequence[Process], others: Sequence[Process] = ()) -> None:
    """Wait until each of the processes has printed the text."""
    wait_until(f"processes that say {text}", lambda: sum(process.has_said(text) for process in processes), len(processes), [*others, *processes])


def free_ports(count: int) -> list[int]:
    """Return different ports that are free on loopback."""
    with ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]
    return ports


def cpu_ms(processes: Sequence[Process]) -> float:
    """Return the CPU time that the processes and their running descendants have used. That leaves out strace, which detaches."""
    children: dict[int, list[int]] = {}
    ticks: dict[int, int] = {}
    for path in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # the process has ended
            fields = (path / "stat").read_bytes().rpartition(b")")[2].split()
            children.setdefault(int(fields[1]), []).append(int(path.name))
            ticks[int(path.name)] = int(fields[11]) + int(fields[12])
    family = [process.popen.pid for process in processes]
    total = 0
    while family:
        pid = family.pop()
        total += ticks.get(pid, 0)
        family += children.get(pid, [])
    return 1000 * total / os.sysconf("SC_CLK_TCK")
