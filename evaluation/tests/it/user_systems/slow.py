"""A client that keeps a set in a file: slow.py BEHAVIOUR."""

import json
import sys
import time
from pathlib import Path

behaviour = sys.argv[1]
store = Path("elements")
store.touch()
if behaviour == "restarts":
    time.sleep(2)
for line in sys.stdin:
    op = json.loads(line)
    elements = [int(word) for word in store.read_text().split()]
    is_final = op["f"] == "read" and bool(elements)
    value: object = elements
    if behaviour == "restarts" and op["id"] == 10:
        sys.exit(1)
    if behaviour == "mute" or (is_final and behaviour == "never"):
        continue
    if is_final and behaviour == "once":
        if Path("answered").exists():
            continue
        Path("answered").touch()
    if op["f"] == "add":
        with store.open("a") as file:
            print(op["value"], file=file)
    if op["f"] == "status":
        time.sleep(1.5)
        value = True
    print(json.dumps({"id": op["id"], "type": "ok", "value": value}), flush=True)
