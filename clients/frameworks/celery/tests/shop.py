"""The app under test. A worker takes its settings from SHOP_SETTINGS, and tasks write what they do into SHOP_FOLDER."""

import json
import os
import signal
import sys
import time
from pathlib import Path

import extensions
from celery import Celery, Task, shared_task, signals
from celery.exceptions import Ignore, Reject
from celery.worker import strategy
from celery.worker.control import control_command
from celery.worker.request import Request
from kombu import Queue
from kombu.common import Broadcast


def tenant_of(name, args, kwargs):
    return kwargs.get("account")


def make(settings):
    if settings["broker_url"].startswith("fairlead:") and "broker_transport" not in settings:
        import fairlead_client.celery  # noqa: F401

    app = Celery("shop", set_as_current=False)
    app.conf.update({"fairlead_tenant": "shop.tenant_of", **settings})
    if settings.get("everyone"):
        app.conf.task_queues = [Queue("celery"), Broadcast("everyone")]
    if arguments := settings.get("consumer_arguments"):
        app.conf.task_queues = [Queue(name, consumer_arguments=arguments) for name in ("celery", "other")]
    if name := settings.get("new_task"):
        app.task(name=name, shared=False)(deployed)
    if settings.get("note_deliveries"):
        note_deliveries()
    if extension := settings.get("extension"):
        getattr(extensions, extension)(app)
    return app


def deployed():
    return "deployed"


def note(label, event, **more):
    with Path(os.environ["SHOP_FOLDER"], "notes").open("a") as notes:
        notes.write(json.dumps({"label": label, "event": event, "at": time.time(), "pid": os.getpid(), **more}) + "\n")


def wait_for(gate):
    while gate and not Path(os.environ["SHOP_FOLDER"], gate).exists():
        time.sleep(0.02)


def run(task, label, seconds=0, gate=None, then=None, retries=0, child=None, account=None, padding=None):
    tenant, plan = task.request.get("tenant"), task.request.get("tenant_plan")
    note(label, "start", redelivered=bool(task.request.delivery_info.get("redelivered")), tenant=tenant, plan=plan)
    time.sleep(seconds)
    wait_for(gate)
    if task.request.retries < retries:
        raise task.retry(countdown=0.05, max_retries=retries)
    if then == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if then == "exit":
        sys.exit(3)
    if then == "break backend":
        task.backend.store_result = None  # of this thread
    if then:
        raise {"requeue": Reject("later", requeue=True), "reject": Reject("never"), "ignore": Ignore()}.get(then, ValueError(then))
    note(label, "end")
    return early.apply_async(**child).id if child else label


early = shared_task(name="early", bind=True)(run)
late = shared_task(name="late", bind=True, acks_late=True, reject_on_worker_lost=True)(run)


class Survivor(Task):
    def on_success(self, *_):
        """Crash when the result is already stored."""
        os.kill(os.getpid(), signal.SIGKILL)


survivor = shared_task(name="survivor", bind=True, base=Survivor)(run)
late_survivor = shared_task(name="late_survivor", bind=True, base=Survivor, acks_late=True, reject_on_worker_lost=True)(run)
revived = shared_task(name="revived", bind=True, retry_on_worker_lost=True, max_retries=1, default_retry_delay=0)(run)


@shared_task(name="errback")
def errback(request, problem, traceback):
    """With these arguments, an errback runs in the process that reports the failure."""
    note(request.args[0], "errback")


@shared_task(name="add")
def add(x, y, account=None):
    return x + y


@shared_task(name="bare_retry", bind=True)
def bare_retry(task):
    """Retry once, with other headers."""
    if not task.request.retries:
        raise task.retry(countdown=0, headers={"other": "header"})


@shared_task(name="fragile", bind=True, throws=(KeyError,))
def fragile(task, label, gate=None, needs=None, countdown=None):
    """Fail in a worker with the setting "sick", and while the file that it needs is missing."""
    note(label, "start")
    if task.app.conf.get("sick") or needs and not Path(os.environ["SHOP_FOLDER"], needs).exists():
        try:
            raise ConnectionError("no database")
        except ConnectionError:
            if countdown:
                task.retry(countdown=countdown)
            raise
    wait_for(gate)
    if label == "expected":
        raise KeyError(label)
    return label


