"""A service with a queue of jobs. With a defect, a part of it no longer works after a restart, or never does."""

import itertools
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

host, port, data, queue, defect = sys.argv[1:]
marker = Path(data, "started")
is_restart = marker.exists()
marker.touch()
if not is_restart:
    Path(queue).write_text("0\n")
orders = itertools.count(1)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(200)

    def do_POST(self):
        # When the queue will be empty. Under load, it never is.
        empty_at = time.time() + (1e6 if is_restart and "worker" in defect else 1)
        with open(queue, "a") as jobs:
            print(empty_at, file=jobs)
        if defect == "slow":
            time.sleep(1)
        number = next(orders)
        is_broken = is_restart and ("order" in defect or (defect == "fifth" and number % 5 == 0))
        self.answer(503 if is_broken or defect == "always" or (defect == "quota" and number > 70) else 201)

    def answer(self, status):
        self.send_response_only(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


if is_restart and defect == "exit":
    threading.Timer(3, os._exit, [1]).start()
ThreadingHTTPServer((host, int(port)), Handler).serve_forever()
