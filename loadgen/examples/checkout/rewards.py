# mypy: disable-error-code="import-not-found, import-untyped"
"""Grants a reward for each paid order. With --backlog, prints how many messages it has yet to acknowledge."""

import asyncio
import sys
from sqlite3 import Error as DatabaseError

from common import BUG, add_stream, connect_broker, log, transaction
from nats.errors import Error as BrokerError
from nats.js import JetStreamContext
from nats.js.api import ConsumerConfig

# A message that is not acknowledged within a second is delivered again.
CONSUMER = ConsumerConfig(durable_name="rewards", ack_wait=1)


def grant(order: str) -> None:
    with transaction() as db:
        is_known = db.execute("SELECT 1 FROM rewards WHERE order_id = ?", [order]).fetchone()
        if BUG == "trust-the-broker" or not is_known:
            db.execute("INSERT INTO rewards VALUES (?)", [order])
            print("granted a reward for order", order, flush=True)


async def consume(broker: JetStreamContext) -> None:
    """Until an error, or a second without messages. The broker may have lost its stream."""
    await add_stream(broker)
    subscription = await broker.pull_subscribe("orders.paid", "rewards", "ORDERS", CONSUMER)
    try:
        while True:
            for message in await subscription.fetch(1, timeout=1):
                grant(message.data.decode())
                await message.ack()
    finally:
        await subscription.unsubscribe()


async def serve() -> None:
    with transaction() as db:
        db.execute("CREATE TABLE IF NOT EXISTS rewards (order_id TEXT NOT NULL)")
        db.execute("CREATE INDEX IF NOT EXISTS rewards_by_order ON rewards (order_id)")
    broker = await connect_broker()
    while True:
        try:
            await consume(broker)
        except TimeoutError:
            pass
        except (BrokerError, DatabaseError, OSError) as error:
            log.warning("%r", error)
            await asyncio.sleep(0.2)


async def print_backlog() -> None:
    consumer = await (await connect_broker()).consumer_info("ORDERS", "rewards")
    print((consumer.num_pending or 0) + (consumer.num_ack_pending or 0))


if __name__ == "__main__":
    asyncio.run(print_backlog() if "--backlog" in sys.argv else serve())
