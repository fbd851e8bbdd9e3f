# mypy: disable-error-code="import", allow-subclassing-any
"""``manage.py fairlead_worker``."""

from __future__ import annotations

import json
import logging
import time
from argparse import ArgumentParser
from collections.abc import Mapping
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError
from django.db import connections
from django.tasks import DEFAULT_TASK_BACKEND_ALIAS, task_backends

from ....connection import shared
from ....django_outbox.fallback import is_temporary
from ....errors import FairleadError, seconds
from ....prefetch import check_prefetch
from ....worker import Worker, run
from ...backend import Backend
from ...checks import check_queues
from ...runner import Runner

AGENT_POLL = 0.25  # seconds


class Command(BaseCommand):
    help = "Runs tasks from Fairlead until SIGTERM or Ctrl-C, then finishes those that have started."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument(
            "-q", "--queue", action="append", dest="queues", metavar="NAME",
            help="A queue to serve. To serve several in turn, repeat the flag or use commas. Default: the backend's QUEUES.",
        )  # fmt: skip
        parser.add_argument("--capsule", metavar="NAME", help="Serve this capsule (a list of queues in the agent's configuration) instead.")
        parser.add_argument("-c", "--concurrency", type=int, default=1, metavar="N", help="How many tasks run at once. Default: 1.")
        parser.add_argument(
            "--prefetch", type=int, default=0, metavar="N",
            help="Hold up to N further tasks for each one that can run, during a backlog of short tasks. Default: 0.",
        )  # fmt: skip
        parser.add_argument("--processes", action="store_true", help="Run tasks in forked processes instead of threads.")
        parser.add_argument("--backend", default=DEFAULT_TASK_BACKEND_ALIAS, metavar="ALIAS", help="The entry of TASKS. Default: default.")
        parser.add_argument("--wait", type=seconds, default=30, metavar="TIME", help="How long to wait for the agent at the start. Default: 30s.")

    def handle(self, *args: Any, **options: Any) -> None:
        try:
            backend = _backend(options["backend"])
            names, named = _queue_names(backend, options["queues"]), options["capsule"]
            if named is not None and options["queues"]:
                raise ValueError("give --queue or --capsule, not both")
            capsule = backend.config.queue_names.capsule(names) if named is None else named
            if options["concurrency"] < 1:
                raise ValueError(f"--concurrency {options['concurrency']}: use 1 or more")
            check_prefetch("--prefetch", options["prefetch"])
            agent, names = self._reach_agent(backend, names, named, options["wait"])
            runner = Runner(backend, agent)
            worker = Worker(
                capsule, runner, concurrency=options["concurrency"], socket=backend.config.socket, processes=options["processes"],
                prefetch=options["prefetch"],
            )  # fmt: skip
            _log_tasks(options["verbosity"])
            _close_databases()
            if options["verbosity"]:
                self.stdout.write(f"Running tasks from {', '.join(names)}, {worker.concurrency} at once.")
                self.stdout.flush()
            run(worker)
        except (FairleadError, ImproperlyConfigured, ValueError) as problem:
            raise CommandError(str(problem)) from problem

    def _reach_agent(self, backend: Backend, names: list[str], capsule: str | None, wait: float) -> tuple[str, list[str]]:
        """Check the queues, or those of a capsule, and return the agent's id and their names. A sidecar may start after its app."""
        end, told = time.monotonic() + wait, False
        while True:
            try:
                names = names if capsule is None else _names_in_capsule(backend, capsule)
                queues = backend.config.queue_names.check(names)
                agent = json.loads(shared(backend.config.socket).call("GET", "/v1/status"))["agent"]
                break
            except FairleadError as error:
                if not is_temporary(error) or time.monotonic() >= end:
                    raise
                if not told:
                    self.stderr.write(f"{error}. Trying again for {wait:g} s.")
                    told = True
            time.sleep(AGENT_POLL)
        for warning in check_queues(backend, queues):
            if not warning.is_silenced():
                self.stderr.write(f"{warning.msg} {warning.hint} ({warning.id})", self.style.WARNING)
        return str(agent), names


def _backend(alias: str) -> Backend:
    ours = [name for name in task_backends if isinstance(task_backends[name], Backend)]
    if alias not in ours:
        cure = f"use --backend {' or '.join(ours)}" if ours else "set its BACKEND to 'fairlead_client.django.Backend'"
        raise CommandError(f"TASKS[{alias!r}] is not a Fairlead backend: {cure}")
    backend: Backend = task_backends[alias]
    return backend


def _queue_names(backend: Backend, given: list[str] | None) -> list[str]:
    names = list(dict.fromkeys(name.strip() for listed in given or [] for name in listed.split(","))) or backend.queue_list
    for name in names:
        if backend.queues and name not in backend.queues:
            raise CommandError(f"--queue {name!r}: use one of {', '.join(backend.queue_list)}, or add it to TASKS[{backend.alias!r}]['QUEUES']")
    return names


def _names_in_capsule(backend: Backend, capsule: str) -> list[str]:
    """Return the backend's names for the queues of a capsule."""
    queues = backend.config.queue_names
    known, listed = {queues.name(name): name for name in backend.queue_list}, queues.in_capsule(capsule)
    for name in listed:
        if backend.queues and name not in known:
            raise CommandError(f"capsule {capsule} has the queue {name}: add it to TASKS[{backend.alias!r}]['QUEUES'], or use another capsule")
    return [known.get(name, name) for name in listed]


def _log_tasks(verbosity: int) -> None:
    """Print what Django logs about tasks. Its default logging does so only with DEBUG, and would hide every failure."""
    for name in ("django.tasks", "fairlead_client"):  # LOGGING turns off the existing loggers that it does not name
        logging.getLogger(name).disabled = False
    if not any(map(_has_own_handlers, ("django", "django.tasks"))) and not settings.DEBUG and not logging.getLogger().handlers:
        handler = logging.StreamHandler()
        handler.setLevel(logging.INFO if verbosity else logging.WARNING)
        handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
        logging.getLogger("django.tasks").addHandler(handler)


def _has_own_handlers(logger: str) -> bool:
    """Report whether the app has chosen a logger's handlers. With its own LOGGING_CONFIG, LOGGING can be anything, such as a file's name."""
    if isinstance(settings.LOGGING, Mapping):
        return settings.LOGGING.get("loggers", {}).get(logger, {}).get("handlers") is not None
    return any(not handler.filters for handler in logging.getLogger(logger).handlers)  # Django's default handlers filter by DEBUG


def _close_databases() -> None:
    """Close what the app's start has opened: no task runs in this thread, and forked processes must not share a connection."""
    for connection in connections.all(initialized_only=True):
        connection.close()
        if hasattr(connection, "close_pool"):
            connection.close_pool()
