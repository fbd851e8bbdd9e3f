# mypy: disable-error-code="import"
"""The table in one of Django's databases."""

from __future__ import annotations

from base64 import b64decode
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured, SynchronousOnlyOperation
from django.db import DEFAULT_DB_ALIAS, connections, transaction

from ..rows import OutboxRow
from . import transactions

SCHEMA_SETTING = "FAIRLEAD_OUTBOX_SCHEMA"
SEARCHED_ROWS = 1000  # no index has the ids of jobs, so a lookup reads only the newest rows

_COLUMNS = ("id uuid", "due timestamp with time zone", "queue text", "tenant text", "payload jsonb", "options jsonb")
_DEFINITION = """
  id      uuid primary key default gen_random_uuid(),
  due     timestamptz not null default clock_timestamp(),
  queue   text not null,
  tenant  text not null,
  payload jsonb not null,
  options jsonb not null default '{}'
"""


def database_alias(value: Any) -> str:
    """Return the database that an option names, or "" if the option is off."""
    if value is None or value is False:
        return ""
    alias = DEFAULT_DB_ALIAS if value is True else value
    if not isinstance(alias, str) or alias not in settings.DATABASES:
        raise ValueError(f"DATABASES has no {alias!r}: use True for the default database, or an alias")
    return alias


def table_for(option: Any) -> Table | None:
    """Return the table that the option ``outbox`` names, or None if it is off. Raise ValueError if it cannot be used. It does not connect."""
    if not (alias := database_alias(option)):
        return None
    if (vendor := connections[alias].vendor) != "postgresql":
        raise ValueError(f"the outbox needs PostgreSQL, but DATABASES[{alias!r}] is {vendor}: turn the option off in these settings")
    return Table(alias)


class Table:
    """It uses the calling thread's connection. Its name always has a schema, because an app may change the search path for each tenant."""

    def __init__(self, alias: str) -> None:
        self.alias = alias
        self._named_schema = getattr(settings, SCHEMA_SETTING, None)
        self._schema = "public" if self._named_schema is None else self._named_schema
        if not isinstance(self._schema, str) or not self._schema or any(character in self._schema for character in '"%'):
            raise ValueError(f"{SCHEMA_SETTING} is {self._schema!r}: use a schema's name, without \" and %")
        self._name = f'"{self._schema}".outbox'

    def __str__(self) -> str:
        return f"{self._schema}.outbox"

    def in_transaction(self) -> bool:
        """Report whether the app has begun a transaction in the table's database."""
        return transactions.is_open(self.alias)

    def insert(self, row: OutboxRow) -> bool:
        """Write a row and return True, unless the transaction is marked for rollback. A failure marks it, as one of a model's save does."""
        if connections[self.alias].needs_rollback and self.in_transaction():
            return False
        with transaction.mark_for_rollback_on_error(self.alias):
            self._execute(f"insert into {self._name} (queue, tenant, payload, options) values (%s, %s, %s, %s)", *row)
        return True

    def commit(self, row: OutboxRow) -> bool:
        """Write a row outside any transaction, and return True. Return False if it would not commit at once, as in a TestCase."""
        connection = connections[self.alias]
        try:
            return not connection.in_atomic_block and bool(connection.get_autocommit()) and self.insert(row)
        except SynchronousOnlyOperation:  # a coroutine sends a Celery task, and Django keeps its event loop from the database
            with ThreadPoolExecutor(1) as thread:
                return thread.submit(self._commit_and_close, row).result()

    def _commit_and_close(self, row: OutboxRow) -> bool:
        with closing(connections[self.alias]):
            return self.commit(row)

    def payload_of(self, queue: str, job_id: str) -> bytes | None:
        """Return the payload of the job with this id, if it is among the newest rows."""
        newest = f"select queue, options from {self._name} order by due desc limit {SEARCHED_ROWS}"
        found = self._execute(f"select options->>'data_base64' from ({newest}) as newest where queue = %s and options->>'id' = %s", queue, job_id)
        return b64decode(found[0]) if found and found[0] else None

    def create(self) -> None:
        """Create the table unless it exists. Raise ImproperlyConfigured if another table is in the way."""
        if obstacle := self.obstacle():
            raise ImproperlyConfigured(" ".join(obstacle))
        if not self.columns():
            self._execute(f"create table {self._name} ({_DEFINITION})")
            self._execute(f"create index on {self._name} (due)")

    def columns(self) -> list[str]:
        """Return the names and types of the columns, which are none if the table is missing."""
        of_table = "attrelid = to_regclass(%s) and attnum > 0 and not attisdropped"
        return self._execute(f"select attname || ' ' || format_type(atttypid, null) from pg_attribute where {of_table}", self._name)

    def obstacle(self) -> tuple[str, str] | None:
        """Return a problem and its cure if another table has this one's name."""
        if self._named_schema is None and (other := self._schema_of_relay()) not in (None, self._schema):
            return f"A relay would read {other}.outbox instead of {self}.", f"Rename it, or name the schema in {SCHEMA_SETTING}."
        columns = self.columns()
        if columns and (missing := [column for column in _COLUMNS if column not in columns]):
            problem = f"The table {self} is not Fairlead's, because it lacks the columns {', '.join(missing)}."
            return problem, f"Rename it, or choose another schema with {SCHEMA_SETTING}."
        return None

    def oldest_age(self) -> float:
        """Return how many seconds the oldest row has waited."""
        return float(self._execute(f"select extract(epoch from clock_timestamp() - min(due)) from {self._name}")[0] or 0)

    def _schema_of_relay(self) -> str | None:
        """Return where a relay finds the table, which it does by the search path that its session starts with."""
        with transaction.atomic(self.alias), connections[self.alias].cursor() as cursor:  # django-tenants sets the path for each cursor
            cursor.execute("set local search_path to default")
            cursor.execute("select nspname from pg_class c join pg_namespace n on n.oid = c.relnamespace where c.oid = to_regclass('outbox')")
            found = cursor.fetchone()
            transaction.set_rollback(True, self.alias)  # restores the search path
        return str(found[0]) if found else None

    def _execute(self, statement: str, *values: str) -> list[Any]:
        """Run a statement, and return its first column."""
        with connections[self.alias].cursor() as cursor:
            cursor.execute(statement, values)
            return [row[0] for row in cursor.fetchall()] if cursor.description else []
