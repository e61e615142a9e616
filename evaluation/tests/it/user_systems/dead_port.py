"""A node that calls another: dead_port.py HOST PORT OTHER_HOST OTHER_PORT REQUESTS.

It notes what becomes of each call in `calls-PORT`, and crashes after that many requests of the load.
"""

import itertools
import os
import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

count = itertools.count(1)


def call():
    with Path(__file__).with_name(f"calls-{sys.argv[2]}").open("a", buffering=1) as calls:
        while True:
            outcome = "refused"
            try:
                with socket.create_connection((sys.argv[3], int(sys.argv[4]))) as other:
                    outcome = "accepted"
                    other.sendall(b"GET /other HTTP/1.0\r\n\r\n")
                    outcome = "answered" if other.recv(1000) else outcome
            except OSError:
                pass
            print(outcome, file=calls)
            time.sleep(0.02)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/" and next(count) == int(sys.argv[5]):
            os._exit(1)
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


threading.Thread(target=call, daemon=True).start()
ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
