#!/bin/sh
# Makes the image etcd-tests-example of the tests and of this machine's programs, so that no registry is needed.
set -eu
sh build.sh
image=etcd-tests-example
version=$(find build-image.sh tests -maxdepth 1 -type f | sort | xargs cat | cksum | cut -d ' ' -f 1)
[ "$(docker image inspect --format '{{.Config.Labels.version}}' $image 2>/dev/null)" != "$version" ] || exit 0
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
mkdir -p "$root/opt/antithesis/test/v1" "$root/bin"
cp -r tests "$root/opt/antithesis/test/v1/etcd"
cp -r packages "$root/"
cp "$(command -v etcd)" /bin/sh "$root/bin/"
library=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
(cd / && cp -rpL --parents /usr/bin/env /usr/bin/python3 "$library" "$root")
rm -rf "$root$library"/config-*
find "$root" -type f \( -perm -100 -o -name '*.so' \) -exec ldd {} + 2>/dev/null |
    grep -o '[[:space:]]/\(usr/\)\?lib[^ ]*' | sort -u | xargs cp -L --parents --target-directory "$root"
tar --create --directory "$root" . |
    docker import --change 'ENV PATH=/bin:/usr/bin PYTHONPATH=/packages' --change "LABEL version=$version" - $image
