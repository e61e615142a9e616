#!/bin/sh
# Brings the data of one node of Galera to another one, whose folder is on the same machine. The servers on both sides start
# this program, and read what it prints. Those that come with MariaDB are in a package that also starts a server.
set -eu
bypass=no
while [ $# -gt 0 ] && [ "$1" != --mysqld-args ]; do
    case $1 in
    --role) role=$2 ;;
    --address) address=$2 ;;
    --datadir) data=$2 ;;
    --parent) parent=$2 ;;
    --gtid) position=$2 ;;
    --bypass) bypass=yes ;;
    esac
    shift
done

if [ "$role" = joiner ]; then
    rm -f "$data/transferred"
    # The folder of a node has its name, by which the other side finds it.
    echo "ready $(basename "$(dirname "$data")")"
    until [ -e "$data/transferred" ]; do
        # This ends with the server.
        kill -0 "$parent"
        sleep 0.1
    done
    cat "$data/transferred"
    exit
fi

to=$data/../../$address/data
# Without a bypass, the node lacks more than the others remember.
if [ "$bypass" = no ]; then
    # This also ends with the server, which runs it in a shell.
    server=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$PPID/status")
    rm -f "$data/tables_flushed" "$data/sst_error"
    # The server then writes nothing, and says in a file of what moment its data is.
    echo 'flush tables'
    until grep -qs : "$data/tables_flushed"; do
        [ ! -e "$data/sst_error" ]
        kill -0 "$server"
        sleep 0.1
    done
    position=$(cat "$data/tables_flushed")
    rm "$data/tables_flushed"
    (cd "$to" && rm -rf -- */ ib* undo* aria_log*)
    cd "$data"
    # Databases are folders.
    for file in */ ibdata* ib_logfile* undo* aria_log*; do
        [ ! -e "$file" ] || cp -Rp "${file%/}" "$to"
    done
fi
echo continue
echo "$position" >"$to/transferring"
mv "$to/transferring" "$to/transferred"
echo "done $position"
