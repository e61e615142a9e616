# mypy: disable-error-code="import-not-found, import-untyped"
"""Charges each order once, and writes its invoice. A job may arrive twice, or only through the outbox."""

import itertools
import json
import logging
import signal
import sys
import time
import uuid
from datetime import UTC, datetime
from http.client import HTTPConnection, HTTPException

import psycopg
from backends import open_pool, redis
from bugs import BUG
from redis import RedisError

BATCH = 500
POLL_INTERVAL = 0.1
log = logging.getLogger(__name__)
pool = open_pool(1)
provider = HTTPConnection("payments", 8080, timeout=2)


def charge(order: int, amount: int) -> None:
    attempt = uuid.uuid4() if BUG == "no-idempotency-key" else "order"
    try:
        provider.request("POST", f"/charges/{order}", json.dumps({"key": f"{attempt}-{order}", "amount": amount}))
        response = provider.getresponse()
        response.read()
    except (OSError, HTTPException) as error:
        provider.close()
        if BUG == "timeout-as-success" and isinstance(error, TimeoutError):
            return
        raise
    if BUG == "any-4xx-as-charged" and response.status < 500:
        return
    if response.status not in (201, 409):
        raise HTTPException(f"the charge of order {order} got {response.status}")


def without_invoice(db: psycopg.Connection, orders: list[int]) -> dict[int, int]:
    """Those of the orders that have no invoice, with their prices."""
    query = """SELECT orders.id, price FROM orders JOIN items ON items.id = item
               WHERE orders.id = ANY(%s) AND NOT EXISTS (SELECT FROM invoices WHERE order_id = orders.id)"""
    return dict(db.execute(query, [orders]).fetchall())


def acknowledge(db: psycopg.Connection, orders: list[int]) -> None:
    db.execute("DELETE FROM outbox WHERE order_id = ANY(%s)", [orders])


def process(orders: list[int]) -> None:
    if BUG == "eternal-claim":
        orders = [order for order in orders if redis.set(f"claim:{order}", 1, nx=True)]
    with pool.connection() as db:
        amounts = without_invoice(db, orders)
        if BUG == "early-ack":
            acknowledge(db, orders)
    for order, amount in amounts.items():
        charge(order, amount)
    with pool.connection() as db:
        # One worker at a time numbers invoices. The lock ends with the transaction.
        db.execute("SELECT pg_advisory_xact_lock(1)")
        charged = without_invoice(db, list(amounts))
        [(last,)] = db.execute("SELECT coalesce(max(number), 0) FROM invoices")
        if BUG == "counter-in-redis":
            last = redis.incrby("invoices", len(charged)) - len(charged)
        invoices = [(number, order, datetime.now(UTC)) for number, order in enumerate(charged, last + 1)]
        db.cursor().executemany("INSERT INTO invoices VALUES (%s, %s, %s)", invoices)
        acknowledge(db, orders)


def next_jobs(turn: int, position: int) -> tuple[list[int], int]:
    """Jobs come from the queue, and now and then from the outbox, which has those that were lost or failed."""
    if turn % 5 and BUG != "outbox-cursor":
        return [int(order) for order in redis.lpop("jobs", BATCH) or []], position
    with pool.connection() as db:
        query = "SELECT order_id, position FROM outbox WHERE position > %s ORDER BY position LIMIT %s"
        rows = db.execute(query, [position, BATCH]).fetchall()
    if BUG == "outbox-cursor" and rows:
        position = rows[-1][1]
    return [order for order, _ in rows], position


def consume() -> None:
    position = 0
    for turn in itertools.count():
        orders: list[int] = []
        try:
            orders, end = next_jobs(turn, position)
            if orders:
                process(orders)
            position = end
        except (psycopg.Error, RedisError, OSError, HTTPException) as error:
            log.warning("%s", error)
            if BUG == "dead-consumer":
                signal.pause()
        except SystemExit:
            if BUG == "ack-on-shutdown":
                with pool.connection() as db:
                    acknowledge(db, orders)
            raise
        time.sleep(POLL_INTERVAL)


if __name__ == "__main__":
    # Unfinished jobs stay in the outbox.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        consume()
    finally:
        pool.close(timeout=0.2)
