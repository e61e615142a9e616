#!/bin/sh
# Creates the tables and the user admin, unless an earlier start has. Files such as the texts of messages are in /data/db.
set -eu
[ ! -e /data/installed ] || exit 0
mkdir -p /data/db
echo y | roundup-admin -i /tracker initialise example-admin-password
touch /data/installed
