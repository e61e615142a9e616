# mypy: disable-error-code="import-not-found, import-untyped"
"""The shop's API, which keeps no state: PUT /orders/ID, GET /orders and GET /health."""

import logging
import re
import threading
from contextlib import suppress

import psycopg
from backends import open_pool, redis
from bugs import BUG
from redis import RedisError
from server import serve

ITEMS = 5
log = logging.getLogger(__name__)
pool = open_pool(6)


def store_order(order: int, is_new: bool = False) -> None:
    item = order % ITEMS
    with pool.connection() as db:
        if BUG == "check-then-insert":
            is_new = not db.execute("SELECT FROM orders WHERE id = %s", [order]).rowcount
        inserted = db.execute("INSERT INTO orders VALUES (%s, %s) ON CONFLICT DO NOTHING", [order, item]).rowcount
        if not (inserted or is_new):
            return
        if BUG != "no-outbox":
            db.execute("INSERT INTO outbox VALUES (%s) ON CONFLICT DO NOTHING", [order])
        if BUG == "two-transactions":
            db.commit()
        if BUG == "expiring-lock":
            [(stock,)] = db.execute("SELECT stock FROM items WHERE id = %s", [item])
            db.execute("UPDATE items SET stock = %s WHERE id = %s", [stock - 1, item])
        else:
            db.execute("UPDATE items SET stock = stock - 1 WHERE id = %s", [item])


def place_order(order: int) -> None:
    if BUG == "expiring-lock":
        with redis.lock(f"item:{order % ITEMS}", timeout=1, blocking_timeout=2):
            store_order(order)
    elif BUG == "blind-retry":
        try:
            store_order(order)
        except psycopg.OperationalError:
            store_order(order, is_new=True)
    else:
        store_order(order)
    # If this fails, the worker finds the job in the outbox, and the next read repairs the cache.
    with suppress(RedisError):
        redis.pipeline().rpush("jobs", order).sadd("orders", order).execute()


def list_orders() -> list[int]:
    cached: set[int] = set()
    with suppress(RedisError):
        cached = set(map(int, redis.smembers("orders")))
    if BUG == "stale-cache" and cached:
        return sorted(cached)
    with pool.connection() as db:
        # Orders are never removed, so a cache with as many is complete.
        if db.execute("SELECT count(*) FROM orders").fetchone() == (len(cached),):
            return sorted(cached)
        orders = {order for (order,) in db.execute("SELECT id FROM orders")}
    if missing := orders - cached:
        with suppress(RedisError):
            redis.sadd("orders", *missing)
    return sorted(orders)


def route(request: str) -> tuple[int, object]:
    if request == "GET /health":
        with pool.connection() as db:
            db.execute("SELECT 1")
        return 200, "ok"
    if request == "GET /orders":
        return 200, list_orders()
    if match := re.fullmatch(r"PUT /orders/([0-9]{1,18})", request):
        order = int(match[1])
        if BUG == "early-reply":
            threading.Thread(target=place_order, args=[order]).start()
        else:
            place_order(order)
        return 200, {"id": order}
    return 404, "not found"


def respond(request: str, _body: bytes) -> tuple[int, object]:
    try:
        return route(request)
    except psycopg.errors.CheckViolation:
        return 409, "sold out"
    except (psycopg.Error, RedisError) as error:
        log.warning("%s: %s", request, error)
        if BUG == "error-as-sold-out":
            return 409, "sold out"
        # The commit may have succeeded.
        return 503, "try again"


if __name__ == "__main__":
    try:
        serve(respond)
    finally:
        pool.close(timeout=0.2)
