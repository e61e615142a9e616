#!/bin/sh
# Makes stand-ins for the images of this project from this machine's programs, so that no registry is needed.
# Prints the variables that select them: sh local-images.sh > .env
# On Debian: apt-get install python3-pip postgresql redis-server nats-server
set -eu
cd "$(dirname "$0")"
umask 022
version=$(cat local-images.sh requirements.txt | cksum | cut -d ' ' -f 1)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Copies files and folders to the same paths in the image.
copy() {
    cp --recursive --parents --dereference --preserve=timestamps --target-directory "$root" "$@"
}

programs() {
    for program; do
        path=$(PATH=/usr/bin:/bin:$PATH:/usr/sbin command -v "$program") || { echo "$program is not installed" >&2; exit 1; }
        cp "$path" "$root/bin/"
    done
}

# Adds the shared libraries that the image needs, and builds it with these instructions.
finish() {
    find "$root" -type f \( -perm -100 -o -name '*.so' \) -exec ldd {} + 2>/dev/null |
        grep -o '[[:space:]]/\(usr/\)\?lib[^ ]*' | sort -u | while read -r library; do copy "$library"; done
    tar --create --owner=0 --group=0 --directory "$root" . | docker import - "$image-files"
    printf '%s\n' "FROM $image-files" "$@" | docker build --quiet --tag "$image" -
    docker image rm "$image-files"
}

make_python() {
    programs python3
    ln -s python3 "$root/bin/python"
    library=$(/usr/bin/python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')
    copy "$library" /lib/*/libgcc_s.so.1
    rm -rf "$root$library"/config-* "$root$library/EXTERNALLY-MANAGED"
    # The Dockerfile then finds its requirements installed, and needs no network.
    /usr/bin/python3 -m pip install --quiet --target "$root/packages" --requirement requirements.txt pip
    finish 'ENV PATH=/bin PYTHONHOME=/usr PYTHONPATH=/packages' 'CMD ["python3"]'
}

make_postgres() {
    major=$(find /usr/lib/postgresql -name initdb | cut -d / -f 5 | sort -n | tail -n 1)
    home=/usr/lib/postgresql/${major:?PostgreSQL is not installed}
    for file in bin/postgres bin/initdb bin/pg_ctl bin/pg_isready bin/psql lib/plpgsql.so lib/dict_snowball.so; do
        copy "$home/$file"
    done
    copy "/usr/share/postgresql/$major" /usr/share/zoneinfo/UTC
    mkdir -p "$root/var/lib/postgresql/data" "$root/var/run/postgresql" "$root/docker-entrypoint-initdb.d"
    cat > "$root/bin/entrypoint" <<'END'
#!/bin/sh -e
[ "$1" = postgres ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
    chmod 700 "$PGDATA" || :
    find "$PGDATA" /var/run/postgresql ! -user postgres -exec chown postgres {} +
    exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    echo "${POSTGRES_PASSWORD:?}" > /tmp/password
    initdb --encoding=UTF8 --auth=trust --pwfile=/tmp/password
    echo "host all all all scram-sha-256" >> "$PGDATA/pg_hba.conf"
    echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
    pg_ctl --options="-c listen_addresses=''" start
    for file in /docker-entrypoint-initdb.d/*.sql; do
        [ ! -e "$file" ] || psql --set=ON_ERROR_STOP=1 --file="$file"
    done
    pg_ctl stop
fi
exec "$@"
END
    chmod +x "$root/bin/entrypoint"
    finish "ENV PATH=/bin:$home/bin PGDATA=/var/lib/postgresql/data TZ=UTC" 'STOPSIGNAL SIGINT' \
        'VOLUME /var/lib/postgresql/data' 'EXPOSE 5432' \
        'ENTRYPOINT ["entrypoint"]' 'CMD ["postgres"]'
}

make_redis() {
    programs redis-server redis-cli
    mkdir "$root/data"
    cat > "$root/bin/entrypoint" <<'END'
#!/bin/sh -e
[ "$1" = redis-server ] || exec "$@"
find . ! -user redis -exec chown redis {} +
exec setpriv --reuid redis --regid redis --clear-groups "$@" --protected-mode no
END
    chmod +x "$root/bin/entrypoint"
    finish 'ENV PATH=/bin' 'VOLUME /data' 'WORKDIR /data' 'EXPOSE 6379' \
        'ENTRYPOINT ["entrypoint"]' 'CMD ["redis-server"]'
}

make_nats() {
    programs nats-server
    finish 'ENV PATH=/bin' 'EXPOSE 4222' 'ENTRYPOINT ["nats-server"]'
}

for name in python postgres redis nats; do
    grep --quiet --ignore-case "${name}_IMAGE" compose.yaml || continue
    image=shop-local-$name:$version root=$scratch/$name
    if ! docker image inspect "$image" >/dev/null 2>&1; then
        mkdir -p "$root/bin" "$root/etc"
        mkdir -m 1777 "$root/tmp"
        printf '%s:x:%s::/:/bin/sh\n' root 0:0 "$name" 999:999 nobody 65534:65534 > "$root/etc/passwd"
        printf '%s:x:%s:\n' root 0 "$name" 999 nogroup 65534 > "$root/etc/group"
        programs sh cat chmod chown env find grep id locale setpriv sleep
        "make_$name" >&2
    fi
    echo "$(echo "$name" | tr '[:lower:]' '[:upper:]')_IMAGE=$image"
done
# A run removes the image that it builds. This one keeps the layers in the cache.
docker build --quiet --build-arg "PYTHON_IMAGE=shop-local-python:$version" --tag "shop-local-cache:$version" . >&2
