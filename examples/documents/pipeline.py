"""The worker. Each call of the model is a step, so a job that resumes does not pay for it again."""

import logging

import model
from fairlead_client import Message, work

logging.basicConfig(level=logging.INFO, format="worker %(process)d: %(message)s")


@work("documents", concurrency=2)
def process(message: Message) -> None:
    text = message.json()["text"]

    def ask(task: str) -> str:
        message.cost += model.count_tokens(text)  # before the call, because a call that fails may be billed too
        return model.ask(task, text, document=message.id)

    message.cost = 0  # the budget is charged for the calls of this run, not for stored steps
    title = message.step("title", lambda: ask("title"))
    keywords = message.step("keywords", lambda: ask("keywords"))
    summary = message.step("summary", lambda: ask("summary"))
    message.output = {"title": title, "keywords": keywords, "summary": summary}
