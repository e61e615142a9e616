"""A store for every standard workload, and its client.

    store.py serve HOST PORT DATA [PRIMARY_HOST PRIMARY_PORT]
    store.py ask HOST PORT [DEFECT]

A store with a primary forwards every operation to it. DEFECT makes one client process of each node misbehave at its
tenth operation.
"""

import json
import socket
import socketserver
import sys
import threading
import time
from pathlib import Path

state, lock = {}, threading.Lock()


def apply(op):
    f, key, value = op["f"], op.get("key"), op["value"]
    held = state.get(key)
    if f == "cas" and held != value[0] or f == "transfer" and held[str(value["from"])] < value["amount"]:
        return {"type": "fail"}
    if f in ("write", "put", "setup"):
        state[key] = value
    elif f == "cas":
        state[key] = value[1]
    elif f == "append":
        state[key] = (held or "") + value
    elif f == "add":
        state[key] = [*(held or []), value]
    elif f == "transfer":
        held[str(value["from"])] -= value["amount"]
        held[str(value["to"])] += value["amount"]
    elif f == "txn":
        for step in value:
            elements = state.setdefault(step[1], [])
            if step[0] == "append":
                elements.append(step[2])
            else:
                step[2] = list(elements)
        held = value
    return {"type": "ok", "value": held}


def connect(host, port):
    return socket.create_connection((host, int(port))).makefile("rw")


def exchange(stream, line):
    stream.write(line)
    stream.flush()
    return stream.readline()


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        primary = None
        for line in self.rfile:
            op = json.loads(line)
            if op["f"] == "status":
                answer = json.dumps({"type": "ok", "value": not sys.argv[5:]}) + "\n"
            elif sys.argv[5:]:
                primary = primary or connect(*sys.argv[5:7])
                answer = exchange(primary, line.decode())
            else:
                with lock:
                    answer = json.dumps(apply(op)) + "\n"
                    journal.write(line)
            self.wfile.write(answer.encode())


if sys.argv[1] == "serve":
    path = Path(sys.argv[4], "journal")
    journal = path.open("ab", buffering=0)
    for line in path.read_text().splitlines():
        apply(json.loads(line))
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer.request_queue_size = 128
    socketserver.ThreadingTCPServer((sys.argv[2], int(sys.argv[3])), Handler).serve_forever()

store = None
marker = Path(__file__).with_name("-".join(sys.argv[1:]))
for line in sys.stdin:
    op = json.loads(line)
    defect = None
    if sys.argv[4:] and op["id"] == 10 and not marker.exists():
        marker.touch()
        defect = sys.argv[4]
    if defect == "hang":
        time.sleep(600)
    elif defect == "die":
        sys.exit(1)
    elif defect == "chat":
        print("connected to the store", flush=True)
    answer = {"type": "fail", "error": "not connected"}
    try:
        store = store or connect(*sys.argv[2:4])
        answer = {"type": "info", "error": "disconnected"}
        answer = json.loads(exchange(store, line))
    except (OSError, ValueError):
        store = None
    if sys.argv[4:] == ["forget"] and op["f"] == "read":
        answer["value"] = (answer.get("value") or [])[1:]
    print(json.dumps({"id": op["id"], **answer}), flush=True)
