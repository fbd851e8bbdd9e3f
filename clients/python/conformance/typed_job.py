"""A typed job with pydantic. "work QUEUE" runs it, and "ask QUEUE…" publishes it to each queue and prints the results.

Its score changes in JSON. If the text is "wait", the job first waits for the signal "draft", which must be a Doc.
"""

import sys
from datetime import datetime, timezone
from typing import Optional

from fairlead_client import Message, define_job, work
from pydantic import BaseModel, Field


class Doc(BaseModel):
    full_text: str = Field(alias="fullText")
    due: datetime


class Summary(BaseModel):
    word_count: int = Field(0, alias="wordCount")
    year: int
    score: Optional[float] = None


def handle(doc: Doc, message: Message) -> Summary:
    if doc.full_text == "wait":
        message.wait_for("draft", timeout="1h", type=Doc)
    return Summary(wordCount=len(doc.full_text.split()), year=doc.due.year, score=float("nan"))


for queue in sys.argv[2:]:
    summarize = define_job(queue, "summarize", input=Doc, output=Summary)
    if sys.argv[1] == "work":
        work(queue, summarize.handle(handle))
    else:
        summary = summarize.result(summarize.publish(Doc(fullText="a ü c", due=datetime(2030, 6, 1, tzinfo=timezone.utc))).seq)
        print(summary.word_count, summary.year)
