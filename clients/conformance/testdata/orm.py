"""The Django worker of docs/python.md. Its argument is the folder of PostgreSQL's socket."""

import sys
from contextlib import contextmanager

from django.conf import settings
from django.db import close_old_connections, connection

from fairlead_client import work

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "app", "HOST": sys.argv[1]}})


@contextmanager
def database(message):
    close_old_connections()
    try:
        yield
    finally:
        close_old_connections()


@work("orm", concurrency=1, middleware=[database])
def handle(message):
    with connection.cursor() as cursor:
        cursor.execute("select 17")
        message.output = cursor.fetchone()[0]
