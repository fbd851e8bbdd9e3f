# mypy: disable-error-code="import"
"""Finds what keeps rows from becoming jobs. These are warnings, because a deployment may check before it migrates."""

from __future__ import annotations

import json
from collections.abc import Iterator

from django.core import checks
from django.db import Error

from ..connection import shared
from ..errors import FairleadError
from .table import Table

OVERDUE = 60  # seconds after which a waiting row shows that something is wrong


def check_outbox(table: Table, socket: str | None) -> Iterator[checks.CheckMessage]:
    yield from _check_table(table)
    try:
        relays = "outbox" in json.loads(shared(socket).call("GET", "/v1/status"))
    except FairleadError as error:
        yield checks.Warning(f"The relay of {table} was not checked: {error.message}", id="fairlead.W002")
        return
    if not relays:
        hint = "Add outbox to its configuration. If another agent or a Go program relays the rows, silence this check."
        yield checks.Warning(f"The agent does not relay {table}.", hint=hint, id="fairlead.W008")


def _check_table(table: Table) -> Iterator[checks.CheckMessage]:
    try:
        if not table.columns():
            hint = "Add 'fairlead_client.django_outbox' to INSTALLED_APPS, and run migrate."
            yield checks.Warning(f"The table {table} is missing.", hint=hint, id="fairlead.W006")
        elif obstacle := table.obstacle():
            yield checks.Warning(obstacle[0], hint=obstacle[1], id="fairlead.W006")
        elif (age := table.oldest_age()) >= OVERDUE:
            problem = f"A row of {table} has waited for {age:.0f} seconds, so no relay runs or the agent refuses the row."
            yield checks.Warning(problem, hint="Check the agent's setting outbox, and its log.", id="fairlead.W007")
    except Error as error:
        yield checks.Warning(f"The table {table} was not checked: {error}", hint="Check that the database is reachable.", id="fairlead.W006")
