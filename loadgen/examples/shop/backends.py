# mypy: disable-error-code="import-not-found, import-untyped"
"""Connections to PostgreSQL, which has the truth, and to Redis, which may lose anything."""

import os

from bugs import BUG
from psycopg_pool import ConnectionPool
from redis import Redis

redis = Redis.from_url(os.environ["REDIS_URL"], socket_connect_timeout=0.5, socket_timeout=1)


def open_pool(size: int) -> ConnectionPool:
    """Each `with pool.connection()` is a transaction. Broken connections are replaced."""
    timeouts = {"tcp_user_timeout": 2000, "keepalives_idle": 1, "keepalives_interval": 1}
    if BUG == "pool-without-timeout":
        timeouts = {}
    return ConnectionPool(
        os.environ["DATABASE_URL"],
        kwargs={"connect_timeout": 2, **timeouts},
        min_size=size,
        timeout=2,
        # Ends the exponential backoff, which would outlast an outage. The next request tries again.
        reconnect_timeout=2,
        open=True,
    )
