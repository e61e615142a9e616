# mypy: disable-error-code="import-not-found, import-untyped"
"""Procrastinate on PostgreSQL, with a periodic task that retries the jobs of dead workers."""

import asyncio

import ledger
from procrastinate import App, PsycopgConnector, RetryStrategy

URL = "postgresql://postgres:example@db/postgres?connect_timeout=2&tcp_user_timeout=8000&keepalives_idle=2"
app = App(connector=PsycopgConnector(conninfo=URL, timeout=3, reconnect_timeout=3))
job = app.task(name="job", retry=RetryStrategy(wait=1))(ledger.do)


async def retry_stalled(timestamp: int) -> None:
    for stalled in await app.job_manager.get_stalled_jobs(seconds_since_heartbeat=5):
        await app.job_manager.retry_job(stalled)


app.periodic(cron="* * * * * */2")(app.task(name="retry_stalled")(retry_stalled))


async def enqueue(number: int) -> None:
    await app.open_async()
    await job.defer_async(number=number)


async def run() -> None:
    async with app.open_async():
        if not await app.check_connection_async():
            await app.schema_manager.apply_schema_async()
        await app.run_worker_async(update_heartbeat_interval=1, fetch_job_polling_interval=1)


def work() -> None:
    asyncio.run(run())
