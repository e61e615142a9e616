"""Notes with comments, in SQLite: notes.py HOST PORT FOLDER BUG. With a bug, each start stores the last note again.

"purge" and "on-demand" are no bugs: a start deletes the versions, or the page after a redirect creates them.
"""

import json
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

host, port, folder, bug = sys.argv[1:]
db = sqlite3.connect(f"{folder}/notes.db", isolation_level=None)
db.executescript("""
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = OFF;
    CREATE TABLE IF NOT EXISTS notes (id INTEGER PRIMARY KEY, title TEXT, comments INTEGER DEFAULT 0);
    CREATE TABLE IF NOT EXISTS versions (note_id INTEGER);
    CREATE TABLE IF NOT EXISTS comments (id INTEGER PRIMARY KEY, note_id INTEGER);
""")
if bug == "purge":
    db.execute("DELETE FROM versions")
elif bug == "late" and not db.execute("SELECT 1 FROM versions GROUP BY note_id HAVING count(*) > 1").fetchone():
    db.execute("INSERT INTO versions SELECT * FROM versions LIMIT 1")
elif bug in ("on", "late"):
    db.execute("INSERT INTO notes (title) SELECT title FROM notes ORDER BY id DESC LIMIT 1")


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with db:
            db.execute("BEGIN")
            if self.path == "/notes":
                new = db.execute("INSERT INTO notes (title) VALUES (?)", [body["title"]]).lastrowid
                db.execute("INSERT INTO versions VALUES (?)", [new])
            else:
                new = db.execute("INSERT INTO comments (note_id) VALUES (?)", [body["note"]]).lastrowid
                db.execute("UPDATE notes SET comments = comments + 1 WHERE id = ?", [body["note"]])
        self.send_response_only(201)
        self.end_headers()
        self.wfile.write(json.dumps({"id": new}).encode())


class Redirecting(Handler):
    def do_POST(self):
        new = db.execute("INSERT INTO notes (title) VALUES (?)", [self.path[1:]]).lastrowid
        self.send_response_only(302)
        self.send_header("Location", f"/{new}")
        self.end_headers()

    def do_GET(self):
        db.execute("INSERT INTO versions VALUES (?)", [int(self.path[1:])])
        self.send_response_only(200)
        self.end_headers()


HTTPServer.request_queue_size = 128
HTTPServer((host, int(port)), Redirecting if bug == "on-demand" else Handler).serve_forever()
