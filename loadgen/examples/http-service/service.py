"""A counter in a file, over HTTP: service.py HOST PORT FOLDER [--locked]."""

import sys
import threading
import time
from contextlib import nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

FILE = Path(sys.argv[3], "counter")
# The bug: without the lock, an addition overwrites one that came between its read and its write.
LOCK = threading.Lock() if "--locked" in sys.argv else nullcontext()


def read() -> int:
    return int(FILE.read_text()) if FILE.exists() else 0


class Counter(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.answer(read())

    def do_POST(self) -> None:
        amount = int(self.rfile.read(int(self.headers["Content-Length"])))
        with LOCK:
            total = read() + amount
            time.sleep(0.002)  # As a call to a database would.
            draft = FILE.with_suffix(f".{threading.get_ident()}")
            draft.write_text(str(total))
            draft.replace(FILE)
        self.answer(total)

    def answer(self, value: int) -> None:
        body = str(value).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "", size: int | str = "") -> None:
        """Only errors are logged."""


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Counter).serve_forever()
