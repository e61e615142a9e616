"""n1 has n2 charge each order over HTTP. If that fails, it books a debt in memcached's protocol, and retries blindly."""

import signal
import socket
import sys
import threading
from contextlib import suppress
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import StreamRequestHandler, ThreadingTCPServer

NODE, FOLDER = sys.argv[1:]


def charge(order: str) -> bool:
    with suppress(OSError, HTTPException):
        connection = HTTPConnection("n2", 7000, timeout=30)
        connection.request("POST", f"/charges/{order}")
        return connection.getresponse().status == 200
    return False


def book_debt(order: str) -> bool:
    with suppress(OSError), socket.create_connection(("n2", 7001), timeout=30) as ledger:
        ledger.sendall(f"incr {order} 1\r\n".encode())
        return bool(ledger.recv(16))
    return False


class Api(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        _, kind, order = self.path.split("/")
        if NODE == "1" and kind == "orders" and not charge(order) and not book_debt(order):
            book_debt(order)
        self.send_response_only(200)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Ledger(StreamRequestHandler):
    def handle(self) -> None:
        if words := self.rfile.readline().split():
            with open(f"{FOLDER}/debts", "ab") as debts:
                debts.write(words[1] + b"\n")
            self.wfile.write(b"1\r\n")


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
threading.Thread(target=ThreadingTCPServer(("", 7001), Ledger).serve_forever, daemon=True).start()
ThreadingHTTPServer(("", 7000), Api).serve_forever()
