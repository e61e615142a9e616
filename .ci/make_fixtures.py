#!/usr/bin/env python3
"""Makes the fixtures of a release: everything that its `veil` stores, in one archive.

    unshare --map-root-user --net --uts .ci/make_fixtures.py PATH/TO/veil system/tests/it/released/NAME.tar.gz

In its own namespaces, it has the default ports to itself, and sessions do not name this machine. All keys are made here
and protect nothing. `system/tests/it/released/mod.rs` describes the archive.
"""

import fcntl
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tarfile
import time
import urllib.request
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

VEIL, ARCHIVE = (Path(argument).resolve() for argument in sys.argv[1:3])
# The ledger of a watched folder contains this path.
WORK = Path("/tmp/veil-fixture")
ENV = {"VEIL_HOME": "home", "VEIL_PASSPHRASE": "open sesame"}
# One transparent pixel.
WEBP = b"RIFF\x1a\0\0\0WEBPVP8L\r\0\0\0/\0\0\0\x10\x07\x10\x11\x11\x88\x88\xfe\x07\0"


def has_command(name: str) -> bool:
    return subprocess.run([VEIL, name, "--help"], capture_output=True, check=False).returncode == 0


# The first release has no peers, and no invitations.
FIRST = not has_command("peer")
VERSION = tuple(map(int, subprocess.check_output([VEIL, "--version"]).split()[1].split(b".")))
SIZE = "--nodes" if FIRST else "--size"
COVER = [] if FIRST else ["--cover", "cover.png"]
Process = subprocess.Popen[bytes]
running: list[Process] = []


def png(name: str, width: int, height: int, seed: int) -> None:
    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    rows = b"".join(b"\0" + bytes([seed, y // 8 * 8 % 256, 90]) * width for y in range(height))
    head = chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0))
    Path(name).write_bytes(b"\x89PNG\r\n\x1a\n" + head + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))


def start(user: str, *words: str) -> Process:
    env = ENV | ({"VEIL_USER": user} if user else {})
    running.append(subprocess.Popen([VEIL, *words], env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE))
    return running[-1]


def veil(user: str, *words: str, fails: bool = False) -> Any:
    process = start(user, *words, *([] if "--json" in words else ["--json"]))
    printed = process.communicate()[0]
    if (process.returncode != 0) != fails:
        sys.exit(f"{user}: veil {' '.join(words)} has ended with {process.returncode}")
    return json.JSONDecoder().raw_decode(printed.decode())[0] if printed else None


def operator(*words: str, fails: bool = False) -> Any:
    return veil("", *words, "--operator", str(Path(ENV["VEIL_CA"]).with_name("operator")), fails=fails)


def until(holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.05)


def kill(*processes: Process) -> None:
    for process in processes:
        process.kill()
        process.wait()


def start_nodes(cluster: str, *snapshot_every: int) -> list[Process]:
    nodes = []
    for number, every in enumerate(snapshot_every, 1):
        config = Path(f"{cluster}/n{number}/node.toml")
        # With a long lease, a leader without followers still appends.
        raft = f'\n[raft]\nheartbeat = "50ms"\nlease = "5s"\nsnapshot_every = {every}\n[sealing]\nthreads = 1\nqueue = 8\n'
        config.write_text(config.read_text().split("\n[raft]")[0] + raft)
        nodes.append(start("", "node", "--config", str(config)))
    ENV["VEIL_CA"] = f"{cluster}/ca.pem"
    ENV["VEIL_NODES"] = ",".join(f"127.0.0.1:{7101 + at}" for at in range(len(nodes)))
    veil("", "leader", "--timeout", "60s")
    return nodes


def seal(owner: str, photo: str, *grants: str) -> str:
    output = photo.replace(".png", ".sealed.png") if photo == "lake.png" else "other.png"
    Path("other.png").unlink(missing_ok=True)
    return str(veil(owner, "seal", photo, "-o", output, *COVER, *(f"--for={grant}" for grant in grants))["image"])


def view(user: str, sealed: str = "lake.sealed.png") -> None:
    Path("opened.png").unlink(missing_ok=True)
    veil(user, "view", sealed, "-o", "opened.png")


def ask(user: str, image: str, views: str, fails: bool = False) -> None:
    words = ["ask", image, views] if FIRST else ["request", "anna", image, "--views", views]
    veil(user, *words, "--note", "for the wall", fails=fails)


