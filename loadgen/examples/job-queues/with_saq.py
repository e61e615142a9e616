# mypy: disable-error-code="import-not-found, import-untyped"
"""SAQ, which sweeps stuck jobs every 2 s."""

import asyncio

import ledger
from saq import Queue
from saq.worker import start

queue = Queue.from_url(ledger.URL)


async def job(_context: object, number: int) -> None:
    await asyncio.to_thread(ledger.do, number)


settings = {"queue": queue, "functions": [job], "concurrency": 2, "dequeue_timeout": 2, "timers": {"sweep": 2}}


async def enqueue(number: int) -> None:
    await queue.enqueue("job", number=number, retries=1000, retry_delay=0.5, timeout=3)


def work() -> None:
    start("with_saq.settings")
