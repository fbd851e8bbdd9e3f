"""What mypy must accept and refuse of typed jobs. In .ci/types, an ignore comment that hides no error is an error itself."""

from dataclasses import dataclass

from fairlead_client import AsyncMessage, Message, Retry, Worker, define_job, signal, publish, work


@dataclass
class Doc:
    text: str


@dataclass
class Summary:
    words: int


summarize = define_job("docs", "summarize", input=Doc, output=Summary)
backwards = define_job("docs", "backwards", input=Summary, output=Summary)
title = define_job("docs", "title", input=Doc, output=str, retry=Retry(max_attempts=3, backoff=[1, "1m"]))
log = define_job("docs", "log", input=list[Doc])


def plain(doc: Doc, message: Message) -> Summary:
    print(message.step("read", lambda: doc, type=Doc).words)  # type: ignore[attr-defined]
    return message.step("count", lambda: Summary(len(doc.text)), type=Summary)


async def task(doc: Doc, message: AsyncMessage) -> Summary:
    print((await message.step("read", lambda: doc, type=Doc)).words)  # type: ignore[attr-defined]
    return await message.step("ask", lambda: summarize.result_async(1), type=Summary)


async def accepted() -> int:
    work("docs", [summarize.handle(plain), log.handle(lambda docs, message: print(docs[0].text))])
    work("docs", summarize.handle(task))
    Worker("docs", {summarize.kind: summarize.handle(plain), "": print})
    publish("docs", Doc("a"))
    await log.publish_async([Doc("a")], delay="1h")
    summarize.publish_batch([(Doc("a"), {"key": "acme", "cost": 3}), (Doc("b"), {})])
    await summarize.schedule_async("daily", Doc("a"), every="1d")
    return summarize.result(summarize.publish(Doc("a"), key="acme").seq).words


async def refused() -> None:
    summarize.publish(Summary(1))  # type: ignore[arg-type]
    await summarize.publish_async({"text": "a"})  # type: ignore[arg-type]
    summarize.publish_batch([(Summary(1), {})])  # type: ignore[list-item]
    summarize.schedule("daily", Summary(1), every="1d")  # type: ignore[arg-type]
    backwards.handle(plain)  # type: ignore[arg-type]
    backwards.handle(task)  # type: ignore[arg-type]
    title.handle(plain)  # type: ignore[arg-type]
    title.handle(task)  # type: ignore[arg-type]
    print(summarize.result(1).text)  # type: ignore[attr-defined]
    print((await summarize.result_async(1)).text)  # type: ignore[attr-defined]


def approve(message: Message) -> bool:
    size: int = message.step("read", lambda: "text", cost=600, used=lambda text: len(text), type=str).count("t")
    message.wait_for("approval", timeout="3d", type=str).upper()  # type: ignore[union-attr] # it is None after a timeout
    return signal("docs", "approval", size, id="d17").duplicate
