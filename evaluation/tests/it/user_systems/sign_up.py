"""Node 1 signs users up in SQLite, and node 2 sends their mail: sign_up.py FOLDER BUG.

Without a bug, each call that fails is repeated, and a voucher is recognised by its key.
"""

import http.client
import sqlite3
import sys
import traceback
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

folder, bug = sys.argv[1:]
forms = []
db = sqlite3.connect(f"{folder}/app.db", isolation_level=None, timeout=20)
db.executescript("""
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = OFF;
    CREATE TABLE IF NOT EXISTS users (id INTEGER PRIMARY KEY, name TEXT, status TEXT);
    CREATE TABLE IF NOT EXISTS vouchers (key TEXT PRIMARY KEY);
""")


def post(path):
    connection = http.client.HTTPConnection("n2", 7000, timeout=20)
    connection.request("POST", path)
    if connection.getresponse().status != 201:
        raise OSError("refused")


def sign_up(name):
    if bug == "one-time-form":
        if not forms:
            Path(folder, "refused").touch()
            return 403
        forms.clear()
        post("/checks")
    db.execute("INSERT INTO users (name, status) VALUES (?, 'pending')", [name])
    try:
        post(f"/vouchers/{name}")
    except OSError:
        if bug in ("crash", "one-time-form"):
            raise
        if bug == "no-mail":
            db.execute("UPDATE users SET status = 'cancelled' WHERE name = ?", [name])
            return 503
        post(f"/vouchers/{uuid.uuid4() if bug == 'new-key' else name}")
    db.execute("UPDATE users SET status = 'active' WHERE name = ?", [name])
    try:
        post("/mails")
    except OSError:
        if bug == "no-mail":
            raise
        post("/mails")
    return 201


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        forms.append(self.path)
        self.send_response_only(200)
        self.end_headers()

    def do_POST(self):
        kind, _, name = self.path[1:].partition("/")
        status = 201
        try:
            if kind == "users":
                status = sign_up(name)
            elif kind == "vouchers":
                db.execute("INSERT OR IGNORE INTO vouchers VALUES (?)", [name])
        except OSError:
            traceback.print_exc()
            status = 500
        self.send_response_only(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


HTTPServer.request_queue_size = 128
HTTPServer(("", 7000), Handler).serve_forever()
