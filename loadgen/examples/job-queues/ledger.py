# mypy: disable-error-code="import-not-found, import-untyped"
"""Records which jobs were accepted, and which were done."""

from redis import Redis

URL = "redis://redis?socket_connect_timeout=1&socket_timeout=8"
redis = Redis.from_url(URL)


def accept(number: int) -> None:
    redis.sadd("accepted", number)


def do(number: int) -> None:
    """The job. It may run twice."""
    redis.sadd("done", number)
