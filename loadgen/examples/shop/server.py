"""A small HTTP server that answers in JSON."""

import json
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Server(ThreadingHTTPServer):
    request_queue_size = 1024


def serve(route: Callable[[str, bytes], tuple[int, object]]) -> None:
    """Until SIGTERM, passes each method and path with its body to `route`, which returns a status and an answer."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True
        timeout = 120

        def handle(self) -> None:
            with suppress(ConnectionError):  # The client has given up.
                super().handle()

        def respond(self) -> None:
            length = int(self.headers.get("Content-Length", 0))
            if len(sent := self.rfile.read(length)) < length:
                raise ConnectionAbortedError
            status, answer = route(f"{self.command} {self.path}", sent)
            body = json.dumps(answer).encode()
            self.send_response_only(status)
            self.send_header("Date", self.date_time_string())
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = do_PUT = respond

    # Open transactions roll back, and their clients can repeat the request.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    Server(("", 8080), Handler).serve_forever()
