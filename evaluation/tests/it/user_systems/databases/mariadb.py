"""A set in MariaDB: mariadb.py HOST PORT. It speaks the protocol itself, to need no driver."""

import json
import socket
import struct
import sys
from typing import Any

PROTOCOL_41, SECURE_CONNECTION = 0x200, 0x8000
OK, EOF, ERROR = 0x00, 0xFE, 0xFF
# The padding makes the table need another page while the disk is full.
TABLE = "CREATE TABLE IF NOT EXISTS test.elements (id int AUTO_INCREMENT PRIMARY KEY, element bigint, padding blob)"


class Session:
    def __init__(self) -> None:
        self.stream = socket.create_connection((sys.argv[1], int(sys.argv[2]))).makefile("rwb")
        self.receive()
        self.exchange(1, struct.pack("<IIB23x", PROTOCOL_41 | SECURE_CONNECTION, 1 << 24, 8) + b"root\0\0")

    def receive(self) -> bytes:
        length = int.from_bytes(self.stream.read(4)[:3], "little")
        body = self.stream.read(length)
        if not body or len(body) < length:
            raise ConnectionResetError("the connection was closed")
        if body[0] == ERROR:
            raise OSError(body[3:].decode(errors="replace"))
        return body

    def exchange(self, sequence: int, body: bytes) -> bytes:
        self.stream.write(struct.pack("<I", len(body) | sequence << 24) + body)
        self.stream.flush()
        return self.receive()

    def query(self, sql: str) -> list[int]:
        """The numbers in the only column of the result."""
        numbers = []
        if self.exchange(0, b"\3" + sql.encode())[0] != OK:
            while self.receive()[0] != EOF:
                pass
            while (row := self.receive())[0] != EOF:
                numbers.append(int(row[1:]))
        return numbers


session = None
for line in sys.stdin:
    op = json.loads(line)
    answer: dict[str, Any] = {"id": op["id"], "type": "fail"}
    try:
        session = session or Session()
        answer["type"] = "info"
        if op["f"] == "setup":
            session.query(TABLE)
        elif op["f"] == "add":
            session.query(f"INSERT INTO test.elements VALUES (NULL, {op['value']}, repeat('.', 160))")
        else:
            answer["value"] = session.query("SELECT element FROM test.elements")
        answer["type"] = "ok"
    except OSError as error:
        session, answer["error"] = None, str(error)
    print(json.dumps(answer), flush=True)
