"""A queue, a lock, IDs and registers behind HTTP, correct or not; and a client program for them."""

import json
import sys
from collections import deque
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any


class Service:
    """If it is buggy, every seventh operation after the first twenty goes wrong."""

    def __init__(self, *, is_buggy: bool) -> None:
        self.is_buggy = is_buggy
        self.count = 0
        self.queue: deque[int] = deque()
        self.holder = None
        self.registers: dict[int, int] = {}

    def apply(self, f: str, value: Any) -> tuple[int, Any]:
        self.count += 1
        slips = self.is_buggy and self.count > 20 and self.count % 7 == 0
        if f == "enqueue":
            self.queue.extend([] if slips else [value])
        elif f == "dequeue":
            value = self.queue.popleft() if self.queue else None
        elif f == "generate":
            value = self.count - slips
        elif f == "acquire" and (self.holder is None or slips):
            self.holder = value
        elif f == "release" and self.holder == value:
            self.holder = None
        elif f == "txn":
            registers = {} if slips else self.registers
            for step in value:
                if step[0] == "w":
                    registers[step[1]] = step[2]
                step[2] = registers.get(step[1])
        else:
            return 409, None
        return 200, value


class Handler(BaseHTTPRequestHandler):
    service = Service(is_buggy=sys.argv[-1] == "buggy")

    def do_POST(self) -> None:
        argument = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, value = self.service.apply(self.path[1:], argument)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())


if sys.argv[1] == "serve":
    HTTPServer.request_queue_size = 128
    HTTPServer((sys.argv[2], int(sys.argv[3])), Handler).serve_forever()
for line in sys.stdin:
    op = json.loads(line)
    connection = HTTPConnection(sys.argv[2], int(sys.argv[3]))
    connection.request("POST", "/" + op["f"], json.dumps(op["value"]))
    response = connection.getresponse()
    outcome = "ok" if response.status == 200 else "fail"
    print(
        json.dumps({"id": op["id"], "type": outcome, "value": json.load(response)}),
        flush=True,
    )
