"""The worker. Each call of the model is a step, so a job that resumes does not pay for it again."""

import logging

import model
from definitions import Analysis, Document, analyze
from fairlead_client import Message, work

logging.basicConfig(level=logging.INFO, format="worker %(process)d: %(message)s")


@work("documents", concurrency=2)
@analyze.handle
def process(document: Document, message: Message) -> Analysis:
    def ask(task: str) -> str:
        message.cost += model.count_tokens(document.text)  # before the call, because a call that fails may be billed too
        return model.ask(task, document.text, document=message.id)

    message.cost = 0  # the budget is charged for the calls of this run, not for stored steps
    title = message.step("title", lambda: ask("title"), type=str)
    keywords = message.step("keywords", lambda: ask("keywords"), type=str)
    summary = message.step("summary", lambda: ask("summary"), type=str)
    return Analysis(title, keywords, summary)
