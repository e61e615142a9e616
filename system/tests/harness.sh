#!/bin/sh
# A fake test executable for `it/confinement.rs`. It has the tests that its arguments name, and prints where it runs.
if [ "$1" = --list ]; then
    printf '%s: test\n' "$@" | grep ::
    exit
fi
if [ "$(readlink /proc/self/ns/net)" = "$OUTSIDE" ]; then place=outside; else place=inside; fi
echo "$place $*"
eval "${THEN:-}"
