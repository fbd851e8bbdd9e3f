"""The web server. It keeps no state. The tenant is part of the URL; a real service takes it from the caller's credentials."""

from __future__ import annotations

import json
import re
import sys
from datetime import datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from uuid import uuid4

import documents
import model
from fairlead_client import FairleadError

MAX_BODY = 100_000  # bytes
MAX_TOKENS = 500  # of a document; the limits in fairlead.yaml rely on it
ROUTE = re.compile(r"/tenants/([\w-]+)/documents(?:/(\w+)/(approve|decline))?", re.ASCII)
PAGES = {"/": ("index.html", "text/html"), "/page.js": ("page.js", "text/javascript")}


class API(BaseHTTPRequestHandler):
    def route(self) -> tuple[int, object]:
        if self.path == "/bill":
            return 200, model.bill()
        if not (path := ROUTE.fullmatch(self.path)):
            return 404, {"error": "use /tenants/TENANT/documents"}
        tenant, document, decision = path.groups()
        if self.command == "GET":
            return (405, {"error": "use POST"}) if decision else (200, documents.status(tenant))
        if decision:
            return (200, {}) if documents.decide(tenant, document, decision == "approve") else (409, {"error": "already_decided"})
        document = uuid4().hex
        documents.upload(tenant, document, self.read_text())
        return 202, {"id": document}

    def read_text(self) -> str:
        size = int(self.headers.get("Content-Length", 0))
        if not 0 <= size <= MAX_BODY:
            raise ValueError(f"send at most {MAX_BODY} bytes")
        text = self.rfile.read(size).decode()
        if not 0 < (tokens := model.count_tokens(text)) <= MAX_TOKENS:
            raise ValueError(f"the document has {tokens} words: send 1 to {MAX_TOKENS}")
        return text

    def do_GET(self) -> None:
        if self.path in PAGES:
            name, content_type = PAGES[self.path]
            return self.reply(200, content_type, (Path(__file__).parent / "static" / name).read_bytes())
        try:
            status, answer = self.route()
        except ValueError as error:
            status, answer = 400, {"error": str(error)}
        except FairleadError as error:  # such as 429 queue_full
            status, answer = error.status or 503, {"error": error.code}
        self.reply(status, "application/json", json.dumps(answer, default=datetime.isoformat).encode() + b"\n")

    do_POST = do_GET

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
