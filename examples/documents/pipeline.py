"""The worker. Each call of the model is a step, which pays when it runs, and is skipped when the job resumes."""

import logging

import model
from definitions import Analysis, Document, analyze
from fairlead_client import Message, work

logging.basicConfig(level=logging.INFO, format="worker %(process)d: %(message)s")


@work("documents", concurrency=2)
@analyze.handle
def process(document: Document, message: Message) -> Analysis:
    def ask(task: str) -> str:
        cost = model.estimate(document.text)
        return message.step(task, lambda: model.ask(task, document.text, message.id), cost=cost, used=lambda r: r.tokens, type=model.Reply).text

    title = ask("title")
    approved = message.wait_for("approval", timeout="3d", type=bool)
    return Analysis(title, ask("keywords"), ask("summary")) if approved else Analysis(title)
