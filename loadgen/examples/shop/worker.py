# mypy: disable-error-code="import-not-found, import-untyped"
"""Charges each order once, and writes its invoice. A job may arrive twice, or only through the outbox."""

import itertools
import logging
import signal
import sys
import time
import uuid
from datetime import UTC, datetime

import psycopg
from backends import open_pool, redis
from bugs import BUG
from redis import RedisError

BATCH = 500
log = logging.getLogger(__name__)
pool = open_pool(1)


def charge(amounts: dict[int, int]) -> None:
    """Stands for a call to a payment provider, which ignores a key that it has seen."""
    attempt = uuid.uuid4() if BUG == "no-idempotency-key" else "order"
    payments = [(f"{attempt}-{order}", order, amount) for order, amount in amounts.items()]
    with pool.connection() as provider:
        provider.cursor().executemany("INSERT INTO payments VALUES (%s, %s, %s) ON CONFLICT DO NOTHING", payments)
    time.sleep(0.1)  # Its response time.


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
    charge(amounts)
    with pool.connection() as db:
        # One worker at a time numbers invoices. The lock ends with the transaction.
        db.execute("SELECT pg_advisory_xact_lock(1)")
        charged = without_invoice(db, list(amounts))
        [(last,)] = db.execute("SELECT coalesce(max(number), 0) FROM invoices")
        if BUG == "counter-in-redis":
            last = redis.incrby("invoices", len(charged)) - len(charged)
            time.sleep(0.2)  # Renders the invoices.
        invoices = [(number, order, datetime.now(UTC)) for number, order in enumerate(charged, last + 1)]
        db.cursor().executemany("INSERT INTO invoices VALUES (%s, %s, %s)", invoices)
        acknowledge(db, list(charged))


def next_jobs(turn: int) -> list[int]:
    """Jobs come from the queue, and now and then from the outbox, which has those that were lost or failed."""
    if turn % 5:
        return [int(order) for order in redis.lpop("jobs", BATCH) or []]
    with pool.connection() as db:
        return [order for (order,) in db.execute("SELECT order_id FROM outbox LIMIT %s", [BATCH])]


def consume() -> None:
    for turn in itertools.count():
        try:
            if orders := next_jobs(turn):
                process(orders)
                continue
        except (psycopg.Error, RedisError) as error:
            log.warning("%s", error)
            if BUG == "dead-consumer":
                signal.pause()
        time.sleep(0.1)


if __name__ == "__main__":
    # Unfinished jobs stay in the outbox.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        consume()
    finally:
        pool.close(timeout=0.2)
