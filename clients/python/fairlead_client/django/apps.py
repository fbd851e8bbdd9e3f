# mypy: disable-error-code="import", allow-subclassing-any
"""The Django app, which brings the worker command and the deployment check."""

from __future__ import annotations

from typing import Any

from django.apps import AppConfig
from django.core import checks
from django.tasks import task_backends

from .backend import Backend
from .checks import check_deployment


class FairleadConfig(AppConfig):
    name = "fairlead_client.django"
    label = "fairlead"

    def ready(self) -> None:
        checks.register(_check_agents, "fairlead", deploy=True)  # other commands, such as collectstatic, must not need an agent


def _check_agents(**_: Any) -> list[checks.CheckMessage]:
    return [found for backend in task_backends.all() if isinstance(backend, Backend) for found in check_deployment(backend)]
