"""Celery on Fairlead. Its function ``register`` adds the broker URL ``fairlead://``.

>>> import fairlead_client.celery
>>> fairlead_client.celery.register()
>>> app = Celery("shop", broker="fairlead://")
>>> app.conf.fairlead_tenant = lambda name, args, kwargs: kwargs.get("account")

A task goes out through ``transport`` and ``outgoing``. It comes back through a ``feed``, which holds its job, and the worker's ``step``,
whose ``attempt`` settles that job when the task ends. Events and remote control use ``listeners``, and ``parts`` if they are large.
"""

# mypy: disable-error-code="import", allow-subclassing-any

from typing import Any

from celery import current_app, signals
from celery.app.backends import BACKEND_ALIASES
from celery.worker.consumer import Gossip, Mingle
from kombu.transport import TRANSPORT_ALIASES

from .running import connect_signals, current_fence
from .step import Step
from .transport import Transport

__all__ = ["Transport", "current_fence", "register"]


def _add_step(sender: Any, **_: Any) -> None:
    sender.app.steps["consumer"].add(Step)


def register() -> None:
    """Add the broker URL ``fairlead://`` to Celery. Importing this package does that too, unless the import is lazy."""
    TRANSPORT_ALIASES["fairlead"] = f"{__name__}:Transport"
    BACKEND_ALIASES["fairlead"] = f"{__name__}.options:refuse_as_backend"
    for step in (Gossip, Mingle):  # by which a new worker learns what is revoked
        step.compatible_transports.add(Transport.driver_type)
    signals.worker_init.connect(_add_step)
    current_app.steps["consumer"].add(Step)  # a green worker imports a transport that its URL names only after that signal
    connect_signals()


register()
