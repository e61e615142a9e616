#!/usr/bin/env bash
# Makes images, each from one static executable, without a registry and without compiling inside of Docker.
#
#     docker/build.sh [[--tag TAG] EXECUTABLE]
#
# Without EXECUTABLE, there are two: veil:latest from `veil`, for nodes, and veil-loadgen:latest from `loadgen`. Both
# are built in release mode, unless they are up to date. TAG is veil:latest by default. With `evaluation` as
# EXECUTABLE, it makes the image for the `kubernetes` driver.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)

fail() {
    printf 'build.sh: %s\n' "$1" >&2
    exit 2
}

tag=
executable=
while [ $# -gt 0 ]; do
    case $1 in
        --tag)
            [ $# -gt 1 ] || fail "--tag needs a value"
            tag=$2
            shift 2
            ;;
        -h | --help)
            sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
            exit 0
            ;;
        -*) fail "unknown option $1; usage: docker/build.sh [[--tag TAG] EXECUTABLE]" ;;
        *)
            [ -z "$executable" ] || fail "one executable, not $executable and $1"
            executable=$1
            shift
            ;;
    esac
done
for tool in docker readelf strip; do
    command -v $tool >/dev/null || fail "$tool is missing"
done

# Makes the image $1 from the executable $2.
image() {
    local tag=$1 executable=$2 headers context id
    [ -x "$executable" ] || fail "$executable is not an executable file"
    headers=$(readelf --wide --program-headers "$executable") || fail "$executable is not a Linux executable"
    ! grep -q INTERP <<<"$headers" ||
        fail "$executable needs a dynamic linker, and the image has none: link it statically"

    context=$(mktemp -d "$contexts/XXXXXX")
    mkdir "$context/data"
    strip --strip-debug -o "$context/veil" "$executable"
    chmod 755 "$context/veil" "$context/data"

    id=$(docker build --quiet --file "$here/Dockerfile" --tag "$tag" "$context")
    printf '%s %s %s bytes\n' "$tag" "$id" "$(docker image inspect --format '{{.Size}}' "$id")"
}

# compose.yaml mounts these into containers of other users, and a strict umask has closed them at the checkout.
find "$here" "$here/../loadgen/scenarios" -maxdepth 2 '(' -name '*.toml' -o -name '*.yml' -o -name '*.json' -o -name scenarios ')' \
    ! -perm -o=r -exec chmod o+rX {} + || true

contexts=$(mktemp -d)
trap 'rm -rf "$contexts"' EXIT

if [ -n "$executable" ]; then
    image "${tag:-veil:latest}" "$executable"
    exit
fi
[ -z "$tag" ] || fail "--tag needs an EXECUTABLE"
command -v cargo >/dev/null || fail "cargo is missing: name an EXECUTABLE"
built=$(cd "$here" && cargo build --release -p veil -p loadgen --message-format=json-render-diagnostics)

# Cargo itself says where an executable is: the folder depends on target and environment.
executable_of() {
    sed -n 's/.*"name":"'"$1"'".*"executable":"\([^"]*\)".*/\1/p' <<<"$built" | tail -n 1
}

image veil:latest "$(executable_of veil)"
image veil-loadgen:latest "$(executable_of loadgen)"
