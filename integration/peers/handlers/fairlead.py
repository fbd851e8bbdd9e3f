"""Fairlead's side of a trial: new NATS servers, agents with the queue from init, and the workers of one client."""

from __future__ import annotations

import http.client
import json
import re
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any, NamedTuple

import fairlead_client

from .figures import TrialError
from .processes import PATIENCE, Command, Disk, Process, free_ports, wait_for_text
from .trial import Job

WORKERS = Path(__file__).resolve().parent / "workers"
LANGUAGES = ["go", "python", "node", "ruby", "celery"]
LEADER_WARM_UP = 4  #: seconds in which a new leader hears all agents. Until then, each ack takes two writes in a row


class Build(NamedTuple):
    """One version of Fairlead."""

    source: Path  #: its checkout, which has the clients
    agent: Path
    go_worker: Path
    prefetch: int = 0  #: the option of its workers

    def worker(self, language: str, agent_socket: Path, handlers: str) -> Command:
        clients = self.source / "clients"
        if language == "go":
            return Command([self.go_worker, "-socket", agent_socket, "-handlers", handlers, "-prefetch", str(self.prefetch)])
        arguments = [str(agent_socket), handlers, *([str(self.prefetch)] if self.prefetch else [])]
        if language == "node":
            return Command(["node", WORKERS / "node_worker.js", clients / "node", *arguments])
        if language == "ruby":
            return Command(["ruby", "-I", clients / "ruby/lib", WORKERS / "ruby_worker.rb", *arguments])
        return Command([sys.executable, WORKERS / f"{language}_worker.py", *arguments], {"PYTHONPATH": str(clients / "python")})


def start_servers(stack: ExitStack, folder: Path, binary: Path, count: int, disk: Disk) -> tuple[str, list[Process]]:
    """Start the NATS servers that are built into a Fairlead binary, and return them with the URL of the first."""
    ports = free_ports(2 * count)
    routes = [f"nats://127.0.0.1:{port}" for port in ports[count:]]
    servers = []
    for index in range(count):
        name = f"nats-{index}"
        settings = {"server_name": name, "listen": f"127.0.0.1:{ports[index]}"}
        jetstream = {"store_dir": str(folder / name), **({"sync_interval": "always"} if disk.sync else {})}
        cluster = {"name": "peers", "listen": f"127.0.0.1:{ports[count + index]}", "no_advertise": True, "routes": routes}
        path = folder / f"{name}.conf"
        path.write_text(json.dumps({**settings, "jetstream": jetstream, **({"cluster": cluster} if count > 1 else {})}))
        servers.append(Process(stack, folder, name, Command(disk.slowed([binary, "bench", "nats-server", "-c", path]))))
    return f"nats://127.0.0.1:{ports[0]}", servers


def queues_from_init(binary: Path, folder: Path, replicas: int) -> str:
    """Return the queues of the file that the binary's init writes, with the given number of replicas."""
    path = folder / "init.yaml"
    subprocess.run([binary, "init", "--config", path], check=True, stdout=subprocess.DEVNULL)
    queues = re.sub(r"(?m)^nats:\n(  .*\n)+", "", path.read_text())
    queues, found = re.subn(r"(?m)^defaults:\n", f"defaults:\n  storage: {{replicas: {replicas}}}\n", queues)
    if not found:  # a baseline from before the preset
        queues, found = re.subn(r"# replicas: \d+", f"replicas: {replicas}", queues)
    if found != 1:
        raise TrialError(f"the file from {binary} init has no place for the number of replicas")
    return queues


def call_agent(agent_socket: Path, method: str, path: str, body: object = None) -> Any:
    """Send a request with a JSON body, and return the JSON of the answer."""
    with closing(http.client.HTTPConnection("agent")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(2 * PATIENCE)
        connection.sock.connect(str(agent_socket))
        connection.request(method, path, None if body is None else json.dumps(body))
        response = connection.getresponse()
        text = response.read().decode()
    if response.status >= 300 or not text:
        raise TrialError(f"the agent answered {method} {path} with the status {response.status} and {text or 'no body'}")
    return json.loads(text)


def run_first_job(agent_socket: Path) -> None:
    """Run a job through an agent. On a new cluster, a ready agent can take seconds to deliver its first one."""
    fairlead_client.publish("default", "first", key="tenant-0", socket=str(agent_socket))
    delivery = call_agent(agent_socket, "POST", f"/v1/capsules/default/pull?max=1&wait={PATIENCE}s")
    call_agent(agent_socket, "POST", "/v1/settle", [{"token": delivery["token"], "result": "ack"}])


class FairleadQueue:
    """A queue whose first agent is its leader. The workers are spread evenly over the agents."""

    def __init__(self, stack: ExitStack, folder: Path, client: Build, language: str) -> None:
        self.stack, self.folder, self.client, self.language = stack, folder, client, language
        self.processes: list[Process] = []
        self.sockets: list[Path] = []

    def start_agents(self, binary: Path, count: int, url: str, servers: Sequence[Process]) -> None:
        self.processes += servers
        queues = queues_from_init(binary, self.folder, len(servers))
        for index in range(count):
            name = f"agent-{index}"
            home = self.folder / name
            home.mkdir()
            self.sockets.append(home / "agent.sock")
            listen = {"socket": str(self.sockets[-1]), "admin_socket": str(home / "admin.sock"), "probes_http": "", "dashboard_http": ""}
            sections = {"nats": {"url": url}, "listen": listen, "coordination": {"lead": index == 0}}
            (home / "fairlead.yaml").write_text("".join(f"{key}: {json.dumps(value)}\n" for key, value in sections.items()) + queues)
            self.processes.append(Process(self.stack, self.folder, name, Command(["env", "FAIRLEAD_ALLOW_UNSYNCED=1", binary, "run", "--config", home / "fairlead.yaml"])))
            wait_for_text('"ready"', self.processes[-1:], servers)
            run_first_job(self.sockets[-1])
        time.sleep(LEADER_WARM_UP)

    def store(self, jobs: Sequence[Job]) -> None:
        if self.language == "celery":
            Process(self.stack, self.folder, "sender", self.client.worker("celery", self.sockets[0], "send")).finish("".join(job.line() for job in jobs))
            return
        for result in fairlead_client.publish_batch("default", [{"data": job.payload, "key": job.tenant} for job in jobs], socket=str(self.sockets[0])):
            if result.error:
                raise TrialError(f"a job was not stored: {result.error}")

    def worker(self, index: int, handlers: int) -> Command:
        return self.client.worker(self.language, self.sockets[index % len(self.sockets)], str(handlers))

    def sender(self) -> Command:
        return Command([self.client.go_worker, "send", self.sockets[0]])

    def publisher(self, index: int, callers: int) -> Command:
        return Command([self.client.go_worker, "call", self.sockets[index], str(callers)])

    def count_left(self) -> int:
        status = call_agent(self.sockets[0], "GET", "/v1/queues/default")
        return int(status["waiting"] + status["in_flight"])