@shared_task(name="stubborn", autoretry_for=(ConnectionError,), default_retry_delay=3600, throws=[KeyError])
def stubborn(label, needs):
    return fragile.run(label, needs=needs)


@shared_task(name="publisher", bind=True)
def publisher(task):
    """Publish a job without Celery."""
    from fairlead_client import publish

    publish("spare", "", kind="plain", delay=3600, socket=task.app.conf.broker_url.removeprefix("fairlead://"))


def note_deliveries():
    """Note the kind of each publish, with the delivery that it names."""
    from fairlead_client.connection import Connection

    call = Connection.call

    def noting(self, method, path, *args, **kwargs):
        if path.endswith("/messages"):
            note(args[1]["Fairlead-Kind"], "publish", delivery=args[1].get("Fairlead-Delivery"))
        return call(self, method, path, *args, **kwargs)

    Connection.call = noting
    signals.task_received.connect(lambda request, **_: note(request.name, "received", delivery=request.message.delivery_tag), weak=False)


@shared_task(name="fenced", bind=True)
def fenced(task, label, inner=False):
    """Note the fence, also as a task that runs eagerly inside this one sees it. The first run retries."""
    from fairlead_client.celery import current_fence

    if inner:
        return current_fence()
    note(label, "start", fences=[fenced.apply([label, True]).get(disable_sync_subtasks=False), current_fence()])
    if not task.request.retries:
        raise task.retry(countdown=0)


@signals.after_task_publish.connect
def pause_after_sending(headers=None, **_):
    """Let a task end before its sender goes on, if it asks for that."""
    if seconds := (headers or {}).get("pause_after_sending"):
        time.sleep(seconds)


def read_number(task, name):
    """Return the number in a file, or do what the file says."""
    note(name, "start")
    content = Path(os.environ["SHOP_FOLDER"], name).read_text()
    if content == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if content == "requeue" and not task.request.delivery_info.get("redelivered"):
        task.backend.mark_as_done(task.request.id, "stored by the first attempt")
        raise Reject("later", requeue=True)
    return int(content) if content.isdigit() else content


read = shared_task(name="read", bind=True)(read_number)
late_read = shared_task(name="late_read", bind=True, acks_late=True)(read_number)


@shared_task(name="total")
def total(numbers):
    return sum(numbers)


@shared_task(name="inline")
def inline(child, account=None):
    """Send a child from a task that runs eagerly inside this one."""
    return early.apply(["inline"], {"child": child}).result


@control_command()
def lose_connection(state):
    def lose():
        raise state.consumer.connection_errors[0]()

    state.consumer.call_soon(lose)


@control_command()
def block(state):
    """Keep the loop busy until a job that waits for it is revoked."""
    jobs = state.consumer.task_consumer.channel._feed.jobs
    note("block", "start")
    while not any(job.message.revoked_reason for job in list(jobs.values())):
        time.sleep(0.02)


class OwnRequest(Request):
    def on_failure(self, *args, **kwargs):
        note(self.args[0], "own request")
        super().on_failure(*args, **kwargs)


class OwnTask(Task):
    Request = OwnRequest


own = shared_task(name="own", bind=True, base=OwnTask)(run)

def delegate(task, app, consumer, **kwargs):
    """A strategy that leaves a message to Celery's. It first acks one whose label says so."""
    handle = strategy.default(task, app, consumer, **kwargs)

    def received(message, body, ack, *args, **kwargs):
        if message.payload[0] == ["acked"]:
            message.ack()
        handle(message, body, (lambda *_: None) if message.acknowledged else ack, *args, **kwargs)

    return received


def swallow(task, app, consumer, **kwargs):
    """A strategy that announces each message, never uses the pool, and answers as the message's label says."""

    def received(message, body, ack, reject, callbacks, **_):
        request = Request(message, on_ack=ack, on_reject=reject, app=app, task=task, body=message.payload, decoded=True)
        signals.task_received.send(sender=consumer, request=request)
        [label] = request.args
        note(label, "start")
        {"request": request.acknowledge, "message": message.ack, "reject": request.reject}[label]()

    return received


delegated = shared_task(name="delegated", bind=True, Strategy="shop:delegate")(run)
swallowed = shared_task(name="swallowed", bind=True, Strategy="shop:swallow")(run)

if "SHOP_SETTINGS" in os.environ:
    app = make(json.loads(os.environ["SHOP_SETTINGS"]))
    app.set_current()
