"""Packages that are used beside Django's Tasks, as they are on PyPI."""

import json
import os
import sys
import unittest

from harness import Case, backend
from shop import tasks

from fairlead_client import ANY_TENANT, job


@unittest.skipUnless(os.environ.get("LONG_TESTS"), "set LONG_TESTS=1")
class TestExtensions(Case):
    def test_sentry_gets_a_failure_once_and_children_keep_their_tenant(self):
        self.agent()
        self.worker(SENTRY=True)
        self.finished(tasks.fail.enqueue("value"))
        children = self.finished(tasks.parent.enqueue(account="acme")).return_value
        self.assertEqual([job("default", id=child, key=ANY_TENANT).key for child in children], ["acme", "other"])
        self.assertEqual(self.notes("sentry"), [["no such order"]])

    def test_crontask_enqueues_on_a_schedule(self):
        self.agent()
        settings = {"INSTALLED_APPS": ["fairlead_client.django", "crontask", "timetable"]}
        self.worker(**settings)
        command = [sys.executable, "-m", "django", "crontask", "--no-heartbeat"]
        self.spawn(command, "worker.log", env={**os.environ, "SHOP_SETTINGS": json.dumps(settings)})
        self.until(lambda: self.notes().count("tick") >= 2, "the task has run twice")

    def test_a_task_of_the_database_backend_sends_its_children_to_fairlead(self):
        self.agent()
        settings = {
            "INSTALLED_APPS": ["fairlead_client.django", "django_tasks_db"],
            "DATABASES": {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{self.folder}/tasks.db"}},
            "TASKS": {**backend(tenant="shop.tenant_of"), "old": {"BACKEND": "django_tasks_db.DatabaseBackend"}},
        }
        enqueue = "from shop.tasks import parent; parent.using(backend='old').enqueue()"
        for command in (["migrate"], ["shell", "-c", enqueue], ["db_worker", "--backend", "old", "--batch", "--no-startup-delay"]):
            code, said = self.manage(*command, **settings)
            self.assertEqual(code, 0, said)
        self.worker(**settings)
        self.until(lambda: sorted(self.notes()) == ["inherits", "names"], "both children have run")
