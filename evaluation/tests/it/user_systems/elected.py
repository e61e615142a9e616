"""A node that leads a random time after it gets a lock: elected.py HOST PORT.

The leader notes the time every 2 ms. Its successor adds the bounds of the election's true length to `truth`.
"""

import fcntl
import os
import random
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

here = Path(__file__).parent
leads = threading.Event()


def lead():
    lock = os.open(here / "lock", os.O_RDWR | os.O_CREAT)
    fcntl.flock(lock, fcntl.LOCK_EX)
    locked = time.monotonic()
    last_sign = os.pread(lock, 20, 0)
    time.sleep(random.choice([0, random.uniform(0, 0.15)]))
    before = time.monotonic()
    leads.set()
    if last_sign:
        with (here / "truth").open("a") as truth:
            print((before - locked) * 1e3, (time.monotonic() - float(last_sign)) * 1e3, file=truth)
    while True:
        os.pwrite(lock, b"%20.6f" % time.monotonic(), 0)
        time.sleep(0.002)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        is_leader = leads.is_set()
        self.send_response(200 if is_leader or self.path == "/status" else 503)
        self.send_header("Content-Length", "4")
        self.end_headers()
        self.wfile.write(b"true" if is_leader else b"null")

    def log_message(self, *_):
        pass


threading.Thread(target=lead, daemon=True).start()
ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
