"""The web server. It keeps no state. The tenant is part of the URL; a real service takes it from the caller's credentials."""

from __future__ import annotations

import json
import re
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import documents
import model
from fairlead_client import FairleadError

MAX_BODY = 100_000  # bytes
ROUTE = re.compile(r"/tenants/([\w-]+)/documents", re.ASCII)
PAGES = {"/": ("index.html", "text/html"), "/page.js": ("page.js", "text/javascript")}


class API(BaseHTTPRequestHandler):
    def route(self) -> tuple[int, object]:
        if self.path == "/bill":
            return 200, model.bill()
        if not (path := ROUTE.fullmatch(self.path)):
            return 404, {"error": "use /tenants/TENANT/documents"}
        if self.command == "GET":
            return 200, documents.status(path[1])
        size = int(self.headers.get("Content-Length", 0))
        if not 0 <= size <= MAX_BODY:
            raise ValueError(f"send at most {MAX_BODY} bytes")
        return 202, {"id": documents.upload(path[1], self.rfile.read(size).decode())}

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
        self.reply(status, "application/json", json.dumps(answer).encode() + b"\n")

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
