# mypy: disable-error-code="import-not-found, import-untyped"
"""A payment provider: POST /charges/ORDER. It answers 409 to an idempotency key that it has seen."""

import json
import logging
import uuid
from collections import defaultdict

import psycopg
from backends import open_pool
from bugs import BUG
from server import serve

log = logging.getLogger(__name__)
pool = open_pool(2)
payment_ids: defaultdict[str, str] = defaultdict(lambda: uuid.uuid4().hex)


def respond(request: str, body: bytes) -> tuple[int, object]:
    order, charge = int(request.removeprefix("POST /charges/")), json.loads(body)
    key = charge["key"]
    if BUG == "keys-in-memory":
        key = payment_ids[key]
    try:
        with pool.connection() as db:
            query = "INSERT INTO payments VALUES (%s, %s, %s) ON CONFLICT DO NOTHING"
            is_new = db.execute(query, [key, order, charge["amount"]]).rowcount
    except psycopg.Error as error:
        log.warning("%s: %s", request, error)
        return 503, "try again"
    return (201, "charged") if is_new else (409, "charged before")


if __name__ == "__main__":
    try:
        serve(respond)
    finally:
        pool.close(timeout=0.2)
