"""All that the web server asks of Fairlead: to accept an upload, and to say how far a tenant's uploads are."""

from __future__ import annotations

from itertools import islice
from uuid import uuid4

import model
from definitions import Document, analyze
from fairlead_client import Job, job, jobs

STEPS = 3
MAX_TOKENS = 500  # of a document; the limits in fairlead.yaml rely on it
MAX_LISTED = 200


def upload(tenant: str, text: str) -> str:
    """Store a document as a job, and return its id."""
    tokens, document = model.count_tokens(text), uuid4().hex
    if not 0 < tokens <= MAX_TOKENS:
        raise ValueError(f"the document has {tokens} words: send 1 to {MAX_TOKENS}")
    analyze.publish(Document(text), key=tenant, id=document, cost=STEPS * tokens)
    return document


def status(tenant: str) -> list[dict[str, object]]:
    """Return a tenant's documents. Lists have neither places nor steps, so it looks up each unfinished job."""
    listed = sorted(islice(jobs(analyze.queue, key=tenant), MAX_LISTED), key=lambda found: found.seq)
    return [_view(found if found.ended else job(analyze.queue, found.seq)) for found in listed]


def _view(found: Job) -> dict[str, object]:
    return {
        "id": found.id,
        "state": found.state,
        "attempt": found.attempt,
        "place": found.place,
        "expected_at": found.expected_at.isoformat() if found.expected_at else None,
        "steps": [step.name for step in found.steps],
        "output": found.output,
    }
