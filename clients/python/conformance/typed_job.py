"""A typed job with pydantic. "work QUEUE" runs it, and "ask QUEUE…" publishes it to each queue and prints the results."""

import sys
from datetime import datetime, timezone

from fairlead_client import define_job, work
from pydantic import BaseModel, Field


class Doc(BaseModel):
    full_text: str = Field(alias="fullText")
    due: datetime


class Summary(BaseModel):
    word_count: int = Field(0, alias="wordCount")
    year: int


for queue in sys.argv[2:]:
    summarize = define_job(queue, "summarize", input=Doc, output=Summary)
    if sys.argv[1] == "work":
        work(queue, summarize.handle(lambda doc, _: Summary(wordCount=len(doc.full_text.split()), year=doc.due.year)))
    else:
        summary = summarize.result(summarize.publish(Doc(fullText="a ü c", due=datetime(2030, 6, 1, tzinfo=timezone.utc))).seq)
        print(summary.word_count, summary.year)
