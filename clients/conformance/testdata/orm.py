"""Plain workers that use Django's ORM. The argument is the folder of PostgreSQL's socket."""

import sys
from contextlib import contextmanager

from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import close_old_connections, connection

from fairlead_client import Worker, run

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "USER": "app", "HOST": sys.argv[1]}})


@contextmanager
def database(message):
    """The middleware of docs/python.md."""
    close_old_connections()
    try:
        yield
    finally:
        close_old_connections()


def handle(message):
    with connection.cursor() as cursor:
        cursor.execute("select pg_backend_pid()")
        message.output = cursor.fetchone()[0]


async def handle_async(message):
    await sync_to_async(handle)(message)


run(
    Worker("middleware", handle, concurrency=1, middleware=[database]),
    Worker("thread", handle, concurrency=1),
    Worker("process", handle, concurrency=1, processes=True),
    Worker("task", handle_async, concurrency=1),
)
