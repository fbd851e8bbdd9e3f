# mypy: disable-error-code="import"
"""System checks: of the settings with every command, and of the agent's queues with ``check --deploy`` and when a worker starts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from django.apps import apps
from django.conf import settings
from django.core import checks

from ..adapter.queues import Queue
from ..django_outbox.checks import check_outbox
from ..errors import FairleadError
from .options import BadOptions

if TYPE_CHECKING:
    from .backend import Backend


def check_settings(backend: Backend) -> Iterator[checks.CheckMessage]:
    try:
        _ = backend.config
    except BadOptions as bad:
        yield from (checks.Error(problem, id="fairlead.E001") for problem in bad.problems)
    if not apps.is_installed("fairlead_client.django"):
        hint = "Add 'fairlead_client.django' to INSTALLED_APPS."
        yield checks.Warning(f"TASKS[{backend.alias!r}] has no command fairlead_worker.", hint=hint, id="fairlead.W001")
    for key in sorted(set(settings.TASKS.get(backend.alias, ())) - {"BACKEND", "QUEUES", "OPTIONS"}):
        hint = "Set 'on_commit' in OPTIONS instead." if key == "ENQUEUE_ON_COMMIT" else "Use BACKEND, QUEUES and OPTIONS."
        yield checks.Warning(f"TASKS[{backend.alias!r}][{key!r}] has no effect.", hint=hint, id="fairlead.W005")


def check_deployment(backend: Backend) -> Iterator[checks.CheckMessage]:
    try:
        if backend.config.outbox:
            yield from check_outbox(backend.config.outbox, backend.config.socket)
        yield from check_queues(backend, backend.config.queue_names.check(backend.queue_list))
    except BadOptions:
        return  # check_settings has said so
    except FairleadError as error:
        if error.code == "unknown_queue":
            yield checks.Error(error.message, id="fairlead.E002")
        else:
            yield checks.Warning(f"The queues of TASKS[{backend.alias!r}] were not checked: {error.message}", id="fairlead.W002")


def check_queues(backend: Backend, queues: Iterable[Queue]) -> Iterator[checks.CheckMessage]:
    """Warn of what the app relies on and a queue's settings turn off."""
    for queue in {queue.name: queue for queue in queues}.values():
        if backend.config.tenant is not None and not queue.definition["fair_share"]["enabled"]:
            hint = "Give it fair_share: true in the agent's configuration."
            yield checks.Warning(f"Queue {queue.name} serves tenants in the order of arrival.", hint=hint, id="fairlead.W003")
        if not queue.definition.get("history"):
            hint = "Give it history: 24h in the agent's configuration."
            yield checks.Warning(f"Queue {queue.name} does not keep successful tasks, so get_result cannot find them.", hint=hint, id="fairlead.W004")
