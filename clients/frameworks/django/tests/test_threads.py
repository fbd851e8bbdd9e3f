"""A shared thread pool, where threads inherit their context as in a Python without the GIL."""

import json
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from harness import QUEUE, Case, backend
from django.tasks import task
from django.test import override_settings
from shop import tasks

from fairlead_client import jobs
from fairlead_client.django import current_message

pool = ThreadPoolExecutor(1)


def in_pool(account):
    tasks.echo.using(queue_name="shop.mail").enqueue(account=account)
    return current_message() and current_message().key


@task
def export(account):
    return pool.submit(in_pool, account).result()


class TestThreads(Case):
    @unittest.skipUnless(sys.version_info >= (3, 14), "older threads inherit nothing")
    def test_a_pools_thread_keeps_no_message_and_no_plan(self):
        self.agent(default=QUEUE + ", plans: {premium: {in_flight: 2}}")
        with mock.patch.dict("os.environ", PYTHON_THREAD_INHERIT_CONTEXT="1"):
            self.worker("--queue", "default", TASKS=backend(tenant="shop.tenant_of"))
        keys = []
        for plan in ("premium", None):  # the first task starts the pool's thread
            with override_settings(TASKS=backend(tenant="shop.tenant_of", plan=lambda *_, plan=plan: plan)):
                keys.append(self.finished(export.enqueue(account="acme")).return_value)
        plans = [json.loads(found.data).get("plan") for found in jobs("shop-mail", payload=True)]
        self.assertEqual((keys, plans), ([None, None], [None, None]))
