"""Starts Hatchet from the binaries in HATCHET_BIN. This code has not been run against them."""

from __future__ import annotations

import os
import socket
from pathlib import Path

from .installation import SetupError, check_program, install_python, read_version
from .postgres import Postgres
from .sandbox import Sandbox, free_port
from .systems import System

SDK = "1.37.4"


def accepts_connections(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Hatchet(System):
    """Runs only the engine and PostgreSQL, without the REST server and the web interface."""

    title = "Hatchet"
    limits_running_jobs = True

    def __init__(self) -> None:
        folder = os.environ.get("HATCHET_BIN")
        if not folder:
            raise SetupError("Hatchet is missing: set HATCHET_BIN to the folder of hatchet-engine, hatchet-migrate and hatchet-admin")
        self._engine, self._migrate, self._admin = (check_program(Path(folder, f"hatchet-{name}"), "HATCHET_BIN") for name in ("engine", "migrate", "admin"))
        self._postgres = Postgres()
        self.versions = [f"Hatchet {read_version(self._engine, '--version')} with its Python SDK {SDK}", self._postgres.version]
        self.app = [install_python(f"hatchet-sdk=={SDK}"), "-m", "rivals.apps.on_hatchet"]

    def start(self, sandbox: Sandbox, limit: int) -> str:
        database, port, config = self._postgres.start(sandbox), free_port(), sandbox.folder / "config"
        address = f"127.0.0.1:{port}"
        sandbox.env.update(
            DATABASE_URL=database,
            SERVER_MSGQUEUE_KIND="postgres",
            SERVER_SECURITY_CHECK_ENABLED="false",  # The check would contact Hatchet's makers.
            SERVER_HEALTHCHECK="false",
            SERVER_URL=f"http://{address}",
            SERVER_AUTH_COOKIE_DOMAIN="127.0.0.1",
            SERVER_GRPC_BIND_ADDRESS="127.0.0.1",
            SERVER_GRPC_PORT=str(port),
            SERVER_GRPC_INSECURE="true",
            SERVER_GRPC_BROADCAST_ADDRESS=address,
            SERVER_INTERNAL_CLIENT_INTERNAL_GRPC_BROADCAST_ADDRESS=address,
            HATCHET_CLIENT_TLS_STRATEGY="none",
        )
        sandbox.call([self._migrate])
        sandbox.call([self._admin, "quickstart", "--skip", "certs", "--generated-config-dir", config])
        sandbox.env["HATCHET_CLIENT_TOKEN"] = sandbox.call([self._admin, "token", "create", "--config", config]).split()[-1]
        sandbox.start("Hatchet", [self._engine, "--config", config])
        sandbox.wait_until("Hatchet's port", lambda: accepts_connections(port))
        return address
