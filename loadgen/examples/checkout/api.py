# mypy: disable-error-code="import-not-found, import-untyped"
"""Takes orders: POST /orders charges one at the bank, and announces it."""

import asyncio
import json
import uuid
from contextlib import suppress

import grpc
from aiohttp import web
from common import BUG, connect_broker, log
from nats.errors import Error as BrokerError

ATTEMPTS = 2
# The channel notices a dead connection, and makes a new one, within seconds.
OPTIONS = [
    ("grpc.keepalive_time_ms", 1000),
    ("grpc.keepalive_timeout_ms", 1000),
    ("grpc.http2.ping_timeout_ms", 1000),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
    ("grpc.dns_min_time_between_resolutions_ms", 500),
]


async def create_app() -> web.Application:
    broker = await connect_broker()
    announcing: set[asyncio.Task[None]] = set()
    # The messages are JSON, so that no code has to be generated.
    call = grpc.aio.insecure_channel("bank:50051", OPTIONS).unary_unary("/checkout.Bank/Charge")

    async def charge(order: str) -> bool:
        for attempt in range(ATTEMPTS):
            key = f"{order}-{attempt}" if BUG == "retry-with-new-key" else order
            try:
                await call(json.dumps({"key": key, "order": order}).encode(), timeout=0.6, wait_for_ready=True)
            except grpc.RpcError as error:
                log.warning("the charge of order %s failed: %s", order, error.code().name)
            else:
                return True
        return False

    async def announce(order: str) -> None:
        """Tries until the broker has it. The ID makes the broker drop a repeat."""
        while True:
            with suppress(BrokerError, asyncio.TimeoutError):
                await broker.publish("orders.paid", order.encode(), timeout=0.5, headers={"Nats-Msg-Id": order})
                return
            await asyncio.sleep(0.5)

    async def place_order(_: web.Request) -> web.Response:
        order = uuid.uuid4().hex[:12]
        if not await charge(order):
            return web.json_response("try again", status=503)
        task = asyncio.create_task(announce(order))
        announcing.add(task)
        task.add_done_callback(announcing.discard)
        await asyncio.wait([task], timeout=0.5)
        # Until the broker has the order, a crash of this process would lose its reward.
        if not task.done():
            return web.json_response({"order": order, "state": "not confirmed"}, status=503)
        return web.json_response({"order": order}, status=201)

    async def health(_: web.Request) -> web.Response:
        return web.json_response("ok")

    app = web.Application()
    app.add_routes([web.post("/orders", place_order), web.get("/health", health)])
    return app


if __name__ == "__main__":
    web.run_app(create_app(), port=8080, print=None, shutdown_timeout=1)
