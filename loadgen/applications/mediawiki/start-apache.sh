#!/bin/sh
# Starts Apache in the foreground, so that it gets the container's signals.
set -e
# shellcheck source=/dev/null
. /etc/apache2/envvars
mkdir -p "$APACHE_RUN_DIR"
rm -f "$APACHE_PID_FILE"
exec apache2 -D FOREGROUND
