# mypy: disable-error-code="import-not-found, import-untyped"
"""A client of etcd for the tests. As a program, it reports that the cluster is ready, and keeps its container up."""

import json
import os
import signal
import time
from base64 import b64decode, b64encode
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any

from antithesis.lifecycle import setup_complete

ENDPOINTS = os.environ["ENDPOINTS"].split()
SERIALIZABLE = os.environ["SERIALIZABLE"] == "true"


def call(endpoint: str, method: str, key: str, **fields: object) -> dict[str, Any] | None:
    """None stands for an error. Faults cause those, so they are no failure of a test."""
    body = json.dumps({"key": b64encode(key.encode()).decode(), **fields})
    try:
        with closing(HTTPConnection(endpoint, timeout=0.5)) as connection:
            connection.request("POST", f"/v3/kv/{method}", body)
            response = connection.getresponse()
            return dict(json.load(response)) if response.status == 200 else None
    except (OSError, HTTPException, ValueError):
        return None


def put(endpoint: str, key: str, value: int) -> bool:
    return call(endpoint, "put", key, value=b64encode(b"%d" % value).decode()) is not None


def get(endpoint: str, key: str) -> int | None:
    if (answer := call(endpoint, "range", key, serializable=SERIALIZABLE)) is None:
        return None
    return int(b64decode(answer["kvs"][0]["value"])) if "kvs" in answer else 0


def all_agree(key: str) -> bool:
    """Whether a write reaches every member within a minute."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        if put(ENDPOINTS[0], key, 1) and all(get(endpoint, key) == 1 for endpoint in ENDPOINTS):
            return True
        time.sleep(0.2)
    return False


if __name__ == "__main__" and all_agree("setup"):
    setup_complete({"members": len(ENDPOINTS)})
    signal.pause()
