# mypy: disable-error-code="import-not-found, import-untyped"
"""The shop's API, which keeps no state: PUT /orders/ID, GET /orders and GET /health."""

import json
import logging
import re
import signal
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
from backends import open_pool, redis
from bugs import BUG
from redis import RedisError

ITEMS = 5
log = logging.getLogger(__name__)
pool = open_pool(6)


def store_order(order: int) -> None:
    item = order % ITEMS
    with pool.connection() as db:
        if not db.execute("INSERT INTO orders VALUES (%s, %s) ON CONFLICT DO NOTHING", [order, item]).rowcount:
            return
        if BUG != "no-outbox":
            db.execute("INSERT INTO outbox VALUES (%s)", [order])
        if BUG == "two-transactions":
            db.commit()
            time.sleep(0.03)  # Asks the warehouse.
        if BUG == "expiring-lock":
            [(stock,)] = db.execute("SELECT stock FROM items WHERE id = %s", [item])
            time.sleep(0.03)  # Asks the warehouse.
            db.execute("UPDATE items SET stock = %s WHERE id = %s", [stock - 1, item])
        else:
            db.execute("UPDATE items SET stock = stock - 1 WHERE id = %s", [item])


def place_order(order: int) -> None:
    if BUG == "expiring-lock":
        with redis.lock(f"item:{order % ITEMS}", timeout=1, blocking_timeout=2):
            store_order(order)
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


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    timeout = 120

    def handle(self) -> None:
        with suppress(ConnectionError):  # The client has given up.
            super().handle()

    def respond(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        try:
            status, answer = route(f"{self.command} {self.path}")
        except psycopg.errors.CheckViolation:
            status, answer = 409, "sold out"
        except (psycopg.Error, RedisError) as error:
            log.warning("%s %s: %s", self.command, self.path, error)
            # The commit may have succeeded.
            status, answer = 503, "try again"
            if BUG == "error-as-sold-out":
                status, answer = 409, "sold out"
        body = json.dumps(answer).encode()
        self.send_response_only(status)
        self.send_header("Date", self.date_time_string())
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = respond


class Server(ThreadingHTTPServer):
    request_queue_size = 1024


if __name__ == "__main__":
    # Open transactions roll back, and their clients can repeat the request.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    try:
        Server(("", 8080), Handler).serve_forever()
    finally:
        pool.close(timeout=0.2)
