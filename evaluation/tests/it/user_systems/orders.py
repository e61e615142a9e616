"""A service that numbers orders, with a client and a check. With the argument `forgets`, it loses them in a restart."""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.request import urlopen


def report(message: str, condition: bool, kind: str = "always") -> None:
    """Writes an assertion as the Go SDK does, which truncates its file."""
    if "ANTITHESIS_SDK_LOCAL_OUTPUT" not in os.environ:
        return
    line = {"message": message, "assert_type": kind, "condition": condition, "hit": True, "must_hit": True}
    Path(os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"]).write_text(json.dumps({"antithesis_assert": line}) + "\n")


def serve(data: str, host: str, port: str, bug: str) -> None:
    log = Path(data, "orders")
    is_restarted = log.exists()
    is_damaged = is_restarted and bug == "forgets"
    report("a restart keeps the orders" if is_restarted else "the first start", not is_damaged)
    if is_damaged:
        print("panic: recovered from a bad segment", flush=True)
    file = log.open("w" if is_damaged else "a", buffering=1)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            order = os.urandom(8).hex()
            if self.path == "/order":
                print(order, file=file)
            body = {"/order": {"id": order}, "/audit": {"balanced": not is_damaged}, "/all": log.read_text().split()}
            text = json.dumps(body[self.path])
            self.wfile.write(f"HTTP/1.0 200 OK\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

    HTTPServer((host, int(port)), Handler).serve_forever()


def check(url: str) -> None:
    stored = json.load(urlopen(url))
    for operation in map(json.loads, sys.stdin):
        if (operation["f"], operation["type"]) == ("order", "ok") and operation["result"]["id"] not in stored:
            print("lost", operation["result"]["id"])


def client(url: str = "") -> None:
    print('Assertion output will be sent to: "there"\n', flush=True)
    report("a client retries", False, "sometimes")
    for operation in map(json.loads, sys.stdin):
        outcome = {"pay": "ok", "audit": "violation"}[operation["f"]]
        try:
            if url:
                urlopen(url).close()
        except OSError:
            outcome = "fail"
        print(json.dumps({"id": operation["id"], "type": outcome, "message": "3 cents are missing"}), flush=True)


globals()[sys.argv[1]](*sys.argv[2:])
