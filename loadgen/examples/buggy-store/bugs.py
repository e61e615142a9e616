"""The bugs that the environment variable BUG switches on, separated by commas. Each needs a fault to show."""

import os
import sys

BUGS = {
    # Replication
    "stale-leader": "A leader serves reads without confirming that it still leads",
    "early-commit": "A leader commits entries that no follower has",
    "longest-log": "Voters compare the lengths of logs, and ignore their terms",
    "keep-conflicts": "A follower keeps entries that conflict with the leader's",
    # Retries
    "retry-twice": "A write that is forwarded again is applied again",
    "false-failure": "A write that timed out is reported as not done",
    "reused-ids": "Request IDs repeat after a restart, so new writes are taken for retries",
    # Recovery
    "read-while-recovering": "A restarted node serves reads before it has replayed its log",
    "merged-snapshot": "Installing a snapshot does not overwrite keys that the node has",
    "stale-lock": "A lock file that a crash leaves behind prevents the next start",
    # Storage
    "no-fsync": "Appends to the log are not synced",
    "ignored-write-error": "A failed append is only logged, and leaves a hole",
    "rewrite-in-place": "The log is compacted in place, without a temporary file",
    "torn-tail": "An append that a crash interrupted is taken for corruption",
    "stuck-after-disk-error": "A node refuses clients even after its disk works again",
    # Clocks
    "wall-clock-lease": "A leader serves reads under a lease that is measured by the time of day",
    "last-write-wins": "A write is dropped if its timestamp is older than the key's",
    "negative-duration": "A node crashes when the time of day goes back",
}

ACTIVE = {name.strip() for name in os.environ.get("BUG", "none").split(",")} - {"none"}
if unknown := ACTIVE - BUGS.keys():
    sys.exit(f"there is no bug {min(unknown)!r}; choose none, {', '.join(BUGS)}")


def bug(name: str) -> bool:
    """Whether this bug is switched on."""
    assert name in BUGS
    return name in ACTIVE
