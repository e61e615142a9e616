#!/usr/bin/env python3
# mypy: disable-error-code="import-not-found, import-untyped"
"""Writes a new key at one member, and reads it at another."""

import time

from antithesis.assertions import always, sometimes
from antithesis.random import get_random, random_choice
from helper_etcd import ENDPOINTS, get, put

for value in range(1, 11):
    key = f"register/{get_random()}"
    if put(random_choice(ENDPOINTS), key, value):
        member = random_choice(ENDPOINTS)
        read = get(member, key)
        sometimes(read is None, "a read fails", {})
        if read is not None:
            always(read == value, "a read sees an acknowledged write", {"wrote": value, "read": read, "at": member})
    time.sleep(0.05)