def live(lake: str, n: int) -> None:
    """Gives every kind of command, and some that are refused."""
    carl, dora, family, club = f"carl{n}", f"dora{n}", f"family{n}", f"club{n}"
    veil(carl, "register", carl, "--no-password")
    veil(dora, "register", dora, "--no-password")
    Path("password").write_text("battery staple")
    veil(carl, "passwd", "--key", "--new-password-file", "password")
    veil(dora, "rekey")
    veil(dora, "logout")
    veil(dora, "login", dora)
    veil(dora, "login", dora)
    veil(dora, "sessions", "--json", "revoke-others")
    # A session that seems to end soon is renewed.
    session = Path(f"home/users/{dora}.session")
    session.write_text(f"{session.read_text().split()[0]}\n{int(time.time() + 3600) * 1000}\n")

    veil("anna", "group", "create", family)
    veil("ben", "group", "create", family, fails=True)
    for user in ("ben", carl, dora):
        veil(user, "group", "ask", family)
    veil("ben", "group", "accept", family, carl, fails=True)
    veil("anna", "group", "accept", family, "ben")
    veil("anna", "group", "accept", family, carl)
    veil("anna", "group", "admin", family, "anna", "--revoke", fails=True)
    veil("anna", "group", "admin", family, "ben")
    party = seal("anna", "party.png", f"{carl}=1")
    veil("anna", "grant", party, family, "3", "--group")
    for user in (carl, carl, "ben", "anna"):
        view(user, "other.png")
    veil("anna", "group", "remove", family, carl)

    # The admin of this group is succeeded, and then it ends with a grant and an open request.
    veil("anna", "group", "create", club)
    for user in ("ben", carl, dora):
        veil(user, "group", "ask", club)
    veil("anna", "group", "accept", club, "ben")
    veil("anna", "group", "refuse", club, carl)
    veil("anna", "grant", party, club, "2", "--group")
    veil("anna", "group", "leave", club)
    veil("ben", "group", "leave", club)

    for user in ("ben", carl, dora):
        ask(user, party, "4")
    ask("anna", party, "1", fails=True)
    veil("anna", "answer", party, dora, "2")
    veil("anna", "answer", party, carl, "refuse")
    veil("ben", "grant", lake, dora, "1", fails=True)
    veil("anna", "grant", lake, "nobody", "1", fails=True)
    gone = seal("anna", "party.png", f"{dora}=1")
    ask(carl, gone, "1")
    veil("anna", "withdraw", gone)
    veil(carl, "inbox", "--ack")
    view("ben")


def use_devices(lake: str) -> None:
    """Leaves what only later releases store."""
    operator("cluster", "limits", "--set", "images-per-user=4000")
    operator("cluster", "registration", "invited")
    Path("invitation").write_text(veil("anna", "invite")["invitation"])
    cluster = {name: ENV.pop(name) for name in ("VEIL_CA", "VEIL_NODES")}
    veil("", "join", veil("anna", "invite", "--ca", "three/ca.pem")["invitation"], "erik", "--no-password",
         "--as", "friends", "--home", "joined")
    ENV.update(cluster)
    veil("anna", "rules", "--for", "ben=2", "--for-contacts", "1")
    veil("anna", "block", "dora1")
    veil("anna", "keepers", "add", "ben")

    Path("watched").mkdir()
    png("watched/before.png", 32, 24, 3)
    peer = start("anna", "peer", "--json", "--watch", "watched", "--limit", "100kB/s")
    assert peer.stdout is not None
    next(line for line in peer.stdout if b"watching" in line)
    shutil.copy("party.png", "watched/party.png")
    sealed = json.loads(next(line for line in peer.stdout if b'"sealed"' in line))["image"]
    veil("anna", "grant", sealed, "ben", "1")
    fetch = start("ben", "fetch", sealed, "-o", "fetched.png")
    part = Path("fetched.png.part")
    until(lambda: part.exists() and any(part.read_bytes()))
    kill(fetch)
    peer.send_signal(signal.SIGTERM)
    peer.wait()
    Path("fetched.id").write_text(sealed)
    # The picture cannot be written, so the view stays pending.
    veil("anna", "grant", lake, "carl2", "2")
    reader, writer = os.pipe()
    os.close(reader)
    subprocess.run([VEIL, "view", "lake.sealed.png", "--user", "carl2", "-o", "-"], env=ENV, stdout=writer, check=False)


def back_up(suffix: str) -> None:
    veil("", "cluster", "backup", "albums", "-o", f"albums/backup{suffix}.tar")
    operator("directory", "dump", "-o", f"albums/dump{suffix}.json")


