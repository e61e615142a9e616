#!/bin/sh
# Makes the image etcd-example of the etcd that is installed, so that no registry is needed.
set -eu
docker image inspect etcd-example >/dev/null 2>&1 && exit
etcd=$(command -v etcd) || { echo "etcd is not installed" >&2; exit 1; }
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
cp "$etcd" "$root/etcd"
ldd "$etcd" 2>/dev/null | grep -o '/[^ ]*' | xargs -r cp --parents --dereference --target-directory "$root"
tar --create --directory "$root" . | docker import --change 'ENTRYPOINT ["/etcd"]' - etcd-example
