"""Runs the `web` service or the `worker` with the library that QUEUE names. POST /jobs/NUMBER enqueues a job."""

import asyncio
import importlib
import logging
import os
import signal
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import ledger

log = logging.getLogger(__name__)
library = importlib.import_module(f"with_{os.environ['QUEUE']}")
loop = asyncio.new_event_loop()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        number = int(self.path.removeprefix("/jobs/"))
        try:
            asyncio.run_coroutine_threadsafe(library.enqueue(number), loop).result()
            ledger.accept(number)
            self.send_response_only(202)
        except Exception as error:  # noqa: BLE001
            log.warning("job %s: %r", number, error)
            self.send_response_only(503)
        self.end_headers()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    if sys.argv[1] == "worker":
        library.work()
    else:
        threading.Thread(target=loop.run_forever, daemon=True).start()
        ThreadingHTTPServer(("", 8080), Handler).serve_forever()
