#!/bin/sh
# Installs the Python SDK, and builds the test that is written in Rust.
set -eu
[ -d packages ] || python3 -m pip install --quiet --target packages antithesis==0.4.0
cargo install --quiet --debug --force --path counter --root counter/target --target-dir counter/target
cmp -s counter/target/bin/counter tests/parallel_driver_counter || cp counter/target/bin/counter tests/parallel_driver_counter
