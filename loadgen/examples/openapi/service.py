"""An API with expiring tokens, pages and jobs: service.py HOST PORT [negative-page]. It stores nothing."""

import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

TOKEN_MS = 8000
JOB_MS = 1500
PAGES = [["tea", "milk"], ["bread", "jam"], ["salt"]]


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Api(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def route(self) -> tuple[int, object]:
        """Tokens and the IDs of jobs are the times at which they end."""
        url = urlsplit(self.path)
        match self.command, url.path.split("/")[1:]:
            case "POST", ["login"]:
                return 200, {"token": str(now_ms() + TOKEN_MS)}
            case "GET", ["items"]:
                page = int(parse_qs(url.query).get("page", ["0"])[0])
                if page >= len(PAGES) or (page < 0 and "negative-page" not in sys.argv):
                    return 404, {"error": "no such page"}
                return 200, {"items": PAGES[page], "next": page + 1 if page + 1 < len(PAGES) else None}
            case _ if int(self.headers.get("Authorization", "0").removeprefix("Bearer ")) < now_ms():
                return 401, {"error": "log in"}
            case "POST", ["jobs"]:
                return 202, {"id": now_ms() + JOB_MS}
            case "GET", ["jobs", job]:
                return 200, {"state": "done" if int(job) <= now_ms() else "running"}
        return 404, {"error": "no such path"}

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            status, fields = self.route()
        except ValueError:
            status, fields = 400, {"error": "not a number"}
        except IndexError as error:
            status, fields = 500, {"error": str(error)}
        body = json.dumps(fields).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_request(self, code: int | str = "", size: int | str = "") -> None:
        """Only errors are logged."""


ThreadingHTTPServer.request_queue_size = 1024
ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Api).serve_forever()
