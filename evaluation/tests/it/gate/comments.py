"""The comments of pull request 7, as GitHub's API has them. Prints its port, and keeps their texts in a JSON file."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

ISSUES = "/repos/anna/shop/issues"
texts = []


class Handler(BaseHTTPRequestHandler):
    def reply(self, status, value=None):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(value).encode())

    def do_GET(self):
        # Others have filled the first page.
        others = [{"id": 1000 + n, "body": "Looks good."} for n in range(100)]
        own = [{"id": n, "body": text} for n, text in enumerate(texts)]
        self.reply(200, others if self.path.endswith("&page=1") else own)

    def write(self):
        text = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["body"]
        if self.headers["Authorization"] != "Bearer writes":
            return self.reply(403)
        if (self.command, self.path) == ("POST", f"{ISSUES}/7/comments"):
            texts.append(text)
        else:
            texts[int(self.path.removeprefix(f"{ISSUES}/comments/"))] = text
        Path(sys.argv[1]).write_text(json.dumps(texts))
        return self.reply(200)

    do_POST = do_PATCH = write


server = HTTPServer(("127.0.0.1", 0), Handler)
print(server.server_port, flush=True)
server.serve_forever()