def agree_to_keep(keeper: str, owner: str) -> None:
    """Only the page stores this."""
    base, ticket = start(keeper, "open", "--print").communicate()[0].decode().split()[0].split("open#")
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    headers = {"Content-Type": "application/json"}
    browser.open(urllib.request.Request(f"{base}session", json.dumps({"ticket": ticket}).encode(), headers))
    page = browser.open(f"{base}mine").read().decode()
    [headers["X-Veil-Change"]] = re.findall(r'name="change" content="(.*?)"', page)
    browser.open(urllib.request.Request(f"{base}keep-for", json.dumps({"whom": owner}).encode(), headers))


def share_album() -> None:
    """Leaves a cluster with an album, a WebP photo, a paired device, a keeper, and backups."""
    ENV["VEIL_HOME"] = "home-of-albums"
    veil("", "cluster", "init", "albums", SIZE, "3")
    nodes = start_nodes("albums", 16, 20_000, 20_000)
    for user in ("anna", "ben", "carl"):
        veil(user, "register", user, "--no-password")
    # Sealed photos only go into a library that a peer has made.
    peers = [start("anna", "peer", "--json")]
    assert peers[0].stdout is not None
    next(line for line in peers[0].stdout if b'"online"' in line)

    def add(photo: str) -> None:
        veil("anna", "seal", photo, "-o", f"albums/{photo}.sealed.png", *COVER, "--album", "Été", "--for=ben=3")
        view("ben", f"albums/{photo}.sealed.png")

    add("lake.png")
    add("party.png")
    # It was opened, so only anna's device knows that it is not just used up.
    veil("anna", "revoke", "albums/party.png.sealed.png", "ben")
    back_up("-before-webp")
    Path("dot.webp").write_bytes(WEBP)
    add("dot.webp")
    veil("ben", "album", "request", "anna", "Été", "--views", "5")

    veil("anna", "keepers", "add", "carl")
    code = veil("anna", "pair")["code"]
    peers.append(start("carl", "peer", "--keep-for", "anna"))
    cluster = {name: ENV.pop(name) for name in ("VEIL_CA", "VEIL_NODES")}
    veil("", "join", code, "--as", "friends", "--home", "paired")
    peers.append(start("", "peer", "--home", "paired"))
    ENV.update(cluster)
    libraries = [Path("home-of-albums/library/carl"), Path("paired/clusters/friends/library/anna")]
    until(lambda: all(len(list(library.glob("*.png"))) == 3 for library in libraries))
    if VERSION >= (0, 1, 4):
        kept = libraries[0] / ".veil/kept"
        until(lambda: kept.exists() and len(kept.read_text().split()[2:]) == 3)
        agree_to_keep("carl", "anna")
    for peer in peers:
        peer.terminate()
        peer.wait()
    back_up("")
    kill(*nodes)


def lose_device() -> None:
    """Leaves a cluster in which anna has locked out one of two paired devices and made a recovery code, and its backup."""
    ENV["VEIL_HOME"] = "home-of-devices"
    veil("", "cluster", "init", "devices", SIZE, "3")
    nodes = start_nodes("devices", 16, 20_000, 20_000)
    veil("anna", "register", "anna", "--no-password")
    # It fails until the cluster version has risen. The lock-out cancels this code.
    until(lambda: start("anna", "recovery-code").wait() == 0)
    Path("devices/cancelled-code").write_text(veil("anna", "recovery-code")["code"])
    for home in ("kept", "lost"):
        subprocess.run([VEIL, "join", veil("anna", "pair")["code"], "--as", "friends", "--home", home], env={}, check=True)
    lost = max(veil("anna", "devices"), key=lambda device: device["added_ms"])
    veil("anna", "devices", "lock-out", lost["device"])
    Path("devices/recovery-code").write_text(veil("anna", "recovery-code")["code"])
    # Node 1 gets all of this into its snapshot.
    for number in range(16):
        veil("anna", "group", "create", f"group{number}")
    veil("", "cluster", "backup", "devices", "-o", "devices/backup.tar")
    operator("directory", "dump", "-o", "devices/dump.json")
    kill(*nodes)


def fill_trash() -> None:
    """Leaves a cluster in which anna has deleted one of two photos, which is now in the trash of her keeper carl."""
    ENV["VEIL_HOME"] = "home-of-trash"
    veil("", "cluster", "init", "trash", SIZE, "1")
    nodes = start_nodes("trash", 20_000)
    for user in ("anna", "carl"):
        veil(user, "register", user, "--no-password")
    veil("anna", "keepers", "add", "carl")
    peers = [start("anna", "peer", "--json")]
    assert peers[0].stdout is not None
    next(line for line in peers[0].stdout if b'"online"' in line)
    party, _ = (seal("anna", photo) for photo in ("party.png", "hidden.png"))
    peers.append(start("carl", "peer", "--keep-for", "anna"))
    library = Path("home-of-trash/library/carl")
    until(lambda: len(list(library.glob("*.png"))) == 2)
    veil("anna", "delete", party)
    until(lambda: list(library.glob(".veil/deleted/*")))
    for peer in peers:
        peer.terminate()
        peer.wait()
    Path("trash/deleted.id").write_text(party)
    kill(*nodes)


