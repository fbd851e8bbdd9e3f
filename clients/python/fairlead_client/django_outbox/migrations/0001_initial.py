# mypy: disable-error-code="import", allow-subclassing-any
"""Creates the table in each PostgreSQL database that the routers allow. Its reverse keeps the table, which may hold jobs."""

from typing import Any

from django.db import migrations

from fairlead_client.django_outbox.table import Table


def create_table(apps: Any, schema_editor: Any) -> None:
    if schema_editor.connection.vendor == "postgresql":
        Table(schema_editor.connection.alias).create()


class Migration(migrations.Migration):
    initial = True
    operations = [migrations.RunPython(create_table, migrations.RunPython.noop)]
