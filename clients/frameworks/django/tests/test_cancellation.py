"""An aenqueue that is cancelled while the agent is away, and the context that asgiref copies between a coroutine and its thread."""

import asyncio
import os
import threading
from contextlib import nullcontext
from contextvars import ContextVar
from unittest import mock

from asgiref.sync import sync_to_async
from harness import PATIENCE, Case, backend
from django.tasks.signals import task_enqueued
from django.test import override_settings
from shop import tasks

from fairlead_client import FairleadError, jobs
from fairlead_client.adapter import queues
from fairlead_client.connection import shared
from fairlead_client.delivery import delivery_header
from fairlead_client.outages import Running, on_behalf_of

user = ContextVar("user", default="nobody")


class TestCancellation(Case):
    def setUp(self):
        super().setUp()
        self.agent()
        self.enterContext(override_settings(TASKS=backend(enqueue_timeout=PATIENCE)))
        self.began, self.cancelled = threading.Event(), threading.Event()

    def as_a_task(self):
        return on_behalf_of(Running("token", os.environ["FAIRLEAD_SOCKET"]))

    def failing_once(self, function):
        """Return a function whose first call lasts until its caller is cancelled, and then finds no agent."""

        def call(*args, **kwargs):
            if self.began.is_set():
                return function(*args, **kwargs)
            self.began.set()
            self.cancelled.wait(PATIENCE)
            raise FairleadError("no_agent", "it is restarting")

        return call

    async def cancel(self, call):
        """Cancel a call once it has begun, in the current asyncio task, as asyncio.timeout does."""

        async def expire(timeout):
            await asyncio.to_thread(self.began.wait, PATIENCE)
            timeout.reschedule(0)

        with self.assertRaises(TimeoutError):
            async with asyncio.timeout(None) as timeout:
                expiring = asyncio.create_task(expire(timeout))
                await call
        await expiring
        self.cancelled.set()

    def stored_after_a_cancelled_enqueue(self):
        async def caller():
            await self.cancel(tasks.echo.aenqueue("cancelled"))
            await sync_to_async(lambda: None)()  # it runs in the same thread, and so after any repeat

        with mock.patch.object(queues, "publish", self.failing_once(queues.publish)):
            asyncio.run(caller())
        return [found.kind for found in jobs("default")]

    def test_the_enqueue_of_a_cancelled_view_goes_on(self):
        self.assertEqual(self.stored_after_a_cancelled_enqueue(), ["shop.tasks.echo"])

    def test_a_cancelled_enqueue_of_a_task_is_not_repeated(self):
        with self.as_a_task():
            self.assertEqual(self.stored_after_a_cancelled_enqueue(), [])

    def test_a_blocking_enqueue_of_a_task_waits_after_a_cancelled_one(self):
        pool = shared(None)
        call_once, refusals = pool.call_once, [FairleadError("no_agent", "it is still restarting")] * 2

        def refusing(*args):
            if refusals:
                raise refusals.pop()
            return call_once(*args)

        async def task():
            await self.cancel(tasks.echo.aenqueue("cancelled"))
            return await sync_to_async(tasks.echo.enqueue)("child")

        with self.as_a_task(), override_settings(TASKS=backend(enqueue_timeout=0)), mock.patch.object(pool, "call_once", self.failing_once(refusing)):
            child = asyncio.run(task())
        self.assertEqual(([found.id for found in jobs("default")], refusals), ([child.id], []))

    def test_a_task_stays_a_task_if_it_is_cancelled_while_it_refreshes_a_queue(self):
        urgent = tasks.echo.using(priority=50)
        urgent.enqueue()

        async def task(enqueue):
            await self.cancel(enqueue())
            return await sync_to_async(delivery_header)()

        for enqueue in (urgent.aenqueue, sync_to_async(urgent.enqueue)):
            self.began.clear()
            self.cancelled.clear()
            refresh = mock.patch.object(queues.Queues, "check", self.failing_once(queues.Queues.check))
            with self.subTest(enqueue), self.as_a_task(), refresh, mock.patch.object(queues, "REFRESH", 0):
                self.assertEqual(asyncio.run(task(enqueue)), {"Fairlead-Delivery": "token"})

    def test_a_receiver_and_its_caller_see_each_others_context(self):
        def receiver(**_):
            user.set(f"{user.get()} and the receiver")

        async def caller():
            user.set("the caller")
            await tasks.echo.aenqueue()
            return user.get()

        task_enqueued.connect(receiver)
        self.addCleanup(task_enqueued.disconnect, receiver)
        for place in (nullcontext, self.as_a_task):
            with self.subTest(place.__name__), place():
                self.assertEqual(asyncio.run(caller()), "the caller and the receiver")
