"""RabbitMQ's side of a trial: servers on loopback, and a quorum queue that the program in ../others/rabbitmq uses."""

from __future__ import annotations

import os
import secrets
import shutil
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from rivals.installation import SetupError, check_program, install_once

from .processes import Command, Disk, Process, free_ports, wait_for_text
from .trial import Job

PACKAGE = "rabbitmq-server=4.2"


class Installation(NamedTuple):
    server: Path  #: rabbitmq-server, with rabbitmqctl and Erlang's programs beside it or on PATH
    client: Path  #: the program in ../others/rabbitmq


class Cluster(NamedTuple):
    url: str  #: of the first server
    servers: list[Process]


def find_server() -> Path:
    """Return the program in RABBITMQ_SERVER, or else install that of conda-forge."""
    if given := os.environ.get("RABBITMQ_SERVER"):
        return check_program(given, "RABBITMQ_SERVER")
    if not shutil.which("micromamba"):
        raise SetupError(f"micromamba is missing, and would install {PACKAGE}: install it, or set RABBITMQ_SERVER to rabbitmq-server")
    flags = ["--quiet", "--yes", "--override-channels", "--channel=conda-forge"]
    return install_once(PACKAGE, lambda home: [["micromamba", "create", *flags, "--prefix", home, PACKAGE]]) / "bin/rabbitmq-server"


def node_environment(folder: Path, name: str, port: int, nodes: Sequence[str]) -> dict[str, str]:
    """Write a server's files, and return the variables that keep it away from those of an installed RabbitMQ."""
    home = folder / name.partition("@")[0]
    home.mkdir()
    peers = [f"cluster_formation.classic_config.nodes.{number} = {node}" for number, node in enumerate(nodes, 1)]
    settings = [f"listeners.tcp.1 = 127.0.0.1:{port}", "log.console = true", "log.file = false", *peers]
    (home / "rabbitmq.conf").write_text("\n".join([*settings, ""]))
    (home / "plugins").write_text("[].\n")
    paths = {
        "CONFIG_FILE": "rabbitmq.conf", "ADVANCED_CONFIG_FILE": "advanced.config", "CONF_ENV_FILE": "env.conf",
        "ENABLED_PLUGINS_FILE": "plugins", "MNESIA_BASE": "store", "LOG_BASE": "log",
    }  # fmt: skip
    return {"RABBITMQ_NODENAME": name, **{f"RABBITMQ_{variable}": str(home / path) for variable, path in paths.items()}}


def start_cluster(stack: ExitStack, folder: Path, server: Path, count: int, disk: Disk) -> Cluster:
    """Start servers with a port mapper of their own. Everything listens only on loopback."""
    mapper_port, control_port, *ports = free_ports(2 + 2 * count)
    cookie = folder / ".erlang.cookie"
    cookie.touch(0o600)
    cookie.write_text(secrets.token_hex(16))
    env = {
        "HOME": str(folder),
        "PATH": f"{server.parent}:{os.environ['PATH']}",
        "ERL_EPMD_PORT": str(mapper_port),
        "ERL_EPMD_ADDRESS": "127.0.0.1",
        "ERL_FLAGS": "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",  # for every Erlang node, also the temporary ones
        "RABBITMQ_CTL_DIST_PORT_MIN": str(control_port),
        "RABBITMQ_CTL_DIST_PORT_MAX": str(control_port),
    }
    mapper = Process(stack, folder, "epmd", Command(["epmd", "-d"], env))
    wait_for_text("epmd running", [mapper])
    nodes = [f"rabbit-{index}@localhost" for index in range(count)]
    servers: list[Process] = []
    for index, node in enumerate(nodes):
        own = {**env, **node_environment(folder, node, ports[index], nodes[: index + 1]), "RABBITMQ_DIST_PORT": str(ports[count + index])}
        servers.append(Process(stack, folder, f"rabbitmq-{index}", Command(disk.slowed([server]), own)))
        wait_for_text("Server startup complete", servers, [mapper])
    # A server that has not joined would silently leave the queue with fewer replicas.
    Process(stack, folder, "rabbitmqctl", Command(["rabbitmqctl", "--node", nodes[0], "--timeout", "60", "await_online_nodes", str(count)], own)).finish()
    return Cluster(f"amqp://guest:guest@127.0.0.1:{ports[0]}/", servers)


class RabbitQueue:
    """A new quorum queue with a replica on each server. Its leader is the first server, to which all clients connect."""

    def __init__(self, stack: ExitStack, folder: Path, client: Path, cluster: Cluster, prefetch: int) -> None:
        """A worker holds up to prefetch jobs for each of its handlers."""
        self.stack, self.folder, self.processes, self.prefetch = stack, folder, cluster.servers, prefetch
        self.client: list[str | Path] = [client, "-url", cluster.url, "-queue", folder.name]
        self.run("declare")

    def run(self, mode: str, lines: str = "") -> Process:
        process = Process(self.stack, self.folder, mode, Command([*self.client, mode]))
        process.finish(lines)
        return process

    def store(self, jobs: Sequence[Job]) -> None:
        self.run("send", "".join(job.line() for job in jobs))

    def worker(self, index: int, handlers: int) -> Command:
        return Command([*self.client, "-count", str(handlers), "-prefetch", str(self.prefetch), "work"])

    def sender(self) -> Command:
        return Command([*self.client, "send"])

    def publisher(self, index: int, callers: int) -> Command:
        return Command([*self.client, "-count", str(callers), "call"])

    def count_left(self) -> int:
        return self.run("delete").read_numbers()[0][0]
