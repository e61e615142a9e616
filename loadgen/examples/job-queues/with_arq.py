# mypy: disable-error-code="import-not-found, import-untyped"
"""arq, which runs the job of a dead worker again after 12 s."""

import asyncio

import ledger
from arq import ArqRedis, Retry, Worker
from redis import RedisError

redis = ArqRedis.from_url(ledger.URL)


async def job(_context: object, number: int) -> None:
    try:
        await asyncio.wait_for(asyncio.to_thread(ledger.do, number), 1)
    except (RedisError, TimeoutError) as error:
        raise Retry(defer=0.5) from error


async def enqueue(number: int) -> None:
    await redis.enqueue_job("job", number)


def work() -> None:
    Worker([job], redis_pool=redis, job_timeout=2, max_tries=1000, poll_delay=0.2).run()
