"""Transactions on lists in PostgreSQL: client.py HOST PORT ISOLATION. It speaks the protocol itself, to need no driver."""

import json
import socket
import struct
import sys
from contextlib import suppress
from typing import Any

CONFLICTS = ("40001", "40P01")  # A serialization failure, and a deadlock.


class Refused(Exception):
    """The server has answered with an error; its code and its message."""


class Session:
    def __init__(self) -> None:
        self.stream = socket.create_connection((sys.argv[1], int(sys.argv[2]))).makefile("rwb")
        self.exchange(b"", b"\0\3\0\0user\0test\0database\0postgres\0\0")

    def query(self, sql: str) -> str | None:
        return self.exchange(b"Q", sql.encode() + b"\0")

    def exchange(self, kind: bytes, body: bytes) -> str | None:
        """Sends a message, and returns the only value of the answer."""
        self.stream.write(kind + struct.pack("!i", len(body) + 4) + body)
        self.stream.flush()
        value, error = None, None
        while len(head := self.stream.read(5)) == 5:
            body = self.stream.read(struct.unpack("!i", head[1:])[0] - 4)
            if head[:1] == b"D":
                value = body[6:].decode()
            elif head[:1] == b"E":
                fields = {field[:1]: field[1:] for field in body.decode().split("\0")}
                error = Refused(fields["C"], fields["M"])
            elif head[:1] == b"Z" and error:
                raise error
            elif head[:1] == b"Z":
                return value
        raise ConnectionResetError(error or "the connection was closed")


def step(session: Session, f: str, key: int, element: int | None) -> list[Any]:
    if f == "r":
        return [f, key, json.loads(session.query(f"SELECT to_json(list) FROM lists WHERE key = {key}") or "[]")]
    session.query(
        f"INSERT INTO lists VALUES ({key}, ARRAY[{element}]) "
        f"ON CONFLICT (key) DO UPDATE SET list = lists.list || EXCLUDED.list"
    )
    return [f, key, element]


session = None
for line in sys.stdin:
    op = json.loads(line)
    answer: dict[str, Any] = {"id": op["id"], "type": "fail"}
    try:
        session = session or Session()
        if op["f"] == "setup":
            session.query("CREATE TABLE IF NOT EXISTS lists (key int PRIMARY KEY, list bigint[])")
        else:
            session.query(f"BEGIN ISOLATION LEVEL {sys.argv[3]}")
            answer["value"] = [step(session, *one) for one in op["value"]]
            answer["type"] = "info"  # From here on, it may take effect.
            session.query("COMMIT")
        answer["type"] = "ok"
    except Refused as error:
        # A conflict is an orderly answer, so it has no error.
        answer.update({"type": "fail"} if error.args[0] in CONFLICTS else {"error": error.args[1]})
        with suppress(OSError):
            if session:
                session.query("ROLLBACK")
    except OSError as error:
        session, answer["error"] = None, str(error)
    print(json.dumps(answer), flush=True)
