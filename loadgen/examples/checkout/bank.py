# mypy: disable-error-code="import-not-found, import-untyped"
"""The gRPC service checkout.Bank. It charges once for each idempotency key."""

import json
from concurrent.futures import ThreadPoolExecutor
from sqlite3 import Error as DatabaseError

import grpc
from common import log, transaction


def charge(body: bytes, context: grpc.ServicerContext) -> bytes:
    request = json.loads(body)
    try:
        with transaction() as db:
            db.execute("INSERT OR IGNORE INTO charges VALUES (?, ?)", [request["key"], request["order"]])
    except DatabaseError as error:
        log.warning("order %s: %s", request["order"], error)
        context.abort(grpc.StatusCode.UNAVAILABLE, "try again")
    return b"{}"


def serve() -> None:
    with transaction() as db:
        db.execute("CREATE TABLE IF NOT EXISTS charges (key TEXT PRIMARY KEY, order_id TEXT NOT NULL)")
    methods = {"Charge": grpc.unary_unary_rpc_method_handler(charge)}
    server = grpc.server(
        ThreadPoolExecutor(1),
        [grpc.method_handlers_generic_handler("checkout.Bank", methods)],
        options=[("grpc.http2.max_ping_strikes", 0)],
    )
    server.add_insecure_port("0.0.0.0:50051")
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    serve()
