"""The calls for asyncio programs.

Short calls run in the loop's executor, which bounds and reuses connections. A wait is long, so it holds no thread.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Coroutine
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, Callable, TypeVar

from .batch import publish_batch
from .connection import PATIENCE, refusal, shared, socket_path
from .errors import Duration, FairleadError
from .events import emit
from .lookup import Job, Waiting, cancel, job, purge
from .outages import only_while, running
from .plans import set_plan
from .publishing import publish
from .scheduling import schedule, unschedule
from .signalling import signal
from .topics import broadcast
from .values import AnyTenant, Name
from .waits import waits_of

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")

T = TypeVar("T")


async def in_thread(call: Callable[[], T], offload: Callable[[Callable[[], T]], Awaitable[T]] | None = None) -> T:
    """Await a blocking call, in the loop's executor unless ``offload`` runs it elsewhere.

    A thread cannot be cancelled, but a handler's cancelled call is not repeated. It would otherwise take effect once the agent is back.
    Any other call goes on: a web server cancels a view when its visitor leaves, and nothing would publish that view's job again.
    """
    awaited = True

    def run() -> T:
        if running.get() is None:
            return call()
        with only_while(lambda: awaited):
            return call()

    try:
        return await (offload(run) if offload else asyncio.to_thread(run))
    finally:
        awaited = False


def _awaitable(function: Callable[P, T]) -> Callable[P, Coroutine[Any, Any, T]]:
    @wraps(function)
    async def call(*args: P.args, **kwargs: P.kwargs) -> T:
        return await in_thread(partial(function, *args, **kwargs))

    return call


publish_async = _awaitable(publish)
publish_batch_async = _awaitable(publish_batch)
job_async = _awaitable(job)
cancel_async = _awaitable(cancel)
purge_async = _awaitable(purge)
broadcast_async = _awaitable(broadcast)
emit_async = _awaitable(emit)
schedule_async = _awaitable(schedule)
unschedule_async = _awaitable(unschedule)
set_plan_async = _awaitable(set_plan)
signal_async = _awaitable(signal)


async def wait_async(
    queue: str,
    seq: int | None = None,
    *,
    id: Name | None = None,
    key: Name | AnyTenant | None = None,
    timeout: Duration | None = None,
    socket: str | None = None,
) -> Job:
    """Like :func:`wait`. Cancelling it ends the wait, not the job."""
    pool, waiting = shared(socket), Waiting(queue, seq, id, key, timeout, socket)
    while True:
        try:
            with waits_of(pool).ask(queue, waiting.query()) as answer:
                if not waiting.answered(await asyncio.wrap_future(answer) if answer else None):
                    path = waiting.path()
                    waiting.read(await (_get(socket_path(socket), path) if waiting.job else asyncio.to_thread(pool.call_once, "GET", path)))
        except FairleadError as error:
            waiting.failed(error)
        if found := waiting.result():
            return found
        await asyncio.sleep(waiting.pause())


async def _get(socket: str, path: str) -> bytes:
    """Ask in HTTP/1.0, whose answer is never chunked and ends with the connection."""
    try:
        reader, writer = await asyncio.open_unix_connection(socket)
        try:
            writer.write(f"GET {path} HTTP/1.0\r\nHost: agent\r\n\r\n".encode())
            head, body = (await asyncio.wait_for(reader.read(), PATIENCE)).split(b"\r\n\r\n", 1)
        finally:
            writer.close()
        status = int(head.split()[1])
        if b"\r\ncontent-length: %d\r\n" % len(body) not in head.lower() + b"\r\n":
            raise ConnectionError("the connection ended")
    except (OSError, ValueError, IndexError, asyncio.TimeoutError) as problem:
        raise FairleadError("outcome_unknown", f"the agent on {socket} did not respond: {problem!r}") from problem
    if status >= 400:
        raise refusal(status, body)
    return body
