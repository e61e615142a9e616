# mypy: disable-error-code="import-not-found, import-untyped"
"""Dramatiq, which requeues the messages of a dead worker after 5 s."""

import asyncio
import os

import dramatiq
import ledger
from dramatiq.brokers.redis import RedisBroker

dramatiq.set_broker(RedisBroker(url=ledger.URL, heartbeat_timeout=5000, maintenance_chance=500_000))
job = dramatiq.actor(ledger.do, max_retries=1000, min_backoff=200, max_backoff=1000)


async def enqueue(number: int) -> None:
    await asyncio.to_thread(job.send, number)


def work() -> None:
    os.execlp("python", "python", "-m", "dramatiq", "with_dramatiq", "--processes=1", "--threads=2")
