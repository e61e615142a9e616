#!/usr/bin/env python3
"""Waits until the cluster works, before any fault."""

import sys

from helper_etcd import all_agree

if not all_agree("first"):
    sys.exit("the cluster does not accept writes")
