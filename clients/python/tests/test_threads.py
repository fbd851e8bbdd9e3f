"""Which threads inherit the tenant of a running task."""

import asyncio
import os
import subprocess
import sys
import threading
import unittest
from concurrent.futures import Future, ThreadPoolExecutor
from contextvars import copy_context
from multiprocessing.pool import ThreadPool
from queue import SimpleQueue

from fairlead_client.adapter import tenants


def tenant():
    return tenants.choose(None, "notify", (), {}).key


def task_of(key):
    return tenants.running(tenants.Tenant(key))


class OwnPool:
    """A pool with one thread that no library knows."""

    def __init__(self, **options):
        self.calls = SimpleQueue()
        threading.Thread(target=self.serve, daemon=True, **options).start()

    def serve(self):
        for result in iter(self.calls.get, None):
            result.set_result(tenant())

    def tenant(self):
        self.calls.put(result := Future())
        return result.result()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.calls.put(None)


class Threads(unittest.TestCase):
    def test_a_pool_never_has_the_tenant_that_has_started_it(self):
        with ThreadPoolExecutor(1) as executor:
            with task_of("acme"), ThreadPool(1) as pool:
                seen = [executor.submit(tenant).result(), pool.apply(tenant)]
            with task_of("globex"):
                seen.append(executor.submit(tenant).result())
        self.assertEqual(seen, ["", "", ""])

    def test_another_thread_loses_the_tenant_when_the_task_ends(self):
        with task_of("acme"):
            pool = self.enterContext(OwnPool())
        self.assertEqual(pool.tenant(), "")

    def test_another_thread_loses_the_tenant_when_it_may_work_for_another(self):
        def other_task():
            with task_of("globex"):
                return pool.tenant()

        with task_of("acme"), OwnPool() as pool, ThreadPoolExecutor(1) as worker:
            self.assertEqual([worker.submit(other_task).result(), pool.tenant(), tenant()], ["", "", "acme"])

    def test_a_copied_context_keeps_its_tenant_after_the_task(self):
        with ThreadPoolExecutor(1) as pool:
            copies = []
            for key in "acme", "globex":
                with task_of(key):
                    self.assertEqual(pool.submit(copy_context().run, tenant).result(), key)
                    copies.append(copy_context())
            self.assertEqual([pool.submit(copy.run, tenant).result() for copy in copies], ["acme", "globex"])

    def test_asyncio_keeps_the_tenant_after_the_task(self):
        async def follow_up():
            return tenant(), await asyncio.to_thread(tenant)

        async def main():
            with task_of("acme"):
                first = asyncio.create_task(follow_up())
            with task_of("globex"):
                second = asyncio.create_task(follow_up())
            return [await first, await second]

        self.assertEqual(asyncio.run(main()), [("acme", "acme"), ("globex", "globex")])

    def test_a_task_in_a_thread_of_a_pool_has_its_own_tenant(self):
        def task():
            with task_of("globex"):
                return tenant()

        with task_of("acme"), ThreadPoolExecutor(1) as pool:
            self.assertEqual(pool.submit(task).result(), "globex")

    @unittest.skipIf(sys.version_info < (3, 14), "a thread has no context yet")
    def test_a_thread_that_is_given_a_context_has_the_tenant(self):
        with task_of("acme"):
            pool = self.enterContext(OwnPool(context=copy_context()))
            self.assertEqual(pool.tenant(), "acme")
        if not sys.flags.thread_inherit_context:  # otherwise it looks like any thread
            self.assertEqual(pool.tenant(), "acme")


@unittest.skipIf(sys.version_info < (3, 14), "no thread inherits a context yet")
class InheritedContexts(unittest.TestCase):
    def test_the_same_holds_if_threads_inherit_contexts(self):
        command = [sys.executable, "-X", "thread_inherit_context=1", "-m", "unittest", "test_threads.Threads"]
        ran = subprocess.run(command, capture_output=True, text=True, env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}, check=False)
        self.assertEqual(ran.returncode, 0, ran.stderr)
