"""Node 1 has node 2 charge each order, and tries twice. Both write what happens into files."""

import random
import signal
import sys
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

NODE, FOLDER, SIZE = sys.argv[1], sys.argv[2], int(sys.argv[3])
BODY = random.randbytes(SIZE)
SEEN = set()


def note(file, text):
    with open(f"{FOLDER}/{file}", "a") as out:
        out.write(f"{text}\n")


def charge(order):
    connection = HTTPConnection("n2", 7000, timeout=120)
    try:
        connection.request("POST", f"/charges/{order}", BODY)
        response = connection.getresponse()
        return response.status, response.read()
    except (OSError, HTTPException):
        return "error", b""
    finally:
        connection.close()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, body=b""):
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self):
        order = self.path.split("/")[2]
        for _ in range(2 if NODE == "1" else 0):
            status, echo = charge(order)
            if echo == BODY:
                break
            note("failures", f"{order} {status}")
        self.answer(200, b"again" if order in SEEN else b"")
        SEEN.add(order)

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        note("charges", self.path.split("/")[2])
        self.answer(201, body)


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
# A full backlog drops connections, which are only tried again after seconds.
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("", 7000), Handler).serve_forever()
