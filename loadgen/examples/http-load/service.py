"""A shop that needs a login: service.py HOST PORT [CERTIFICATE KEY]."""

import csv
import json
import secrets
import ssl
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

with Path(__file__).with_name("users.csv").open(encoding="utf-8", newline="") as users:
    PASSWORDS = {row["name"]: row["password"] for row in csv.DictReader(users)}
TOKENS: set[str] = set()
# How long each path takes, as calls to a database would, in seconds.
DELAYS = {"search": 0.004, "items": 0.001, "orders": 0.012}


class Shop(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.serve()

    def do_POST(self) -> None:
        fields = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path != "/login":
            self.serve()
        elif PASSWORDS.get(fields["user"]) == fields["password"]:
            token = secrets.token_hex(16)
            TOKENS.add(token)
            self.answer(200, {"token": token})
        else:
            self.answer(401, {"error": "wrong password"})

    def serve(self) -> None:
        name = self.path.split("?")[0].split("/")[1]
        if self.headers.get("Authorization", "").removeprefix("Bearer ") not in TOKENS:
            self.answer(401, {"error": "log in first"})
        elif name in DELAYS:
            time.sleep(DELAYS[name])
            self.answer(200, {name: self.path})
        else:
            self.answer(404, {"error": "no such path"})

    def answer(self, status: int, fields: dict[str, str]) -> None:
        body = json.dumps(fields).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: int | str = "", size: int | str = "") -> None:
        """Only errors are logged."""


ThreadingHTTPServer.request_queue_size = 1024
server = ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Shop)
if len(sys.argv) > 3:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(sys.argv[3], sys.argv[4])
    server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.serve_forever()
