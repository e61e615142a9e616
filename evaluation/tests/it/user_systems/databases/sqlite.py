"""A set in SQLite, over HTTP: sqlite.py DATA HOST PORT."""

import json
import signal
import sqlite3
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

lock = threading.Lock()
database = sqlite3.connect(f"{sys.argv[1]}/set.db", isolation_level=None, check_same_thread=False)
database.executescript("""
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    -- A log that is reused after a checkpoint would need no space on a full disk.
    PRAGMA journal_size_limit = 0;
    CREATE TABLE IF NOT EXISTS elements (element int UNIQUE, added real);
""")
# SQLite has no checksums, but this compares the table with its index.
if database.execute("PRAGMA integrity_check").fetchall() != [("ok",)]:
    sys.exit("the database is damaged")


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self) -> None:
        self.execute("SELECT element FROM elements")

    def do_POST(self) -> None:
        self.execute("INSERT INTO elements VALUES (?, ?)", int(self.path[1:]), time.time())

    def execute(self, sql: str, *values: float) -> None:
        status, body = 503, '"busy"'
        # An unbounded queue would never drain on a slow machine.
        if lock.acquire(timeout=0.5):
            try:
                status, body = 200, json.dumps([row[0] for row in database.execute(sql, values)])
            except sqlite3.Error as error:
                status, body = 500, json.dumps(str(error))
            finally:
                lock.release()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
ThreadingHTTPServer.request_queue_size = 128
try:
    ThreadingHTTPServer((sys.argv[2], int(sys.argv[3])), Handler).serve_forever()
finally:
    # This checkpoints the log.
    with lock:
        database.close()
