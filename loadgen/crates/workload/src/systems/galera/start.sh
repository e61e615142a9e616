# Starts a node of Galera. Its command line follows these arguments: the program that transfers data between nodes, the
# folder of the node's data, and what founds a cluster, or nothing if another node does that.
set -eu
transfer=$1 data=$2 found=$3
shift 3

# The server looks for this name in PATH.
printf '%s' "$transfer" >"$data/wsrep_sst_folder"
chmod +x "$data/wsrep_sst_folder"
PATH=$data:${PATH-}
export PATH

state=$data/grastate.dat
if [ ! -e "$state" ]; then
    set -- "$@" ${found:+"$found"}
elif grep -q '^safe_to_bootstrap: *1' "$state" && ! grep -q '^seqno: *-1' "$state"; then
    # All nodes were stopped, and this one was the last.
    set -- "$@" --wsrep-new-cluster
else
    # After a kill, only the storage knows how far the node has come. The others then send what it has missed, not everything.
    # Nobody may take this for the server that is to follow, so it does not listen.
    position=$("$@" --skip-networking --wsrep-recover 2>&1 | sed -n 's/.*WSREP: Recovered position: *//p')
    set -- "$@" ${position:+"--wsrep-start-position=$position"}
fi
exec "$@"
