"""The bugs that `--set vars.bug=NAME` switches on. Each needs a fault to do lasting damage."""

import os
import sys

BUGS = {
    "pool-without-timeout": "Queries wait forever on connections that were silently dropped.",
    "early-reply": "An order is confirmed before it is stored.",
    "stale-cache": "The cached list of orders is trusted, although an update of it can fail.",
    "error-as-sold-out": "Any error of the database is reported as 'sold out'.",
    "two-transactions": "An order and its change of the stock are committed separately.",
    "expiring-lock": "The stock is guarded by a lock in Redis, which can expire while it is held.",
    "no-outbox": "A job is only sent to Redis, after the commit.",
    "early-ack": "A job is acknowledged before it is done.",
    "no-idempotency-key": "A job that is repeated charges the customer again.",
    "eternal-claim": "A job stays claimed by an attempt that has failed.",
    "counter-in-redis": "Invoice numbers come from a counter that no rollback resets.",
    "dead-consumer": "The worker stops consuming after its first error, but stays up.",
    "blind-retry": "A transaction whose connection has failed is taken for rolled back, and repeated.",
    "timeout-as-success": "A charge that times out is taken for done.",
    "outbox-cursor": "The outbox is read by position, although transactions can commit out of order.",
    "keys-in-memory": "The payment provider forgets its idempotency keys when it restarts.",
    "ack-on-shutdown": "A worker that is asked to stop acknowledges its unfinished jobs.",
    "any-4xx-as-charged": "Any status below 500 is taken for 'charged before', even 429.",
    "check-then-insert": "Looking for a duplicate order and inserting the order are two steps.",
}

BUG = os.environ.get("BUG", "")
if BUG and BUG not in BUGS:
    sys.exit(f"there is no bug {BUG!r}; expected one of {', '.join(BUGS)}")
