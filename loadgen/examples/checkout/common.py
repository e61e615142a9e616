# mypy: disable-error-code="import-not-found, import-untyped"
"""What the services share: the bugs that `--set vars.bug=NAME` switches on, the broker, and their databases."""

import logging
import os
import sqlite3
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager

import nats
from nats.js import JetStreamContext
from nats.js.api import StorageType

BUGS = {
    "retry-with-new-key": "Each attempt at a charge has a new idempotency key.",
    "trust-the-broker": "The consumer assumes that each message is delivered only once.",
}

BUG = os.environ.get("BUG", "")
if BUG and BUG not in BUGS:
    sys.exit(f"there is no bug {BUG!r}; expected one of {', '.join(BUGS)}")

log = logging.getLogger("checkout")


async def connect_broker() -> JetStreamContext:
    """The client reconnects for ever, and notices a dead connection within seconds."""

    async def report(error: Exception) -> None:
        log.warning("broker: %r", error)

    client = await nats.connect(
        "nats://nats",
        max_reconnect_attempts=-1,
        reconnect_time_wait=0.2,
        ping_interval=1,
        max_outstanding_pings=2,
        error_cb=report,
    )
    return client.jetstream(timeout=1)


async def add_stream(broker: JetStreamContext) -> None:
    """The stream is kept in files, so that a restart of the broker loses no reward."""
    await broker.add_stream(name="ORDERS", subjects=["orders.paid"], storage=StorageType.FILE, max_age=600)


@contextmanager
def transaction() -> Iterator[sqlite3.Connection]:
    """Each has a connection of its own, so that none is left broken by an error of the disk."""
    with closing(sqlite3.connect("/data/data.db", timeout=1)) as db, db:
        # By default, a power cut can undo the last commit.
        db.execute("PRAGMA synchronous = EXTRA")
        yield db
