"""The web API. It keeps no state: every answer comes from the agent.

The tenant is part of the URL. A real service takes it from the caller's credentials.
"""

from __future__ import annotations

import json
import re
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import islice
from pathlib import Path
from uuid import uuid4

import provider
from fairlead_client import FairleadError, Job, cancel, job, jobs, publish, wait

QUEUE = "summaries"
MAX_TEXT = 100_000  # bytes
MAX_LISTED = 200
ROUTE = re.compile(r"/tenants/(?P<tenant>[\w-]+)/jobs(?:/(?P<id>[\w-]+)(?P<wait>\?wait)?)?", re.ASCII)
PAGES = {"/": ("index.html", "text/html"), "/page.js": ("page.js", "text/javascript")}


def submit(tenant: str, text: str) -> dict[str, object]:
    if not text.strip():
        raise ValueError("send the text to summarize as the body")
    job_id = uuid4().hex
    estimate = provider.count_tokens(text) + provider.LONGEST_SUMMARY  # the worker corrects it
    publish(QUEUE, {"text": text}, key=tenant, id=job_id, cost=estimate)
    return {"id": job_id}


def view(found: Job) -> dict[str, object]:
    return {
        "id": found.id,
        "state": found.state,
        "attempt": found.attempt,
        "place": None if found.ahead is None else found.ahead + 1,
        "held_back": found.held_back["because"] if found.held_back else None,
        "progress": found.progress,
        "output": found.output,
    }


class API(BaseHTTPRequestHandler):
    def route(self) -> tuple[int, object]:
        path = ROUTE.fullmatch(self.path)
        if path is None:
            return 404, {"error": "use /tenants/TENANT/jobs"}
        tenant, job_id = path["tenant"], path["id"]
        if self.command == "POST" and not job_id:
            return 202, submit(tenant, self.text())
        if self.command == "DELETE" and job_id:
            return 200, {"cancelled": cancel(QUEUE, id=job_id, key=tenant)}
        if self.command != "GET":
            return 405, {"error": "POST to the list, DELETE a job, or GET either"}
        if path["wait"]:
            return 200, view(wait(QUEUE, id=job_id, key=tenant, timeout=30))
        if job_id:
            return 200, view(job(QUEUE, id=job_id, key=tenant))
        listed = islice(jobs(QUEUE, key=tenant), MAX_LISTED)
        return 200, [view(found) for found in sorted(listed, key=lambda found: found.seq)]

    def text(self) -> str:
        size = int(self.headers.get("Content-Length", 0))
        if not 0 <= size <= MAX_TEXT:
            raise ValueError(f"send at most {MAX_TEXT} bytes")
        return self.rfile.read(size).decode()

    def do_GET(self) -> None:
        if self.path in PAGES:
            name, content_type = PAGES[self.path]
            self.reply(200, content_type, (Path(__file__).parent / "static" / name).read_bytes())
            return
        try:
            status, answer = self.route()
        except ValueError as error:
            status, answer = 400, {"error": str(error)}
        except FairleadError as error:  # such as 404 unknown_job, or 429 queue_full
            status, answer = error.status or 503, {"error": error.code}
        self.reply(status, "application/json", json.dumps(answer).encode() + b"\n")

    do_POST = do_DELETE = do_GET

    def reply(self, status: int, content_type: str, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{content_type}; charset=utf-8")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
        """Log nothing: the page asks every second."""


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), API)
    print(f"Open http://127.0.0.1:{server.server_port}", flush=True)
    server.serve_forever()