def make() -> None:
    png("cover.png", 256, 128, 0)
    png("lake.png", 32, 24, 1)
    png("party.png", 32, 24, 2)
    subprocess.run([VEIL, "hide", "lake.png", "--cover", "cover.png", "-o", "hidden.png"], env=ENV, check=True)

    veil("", "cluster", "init", "one", SIZE, "1")
    nodes = start_nodes("one", 20_000)
    Path("password").write_text("correct horse")
    veil("anna", "register", "anna", "--password-file", "password")
    veil("ben", "register", "ben", "--no-password")
    lake = seal("anna", "lake.png", "ben=5")
    veil("anna", "describe", lake, "--title", "Lac d'été", "--description", "from the north shore")
    live(lake, 1)
    operator("directory", "dump", "-o", "one/dump.json")
    kill(*nodes)

    shutil.copytree("one", "one-with-snapshot")
    nodes = start_nodes("one-with-snapshot", 16)
    until(Path("one-with-snapshot/n1/data/snapshot").exists)
    view("ben")
    operator("directory", "dump", "-o", "one-with-snapshot/dump.json", *([] if FIRST else ["--force"]))
    kill(*nodes)
    shutil.copytree("home", "home-of-one")

    veil("", "cluster", "init", "three", SIZE, "3")
    for number in (1, 2, 3):
        shutil.copy("one/n1/cluster.key", f"three/n{number}")
    nodes = start_nodes("three", 16, 20_000, 50)
    operator("directory", "load", "one/dump.json")
    operator("directory", "load", "one/dump.json", "--resume")
    bad = Path("one/dump.json").read_text().replace('"group":"family1"', '"group":"x"', 1)
    Path("bad.json").write_text(bad.replace('{"user":"ben","role"', '{"user":"nobody","role"'))
    operator("directory", "load", "bad.json", "--resume", fails=True)
    operator("directory", "load", "one-with-snapshot/dump.json", "--resume", fails=True)
    for user in ("anna", "ben"):
        veil(user, "login", user)
    veil("", "cluster", "add-key", "three")
    for node in nodes:
        node.send_signal(signal.SIGHUP)
    until(lambda: start("", "cluster", "rewrap", "--operator", "three/operator").wait() == 0)
    live(lake, 2)
    if not FIRST:
        use_devices(lake)
    # Node 1 gets all of this into its snapshot, and node 3 misses the end.
    if veil("", "leader")["leader"]["id"] != 1:
        sys.exit("node 1 does not lead: try again")
    kill(nodes[2])
    for _ in range(16):
        veil("anna", "describe", lake, "--description", "from the south shore")
    view("ben")
    operator("directory", "dump", "-o", "three/dump.json")
    # The first release has this change in the log of node 1 alone. Later ones have it in the queue.
    kill(*(nodes[1:] if FIRST else nodes))
    veil("anna", "grant", lake, "ben", "9", "--timeout", "1s", fails=True)
    if has_command("album"):
        share_album()
    if has_command("devices"):
        lose_device()
    if has_command("undelete"):
        fill_trash()
    Path("time_ms").write_text(str(int(time.time() * 1000)))


def pack() -> None:
    def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
        entry.uid = entry.gid = 0
        entry.uname = entry.gname = ""
        return entry if entry.isfile() or entry.isdir() else None

    for scrap in ("other.png", "opened.png", "bad.json", "password", "cover.png"):
        Path(scrap).unlink(missing_ok=True)
    with tarfile.open(ARCHIVE, "w:gz") as archive:
        archive.add(".", filter=anonymous)


def isolate() -> None:
    """Brings up the loopback interface, and names the host."""
    if [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))] or os.getuid() != 0:
        sys.exit(__doc__)
    with socket.socket() as any_socket:
        set_flags, up = 0x8914, 1
        fcntl.ioctl(any_socket, set_flags, struct.pack("16sH22x", b"lo", up))
    socket.sethostname("fixture")


isolate()
WORK.mkdir(mode=0o700)
try:
    os.chdir(WORK)
    try:
        make()
    finally:
        kill(*running)
    pack()
finally:
    shutil.rmtree(WORK)
