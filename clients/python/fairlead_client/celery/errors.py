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


def translate(error: FairleadError) -> BrokerError:
    """Return an error as one of the above, with the same code."""
    if isinstance(error, BrokerError):
        return error
    away = error.code in ("no_agent", "outcome_unknown") or error.status > 500
    return (Unavailable if away else BrokerError)(error.code, error.message, status=error.status, reason=error.reason)


@contextmanager
def translated() -> Iterator[None]:
    try:
        yield
    except FairleadError as error:
        raise translate(error) from None
