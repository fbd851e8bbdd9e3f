"""What type checkers have to accept of a program that uses the client: .ci/types asks one."""

from datetime import timedelta
from typing import TypedDict

from fairlead_client import AsyncMessage, Message, Published, Reject, RetryAfter, Worker, publish, run, work
from fairlead_client.testing import FakeAgent, message


@work("orders", concurrency=10)
def plain(message: Message) -> None:
    message.output = message.step("size", lambda: len(message.data))
    message.sleep("rest", "1h")
    if message.revoked.wait(1):
        raise RetryAfter(timedelta(minutes=1))
    raise Reject(message.data.decode())


@work("orders")
async def task(message: AsyncMessage) -> int:
    await message.revoked.wait()
    if not await message.should_give_way():
        await message.step("wait", message.revoked.wait)
    return message.seq + message.attempt


class Order(TypedDict):
    number: int


def program() -> None:
    publish("orders", Order(number=17))
    published: Published = publish("orders", {"order": 17}, key="acme", priority="high", delay=1.5)
    plain(message(b"17", key=published.key))
    with FakeAgent() as agent:
        agent.work(Worker("orders", print), plain)
    run(plain, task)
    run(Worker("orders", {"order.ship": plain, "": print}))
    work("orders", {"order.ship": task}, concurrency=50, prefetch=3)
