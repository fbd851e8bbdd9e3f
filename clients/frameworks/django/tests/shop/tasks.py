"""Tasks that tell a test what they do through files in its folder."""

import asyncio
import json
import os
import time
from contextlib import suppress
from pathlib import Path

from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import connection
from django.dispatch import receiver
from django.tasks import task
from django.tasks.signals import task_finished, task_started

from fairlead_client import Reject, RetryAfter, Snooze
from fairlead_client.delivery import delivery_header
from fairlead_client.django import current_message


class Outer:
    class Refused(Exception):
        pass


def note(log, value):
    with open(Path(os.environ["SHOP_FOLDER"], log), "a") as file:
        file.write(json.dumps(value) + "\n")


def wait_at(gate):
    while not Path(os.environ["SHOP_FOLDER"], gate).exists():
        time.sleep(0.02)


@receiver([task_started, task_finished])
def note_signal(signal, sender, task_result, **_):
    errors = [error.exception_class_path for error in task_result.errors]
    backend = getattr(sender, "__name__", None)  # django-tasks-db sends an instance
    note("signals", [task_result.id, "started" if signal is task_started else "finished", task_result.status, backend, errors])
    if task_result.kwargs.get("break_receivers"):
        raise RuntimeError("a broken receiver")


@task
def echo(value=None, **_):
    note("ran", value)
    return value


@task
def gated(value, gate="open", **_):
    note("ran", value)
    wait_at(gate)
    return value


@task
def gated_parent():
    gated.call("started")
    note("ran", "enqueues")
    echo.enqueue("child")


@task
async def impatient_parent():
    """Give up on a child while the agent is away. The next enqueue runs in the same thread, and so comes after any repeat."""
    await sync_to_async(gated.call)("started")
    with suppress(TimeoutError):
        await asyncio.wait_for(echo.aenqueue("cancelled"), 0.2)
    note("ran", "enqueues")
    await echo.aenqueue("child")


@task
def saving():
    note("ran", "started")
    current_message().revoked.wait()
    note("ran", "saved")


@task
def fragile():
    if getattr(settings, "SICK", False):
        raise ConnectionError("no database")
    wait_at("open")


@task
def unwanted():
    raise Reject("no such order")


@task
def fenced():
    return current_message().fence


@task
def patient():
    if current_message().attempt == 1:
        raise RetryAfter(3600)


@task
async def names_delivery():
    """Report whether a publish would name this delivery, on the way that aenqueue takes."""
    return await sync_to_async(delivery_header)() == {"Fairlead-Delivery": current_message().token}


@task
def sized(size, padding=""):
    return "x" * size


@task
def fail(how):
    if how == "unserializable":
        return object()
    if how == "chained":
        try:
            int("seven")
        except ValueError as problem:
            raise Outer.Refused("x" * 10_000) from problem
    raise {"value": ValueError("no such order"), "exit": SystemExit(3), "interrupt": KeyboardInterrupt()}[how]


@task
async def aecho(value):
    await asyncio.sleep(0)
    if value == "fail":
        raise LookupError(value)
    return value


@task
async def hang():
    note("ran", "hang")
    try:
        await asyncio.sleep(3600)
    finally:
        note("ran", "stopped")


@task
def outlast():
    current_message().revoked.wait()


@task(takes_context=True)
def flaky(context, succeed_at):
    if not current_message().snoozes:
        raise Snooze(0.001)
    if context.attempt < succeed_at:
        raise RetryAfter(0, f"attempt {context.attempt}")
    return [context.attempt, context.task_result.id]


@task
def parent(**_):
    return [echo.enqueue("inherits").id, echo.enqueue("names", account="other").id]


@task
async def aparent(**_):
    return [(await echo.aenqueue("inherits")).id, (await echo.aenqueue("names", account="other")).id]


@task
def stepwise(swallow):
    message = current_message()
    first = message.step("first", lambda: note("ran", "first") or 1)
    try:
        message.sleep("nap", 0.3)
    except BaseException:
        if swallow:
            return "swallowed"
        raise
    return first + message.step("second", lambda: note("ran", "second") or 2)


@task
def reviewed():
    message = current_message()
    message.step("read", lambda: 7, cost=600, used=int)
    return message.wait_for("approval", timeout="3d")


@task
def family(**_):
    """Return the ids of children for the same tenant in both queues, and of one for another tenant."""
    return [echo.enqueue().id, echo.using(queue_name="shop.mail").enqueue().id, echo.enqueue(account="other").id]


@task
def crash():
    os._exit(9)


@task
def query():
    with connection.cursor() as cursor:
        cursor.execute("select pg_backend_pid()")
        return cursor.fetchone()[0]


@task
async def aquery():
    return await sync_to_async(query.call)()


def plain():
    note("ran", "plain")


renamed = task(plain)
