# mypy: disable-error-code="import", allow-untyped-decorators
"""An ordinary Django task, and the one function that Fairlead adds."""

import time
from collections.abc import Mapping, Sequence
from typing import Any

from django.tasks import task


@task
def render(*, account: str, number: int) -> str:
    print(f"{account}: report {number}", flush=True)
    time.sleep(0.1)
    return f"{account}-{number}.pdf"


def tenant_of(name: str, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
    return kwargs.get("account")
