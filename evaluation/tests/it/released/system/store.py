"""A node and its client, with one switchable defect: store.py serve|ask DEFECT HOST PORT [DATA PEER...]"""

import json
import os
import socket
import sys
import threading
import time
from contextlib import suppress
from itertools import count
from pathlib import Path

ROLE, DEFECT, HOST, PORT, *REST = sys.argv[1:]


def send(host: str, port: str, path: str) -> bytes:
    with socket.create_connection((host, int(port)), timeout=30) as server:
        server.sendall(f"GET {path} HTTP/1.1\r\n\r\n".encode())
        return server.makefile("rb").read().partition(b"\r\n\r\n")[2]


def gossip(peer: str) -> None:
    """Gives network faults some traffic to block."""
    host, port = peer.split(":")
    while True:
        time.sleep(0.1)
        with suppress(OSError):
            send(host, port, "/ping")


def apply(file: Path, operation: str, value: str) -> object:
    elements = [int(word) for word in file.read_text().split()]
    if operation in ("add", "enqueue", "write") and DEFECT != "forgets":
        with file.open("a") as out:
            print(value, file=out, flush=True)
            if DEFECT != "no-sync":
                os.fsync(out)
    if operation == "dequeue":
        file.write_text("".join(f"{element}\n" for element in elements[1:]))
    if operation == "dequeue" or DEFECT == "first-write-wins":
        return elements[0] if elements else None
    return elements if operation == "read" else 0


def serve(file: Path) -> None:
    if file.exists() and DEFECT == "no-restart":
        sys.exit("the data folder is locked")
    with file.open("a") as out:
        os.fsync(out)
    os.fsync(os.open(file.parent, os.O_RDONLY))
    (file.parent / "spare").write_text("only here to be damaged")
    numbers, lock = count(), threading.Lock()

    def answer(client: socket.socket) -> None:
        with client, suppress(OSError, IndexError):
            operation, _, value = client.recv(4096).decode().split()[1][1:].partition("/")
            with lock:
                number = next(numbers)
                if DEFECT == "crash" and number == 15 or DEFECT == "late-crash" and number == 60:
                    os._exit(7)
                for _ in range(5 * (DEFECT == "leak")):
                    os.pipe()
                time.sleep(0.05 * (DEFECT == "slow"))
                fails = {"outage": 20 < number < 80, "stuck": number > 15, "errors": number % 4}.get(DEFECT)
                body = "" if fails else json.dumps(apply(file, operation, value))
            head = f"HTTP/1.1 {503 if fails else 200} \r\nConnection: close\r\nContent-Length: {len(body)}"
            client.sendall(f"{head}\r\n\r\n{body}".encode())

    server = socket.create_server((HOST, int(PORT)))
    while True:
        threading.Thread(target=answer, args=[server.accept()[0]]).start()


def ask(operation: str, value: object) -> dict[str, object]:
    if operation == "status":
        return {"type": "ok", "value": "n1"}
    if DEFECT in ("pretends", "malformed"):
        return {"type": "ok" if DEFECT == "pretends" or operation == "read" else "?", "value": None}
    try:
        body = send(HOST, PORT, f"/{operation}/{value}")
    except OSError:
        body = b""
    return {"type": "ok", "value": json.loads(body)} if body else {"type": "info", "error": "no answer"}


if ROLE == "serve":
    for address in " ".join(REST[1:]).split():
        threading.Thread(target=gossip, args=[address], daemon=True).start()
    serve(Path(REST[0], "elements"))
for request in map(json.loads, sys.stdin):
    print(json.dumps(ask(request["f"], request.get("value")) | {"id": request["id"]}), flush=True)
