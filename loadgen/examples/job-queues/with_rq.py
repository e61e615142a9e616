# mypy: disable-error-code="import-not-found, import-untyped"
"""RQ, with retries. It takes over a minute to give up on a dead worker."""

import asyncio

import ledger
from rq import Queue, Retry, Worker

queue = Queue(connection=ledger.redis)


async def enqueue(number: int) -> None:
    await asyncio.to_thread(queue.enqueue, ledger.do, number, retry=Retry(max=1000), job_timeout=10)


def work() -> None:
    worker = Worker([queue], connection=ledger.redis, maintenance_interval=2, job_monitoring_interval=2, worker_ttl=18)
    worker.work(logging_level="WARNING")
