# mypy: disable-error-code="import"
"""What the Django app does for a project that has Celery."""

from __future__ import annotations

from functools import wraps
from typing import TYPE_CHECKING, Any

from celery import current_app
from celery.exceptions import ImproperlyConfigured
from django.core import checks
from django.db import DEFAULT_DB_ALIAS

from . import transactions
from .checks import check_outbox

if TYPE_CHECKING:
    from ..celery.options import Options


def install() -> None:
    checks.register(_check_option, "fairlead")
    checks.register(_check_deployment, "fairlead", deploy=True)  # other commands, such as collectstatic, must not need the database
    try:
        from celery.contrib.django.task import DjangoTask
    except ImportError:  # before Celery 5.4
        return
    _send_before_commit(DjangoTask, "delay")
    _send_before_commit(DjangoTask, "apply_async")


def _options_with_outbox(app: Any) -> Options | None:
    """Return the transport's options if an app uses the outbox. It does not connect."""
    if app.conf.broker_transport_options.get("outbox") in (None, False):
        return None
    from ..celery import Transport

    transport = app.connection_for_write().transport
    return transport.options if isinstance(transport, Transport) else None


def _send_before_commit(task_class: Any, send: str) -> None:
    """Make a method such as ``delay_on_commit`` write a row where it can. After the commit, a crash could still lose the task."""
    deferred = getattr(task_class, f"{send}_on_commit")

    @wraps(deferred)
    def on_commit(self: Any, /, *args: Any, **kwargs: Any) -> None:
        options = None if self.app.conf.task_always_eager else _options_with_outbox(self.app)
        outbox = options.open_outbox() if options else None
        # Celery waits for the default database. A row of another one could commit first, and outlive that rollback.
        if outbox and (outbox.alias == DEFAULT_DB_ALIAS or not transactions.is_open(DEFAULT_DB_ALIAS)):
            getattr(self, send)(*args, **kwargs)
        else:
            deferred(self, *args, **kwargs)

    setattr(task_class, f"{send}_on_commit", on_commit)


def _check_option(**_: Any) -> list[checks.CheckMessage]:
    try:
        _options_with_outbox(current_app)
    except ImproperlyConfigured as problem:
        return [checks.Error(str(problem), id="fairlead.E001")]
    return []


def _check_deployment(**_: Any) -> list[checks.CheckMessage]:
    options = None if _check_option() else _options_with_outbox(current_app)
    return list(check_outbox(options.outbox, options.socket)) if options and options.outbox else []
