"""The client's errors as kombu's, which Celery retries and apps already catch."""

# mypy: disable-error-code="import", allow-subclassing-any

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from kombu.exceptions import OperationalError

from ..errors import FairleadError


class BrokerError(FairleadError, OperationalError):
    """The agent refused a call."""


class Unavailable(BrokerError):
    """The agent or NATS is away, so the same call may succeed later."""


@contextmanager
def translated() -> Iterator[None]:
    """Raise a FairleadError as one of the above, with the same code."""
    try:
        yield
    except BrokerError:
        raise
    except FairleadError as error:
        away = error.code in ("no_agent", "outcome_unknown") or error.status > 500
        message = error.message
        if error.code == "not_found":
            message = f"the agent is too old for Celery, so upgrade it ({message})"
        raise (Unavailable if away else BrokerError)(error.code, message, status=error.status, reason=error.reason) from None
