"""A client of registers that all nodes share, led by n1: replica.py NODE DEFECT."""

import json
import sqlite3
import sys

node, defect = sys.argv[1:]
db = sqlite3.connect("registers", timeout=30, isolation_level=None)
db.executescript("pragma synchronous = off; create table if not exists t (k primary key, v)")
for line in sys.stdin:
    op = json.loads(line)
    row = db.execute("select v from t where k = ?", [op.get("key")]).fetchone()
    is_faulty = node == "2" and db.execute("select count(*) from t").fetchone()[0] > 0
    answer = {"id": op["id"], "type": "ok", "value": row[0] if row else None}
    if op["f"] == "status":
        answer["value"] = None if is_faulty and defect == "stray" else "n1"
    elif node != "1" and defect in ("refuse", "stray"):
        answer.update(type="fail", error="not the leader")
    elif is_faulty and defect == "wedge":
        answer.update(type="fail", error="wedged")
    elif is_faulty and defect == "hang":
        continue
    elif is_faulty and defect == "forget":
        answer["value"] = None
    elif op["f"] == "write":
        db.execute("replace into t values (?, ?)", [op["key"], op["value"]])
    print(json.dumps(answer), flush=True)
