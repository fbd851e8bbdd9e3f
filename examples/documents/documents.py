"""All that the web server asks of Fairlead: to accept an upload, to pass on a decision, and to say how far a tenant's uploads are."""

from dataclasses import asdict
from itertools import islice

from definitions import Document, analyze
from fairlead_client import job, jobs

MAX_LISTED = 200
SHOWN = {"id", "state", "attempt", "place", "expected_at", "steps", "waiting_for", "output"}


def upload(tenant: str, document: str, text: str) -> None:
    analyze.publish(Document(text), key=tenant, id=document, cost=0)  # its steps pay


def decide(tenant: str, document: str, approved: bool) -> bool:
    """Approve or decline a document, and report whether this is the first decision, which counts."""
    return not analyze.signal("approval", approved, key=tenant, id=document).duplicate


def status(tenant: str) -> list[dict[str, object]]:
    """Return a tenant's documents. Lists have no places, steps or waits, so it looks up each unfinished job."""
    listed = sorted(islice(jobs(analyze.queue, key=tenant), MAX_LISTED), key=lambda found: found.seq)
    detailed = [asdict(found if found.ended else job(analyze.queue, found.seq)) for found in listed]
    return [{name: found[name] for name in SHOWN} for found in detailed]
