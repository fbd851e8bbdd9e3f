"""A test case for the project in shop/. The Go test provides PostgreSQL, an agent and a relay."""

import json
import os
import subprocess
import sys
import time
import unittest
from contextlib import contextmanager

import django
from django.core.management import call_command
from django.db import connection, transaction

from fairlead_client import jobs
from fairlead_client.connection import configured, shared

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
django.setup()
call_command("migrate", verbosity=0)

PATIENCE = 120  # seconds
NO_AGENT = configured(None).replace("agent.sock", "absent.sock")


def sql(statement):
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None


def rows():
    return [json.loads(options) for (options,) in sql("select options::text from public.outbox order by due")]


def repeat_rows():
    sql("insert into outbox (queue, tenant, payload, options) select queue, tenant, payload, options from outbox")


@contextmanager
def undone():
    with transaction.atomic():
        yield
        transaction.set_rollback(True)


def manage(*arguments, socket=None, **settings):
    """Run a command in a new process, and return its exit code and what it has printed."""
    environment = {**os.environ, "SHOP_SETTINGS": json.dumps(settings), "FAIRLEAD_SOCKET": configured(socket)}
    done = subprocess.run([sys.executable, "-m", "django", *arguments], env=environment, capture_output=True, text=True, timeout=PATIENCE)
    return done.returncode, done.stdout + done.stderr


class Case(unittest.TestCase):
    """Each test has a tenant of its own."""

    maxDiff = None

    def setUp(self):
        self.account = self._testMethodName
        self.until(lambda: not rows(), "the rows of earlier tests are deleted")

    def spawn(self, *arguments):
        process = subprocess.Popen([sys.executable, "-m", *arguments])
        self.addCleanup(process.wait, PATIENCE)
        self.addCleanup(process.terminate)

    def until(self, condition, what):
        end = time.monotonic() + PATIENCE
        while not (found := condition()):
            self.assertLess(time.monotonic(), end, f"waited in vain until {what}")
            time.sleep(0.02)
        return found

    def stored(self, queue="unserved"):
        return sorted(jobs(queue, key=self.account, payload=True), key=lambda job: job.seq or float("inf"))

    def relayed(self, queue="unserved"):
        self.until(lambda: not rows(), "the table is empty")
        return self.stored(queue)

    def plan(self, queue):
        admin = configured(None).replace("agent.sock", "admin.sock")
        return json.loads(shared(admin).call("GET", f"/v1/queues/{queue}/keys/{self.account}/plan"))["plan"]
