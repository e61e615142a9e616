"""Reads one operation a line, and answers each with one line."""

import json
import sys
from http.client import HTTPConnection, HTTPException

for line in sys.stdin:
    op = json.loads(line)
    service = HTTPConnection(sys.argv[1], int(sys.argv[2]))
    try:
        if op["f"] == "add":
            service.request("POST", "/counter", str(op["value"]))
        else:
            service.request("GET", "/counter")
        answer = {"type": "ok", "value": json.load(service.getresponse())}
    except ConnectionRefusedError as error:  # It was never sent.
        answer = {"type": "fail", "error": str(error)}
    except (OSError, HTTPException, ValueError) as error:  # It may have taken effect.
        answer = {"type": "info", "error": str(error)}
    print(json.dumps({"id": op["id"], **answer}), flush=True)
