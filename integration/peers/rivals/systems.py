"""Installs each system, and starts its servers. The settings of its worker are in apps/."""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path
from typing import Protocol

from .installation import SetupError, check_program, find_cache, find_program, install_npm, install_python, read_output, read_version
from .postgres import Postgres
from .sandbox import ROOT, Command, Sandbox, TrialError, free_port

TEMPORAL_CLI = "temporalio-cli=1.7.0"
TEMPORAL_SDK = "1.39.0"
PG_BOSS = "12.45.0"
DBOS = "3.9.0"


class System(Protocol):
    """A column of the table. Its constructor installs what it needs, or raises SetupError."""

    title: str
    versions: list[str]
    app: Command  #: This command takes one more argument, as apps/protocol.py describes.
    limits_running_jobs: bool  #: If it is false, the system has only a rate to limit a tenant with.

    def start(self, sandbox: Sandbox, limit: int) -> str:
        """Start the servers on an empty store, and return their address once they are ready. A limit of 0 is none."""


class Fairlead(System):
    """Runs the file from `init --embedded`, which syncs every write."""

    title = "Fairlead"
    limits_running_jobs = True

    def __init__(self) -> None:
        if given := os.environ.get("FAIRLEAD_BINARY"):
            self._binary = check_program(given, "FAIRLEAD_BINARY")
        elif shutil.which("go"):
            self._binary = find_cache() / "fairlead"
            read_output("go", "build", "-C", ROOT, "-o", self._binary, "./cmd/fairlead")
        else:
            raise SetupError("Go is missing: install it, or set FAIRLEAD_BINARY to a fairlead binary")
        self.versions = [f"Fairlead {read_version(self._binary, 'version')}"]
        self.app = [sys.executable, "-m", "rivals.apps.on_fairlead"]

    def start(self, sandbox: Sandbox, limit: int) -> str:
        file, socket = sandbox.folder / "fairlead.yaml", sandbox.folder / "agent.sock"
        sandbox.call([self._binary, "init", "--embedded", "--config", file])
        edits = {"/var/lib/fairlead": str(sandbox.folder / "store")}
        if limit:
            edits["defaults:\n"] = f"defaults:\n  plans: {{default: {{in_flight: {limit}}}}}\n"
        text = file.read_text()
        for old, new in edits.items():
            if old not in text:
                raise TrialError(f"the file from init has no '{old}': adapt systems.py to it")
            text = text.replace(old, new)
        file.write_text(f"{text}listen: {{socket: '{socket}', probes_http: '', dashboard_http: ''}}\n")
        sandbox.env["FAIRLEAD_SOCKET"] = str(socket)
        sandbox.start("the agent", [self._binary, "run", "--config", file])
        sandbox.call([self._binary, "wait"])
        return str(socket)


class Temporal(System):
    """Runs the development server on SQLite, and has it sync every commit."""

    title = "Temporal"
    limits_running_jobs = False
    _SETTINGS = (
        "frontend.enableServerVersionCheck=false",
        "matching.useNewMatcher=true",
        "matching.enableFairness=true",
        # Each partition of a task queue orders only its own tasks, so one partition is the fairest.
        "matching.numTaskqueueReadPartitions=1",
        "matching.numTaskqueueWritePartitions=1",
    )

    def __init__(self) -> None:
        self._cli = find_program("temporal", TEMPORAL_CLI)
        self.versions = [f"Temporal {read_version(self._cli, '--version', after='Server ')} with its Python SDK {TEMPORAL_SDK}"]
        self.app = [install_python(f"temporalio=={TEMPORAL_SDK}"), "-m", "rivals.apps.on_temporal"]

    def start(self, sandbox: Sandbox, limit: int) -> str:
        port = free_port()
        address = f"127.0.0.1:{port}"
        store = ["--db-filename=store.db", "--sqlite-pragma=journal_mode=wal", "--sqlite-pragma=synchronous=full"]
        settings = [f"--dynamic-config-value={setting}" for setting in self._SETTINGS]
        sandbox.start("Temporal", [self._cli, "server", "start-dev", "--headless", "--ip=127.0.0.1", f"--port={port}", *store, *settings])
        sandbox.wait_for_log("Metrics:")
        if limit:
            # At this rate, the flood's jobs of half a second fill as many slots as the limit allows elsewhere.
            rate = f"--fairness-key-rps-limit-default={2 * limit}"
            sandbox.call([self._cli, "task-queue", "config", "set", f"--address={address}", "--task-queue=jobs", "--task-queue-type=activity", rate])
        return address


class PgBoss(System):
    """Runs PostgreSQL, which is all that this library needs."""

    title = "pg-boss"
    limits_running_jobs = True

    def __init__(self) -> None:
        self._postgres = Postgres()
        node = check_program("node", "PATH")
        version = read_version(node, "--version")
        self._modules = install_npm(f"pg-boss@{PG_BOSS}", node)
        self.versions = [f"pg-boss {PG_BOSS} on Node {version}", self._postgres.version]
        self.app = [node, Path(__file__).resolve().parent / "apps/on_pgboss.cjs"]

    def start(self, sandbox: Sandbox, limit: int) -> str:
        sandbox.env["NODE_PATH"] = str(self._modules)
        return self._postgres.start(sandbox)


class Dbos(System):
    """Runs PostgreSQL, which is all that this library needs."""

    title = "DBOS"
    limits_running_jobs = True

    def __init__(self) -> None:
        self._postgres = Postgres()
        self.versions = [f"DBOS {DBOS}", self._postgres.version]
        self.app = [install_python(f"dbos=={DBOS}"), "-m", "rivals.apps.on_dbos"]

    def start(self, sandbox: Sandbox, limit: int) -> str:
        return self._postgres.start(sandbox)
