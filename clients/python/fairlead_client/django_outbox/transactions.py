# mypy: disable-error-code="import"
"""The calling thread's transactions. Nothing here connects to a database."""

from __future__ import annotations

from django.db import connections


def is_open(alias: str) -> bool:
    """Report whether the app has begun a transaction. Those around a TestCase do not count, because they never commit."""
    connection = connections[alias]
    if connection.in_atomic_block:
        blocks = _blocks_of_test_case(alias)
        return not blocks or not all(blocks)
    # After set_autocommit(False). With the setting AUTOCOMMIT off, nothing shows that the app will ever commit.
    return bool(connection.connection is not None and not connection.autocommit and connection.settings_dict["AUTOCOMMIT"])


def runs_commit_hooks(alias: str) -> bool:
    """Report whether an ``atomic`` block is open whose commit runs ``on_commit``. None does in a TestCase, or without autocommit."""
    connection = connections[alias]
    return bool(connection.in_atomic_block and connection.commit_on_exit) and not any(_blocks_of_test_case(alias))


def _blocks_of_test_case(alias: str) -> list[bool]:
    """Return for each open ``atomic`` block whether a TestCase has opened it. Older versions of Django do not list the blocks."""
    return [getattr(block, "_from_testcase", False) for block in getattr(connections[alias], "atomic_blocks", ())]
