#!/usr/bin/env python3
# mypy: disable-error-code="import-not-found, import-untyped"
"""After the last heal, every member serves again."""

from antithesis.assertions import always
from helper_etcd import all_agree

always(all_agree("last"), "all members recover", {})
