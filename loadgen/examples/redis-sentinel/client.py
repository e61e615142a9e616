"""A set in Redis: client.py HOST PORT [--sentinel]."""

import json
import socket
import sys
from typing import Any, TextIO


class Refused(Exception):
    """Redis has answered with an error."""


def connect(host: str, port: str) -> TextIO:
    return socket.create_connection((host, int(port))).makefile("rw", newline="")


def call(server: TextIO, command: str) -> Any:
    print(command, end="\r\n", file=server, flush=True)
    return reply(server)


def reply(server: TextIO) -> Any:
    line = server.readline().strip()
    if not line:
        raise ConnectionResetError("the connection was closed")
    if line[0] == "-":
        raise Refused(line[1:])
    if line[0] == "*":
        return [reply(server) for _ in range(int(line[1:]))]
    return server.read(int(line[1:]) + 2)[:-2] if line[0] == "$" else line[1:]


def primary() -> Any:
    """The host and the port of the primary, according to this node."""
    if "--sentinel" not in sys.argv:
        return sys.argv[1:3]
    return call(connect(*sys.argv[1:3]), "SENTINEL get-master-addr-by-name main")


redis = None
for line in sys.stdin:
    op = json.loads(line)
    answer: dict[str, Any] = {"id": op["id"], "type": "fail"}
    try:
        if op["f"] == "status":
            answer["value"] = ":".join(primary())
        else:
            redis = redis or connect(*primary())
            answer["type"] = "info"  # From here on, it may take effect.
            if op["f"] == "add":
                call(redis, f"SADD elements {op['value']}")
            else:
                answer["value"] = [int(element) for element in call(redis, "SMEMBERS elements")]
        answer["type"] = "ok"
    except Refused as error:
        redis, answer["type"], answer["error"] = None, "fail", str(error)
    except OSError as error:
        redis, answer["error"] = None, str(error)
    print(json.dumps(answer), flush=True)
