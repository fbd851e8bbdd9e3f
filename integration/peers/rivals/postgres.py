"""Starts a new PostgreSQL cluster with the default settings, which sync every commit."""

from __future__ import annotations

import os
import pwd
import secrets
import shutil
import signal
from pathlib import Path
from typing import Any, NamedTuple

from .installation import SetupError, check_program, read_output, read_version
from .sandbox import Sandbox, free_port


def find_initdb() -> Path:
    """Return initdb. Debian keeps it off PATH, in the folder that pg_config names."""
    if given := os.environ.get("PG_BIN"):
        return check_program(Path(given, "initdb"), "PG_BIN")
    found = shutil.which("initdb")
    if not found and shutil.which("pg_config"):
        found = shutil.which("initdb", path=read_output("pg_config", "--bindir"))
    if not found:
        raise SetupError("PostgreSQL's server is missing: install your system's package, or set PG_BIN to the folder of initdb")
    return Path(found).resolve()


class Cluster(NamedTuple):
    """A cluster that is ready to be started."""

    command: list[str | Path]
    owner: dict[str, Any]  #: the options with which subprocess runs the command as the cluster's user
    url: str


class Postgres:
    """The system's PostgreSQL programs. No cluster that exists already is touched."""

    def __init__(self) -> None:
        self._initdb = find_initdb()
        self.version = f"PostgreSQL {read_version(self._initdb, '--version')}"

    def start(self, sandbox: Sandbox) -> str:
        """Start a cluster on loopback, and return the URL of its empty database."""
        cluster = self.create(sandbox)
        # After SIGKILL, the server would leave its shared memory behind.
        sandbox.start("PostgreSQL", cluster.command, signal.SIGQUIT, **cluster.owner)
        sandbox.wait_for_log("ready to accept connections")
        return cluster.url

    def create(self, sandbox: Sandbox) -> Cluster:
        """Write the files of a cluster that will listen on loopback."""
        home, port, password = sandbox.folder / "postgres", free_port(), secrets.token_hex()
        home.mkdir(mode=0o700)
        (home / "password").write_text(password)
        owner: dict[str, Any] = {}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            nobody = pwd.getpwnam("nobody")
            owner = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            for path in home, home / "password":
                os.chown(path, nobody.pw_uid, nobody.pw_gid)
        access = ["--username=rivals", "--auth=scram-sha-256", f"--pwfile={home}/password"]
        sandbox.call([self._initdb, "--pgdata", home / "data", "--encoding=UTF8", *access], **owner)
        command: list[str | Path] = [self._initdb.with_name("postgres"), "-D", home / "data", "-h", "127.0.0.1", "-p", str(port), "-k", "", "--timezone=UTC"]
        return Cluster(command, owner, f"postgresql://rivals:{password}@127.0.0.1:{port}/postgres?sslmode=disable")
