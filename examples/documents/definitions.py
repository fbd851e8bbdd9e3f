"""The job that the web server publishes and the worker runs."""

from dataclasses import dataclass

from fairlead_client import define_job


@dataclass
class Document:
    text: str


@dataclass
class Analysis:
    title: str
    keywords: str = ""  # both stay empty without an approval
    summary: str = ""


analyze = define_job("documents", "analyze", input=Document, output=Analysis)
