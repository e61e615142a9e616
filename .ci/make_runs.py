#!/usr/bin/env python3
"""Records what a release's `evaluation` gives: a run for each way to pass, fail and be inconclusive, and drawn schedules.

    .ci/make_runs.py PATH/TO/evaluation evaluation/tests/it/released/NAME [CASE...]

It writes NAME.tar.gz and NAME-long.tar.xz, which `recorded.rs` in that folder describes. It fails unless every run has the
intended verdict and reason. It needs root, FUSE, Docker with Compose, and etcd. CASE is a pattern such as 'fail-*'.
"""

import gzip
import io
import json
import lzma
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
import tomllib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fnmatch import fnmatch
from pathlib import Path

SYSTEM = Path(__file__).resolve().parent.parent / "evaluation/tests/it/released/system"
EVALUATION, ARCHIVE = (Path(argument).resolve() for argument in sys.argv[1:3])
# A busy machine can change a verdict.
ATTEMPTS = 3
# Large, or only for people.
UNUSED = ("figures", "data", "sources", "*.html", "*.md", "*.hlog", "node.toml", "server.json", "peers", "key", "compose*")

Edit = Callable[[Path], object]


@dataclass
class Case:
    """A command, and a part of its reasons. The signals are sent during the load, two seconds apart."""

    command: str
    reason: str = ""
    signals: tuple[signal.Signals, ...] = ()
    # Changes the recording, for what a correct Veil or a healthy machine does not do on demand.
    edit: Edit | None = None


def change(file: str, how: Callable[[bytes], bytes]) -> Edit:
    return lambda run: (run / file).write_bytes(how((run / file).read_bytes()))


def evidence(row: str) -> Edit:
    return change("evidence.csv", lambda rows: rows + f"{row}\n".encode())


def unread(why: str) -> Edit:
    """After its header, the file has no directories, and the reason of each of three nodes."""
    silent = b"".join(bytes([node, len(why)]) + why.encode() for node in (1, 2, 3))
    return change("readback.bin", lambda old: old[:9] + b"\0\3" + silent)


def faults(*each: str) -> str:
    return "".join(f" --fault {fault}" for fault in each)


VEIL, STORE, NAMED = "run veil.toml", "run store.toml", "run named.toml"
FLOWS, COMMANDS, CHECK = "run flows.toml", "run commands.toml", "--set check.stocked.command"
DEFECT, WORKLOAD = "--set vars.defect", "--set workload.name"
KILL, CUT = "--fault kill:n1@500ms+200ms", "--fault partition:n1@500ms+500ms"
OWN = "--fault own:n1@500ms --set node.faults.own.inject"
MANY_NAMES = " ".join(f"--set 'client.http.r{n}.request=GET /r'" for n in range(21))
# Each name begins with the verdict.
RUNS = {
    "pass-veil": Case(f"{VEIL} --mix everything --fault kill:leader@1s+500ms --limit 'fault[*].elect < 2s'"),
    "pass-triggers": Case(
        f"{VEIL} --set cluster.nodes=5 --duration 10s"
        + faults("ring@1s+1s", "kill:n1+n3@1s+1s,after=heal", "pause:same@1s+1s,after=heal,wait=100ms")
        + faults("groups@6s+1s,groups=n1+n2/n3+n4+n5")
    ),
    "pass-peers": Case(f"{VEIL} --driver process --duration 5s --rate 4 --mix fetch=1 --fault pause:peer@1s+500ms"),
    "pass-check-not-required": Case(f"{VEIL} --set pass.history=[]", edit=lambda run: (run / "readback.bin").unlink()),
    "pass-no-implied-limits": Case(f"{NAMED} {DEFECT}=errors --set pass.implied=[]"),
    "pass-named": Case(f"{NAMED} {KILL} --duration 4s --limit 'search.p50 < 1s' --limit 'memory < 1GiB'"),
    "pass-many-names": Case(f"{NAMED} {MANY_NAMES} --rate 40"),
    "pass-flows": Case(f"{FLOWS} --fault pause:n1@500ms+300ms --limit 'visit.p50 < 2s'"),
    "pass-commands": Case(COMMANDS),
    "pass-queue": Case(f"{STORE} {WORKLOAD}=queue --fault pause:n1@500ms+300ms"),
    "pass-own-fault": Case(f"""{STORE} {OWN}='["true"]'"""),
    "pass-disk-faults": Case(
        f"{STORE} --duration 8s" + faults("slow_sync:n1@1s+500ms", "disk_hang:n1@2s+500ms,stall=200ms", "power_cut:n1@4s+200ms")
    ),
    "pass-compose": Case(
        """run compose/scenario.toml --set 'node.services=["etcd1","etcd2"]' --set vars.serializable=false"""
        " --set fault=[] --rate 10 --duration 8s --fault pause:etcd3@1s+500ms"
    ),
    "pass-capacity": Case(f"{NAMED} {DEFECT}=slow --capacity --rate 10..40 --duration 2s --limit 'p50 < 200ms'"),
    # Nearly all requests are shed, so that the history is regular, and compresses.
    "pass-long": Case(
        f"{NAMED} {DEFECT}=slow --mix search=1 --rate 125000 --duration 17s --set load.max_in_flight=1"
        """ --fault pause:n1@8s+1s --set 'pass.implied=["whole_history"]' --limit 'p50 < 30s'"""
    ),
    "fail-lost": Case(f"{STORE} {DEFECT}=forgets", "writes were lost"),
    "fail-lost-before-fault": Case(f"{STORE} {DEFECT}=no-sync --fault power_cut:n1@1s+200ms", "before the power cut"),
    "fail-lost-during-fault": Case(f"{STORE} {DEFECT}=forgets --fault throttle:n1@100ms+2500ms,share=0.9", "during the"),
    "fail-lost-after-fault": Case(f"{STORE} {DEFECT}=forgets {KILL}", "after the kill"),
    "fail-queue": Case(f"{STORE} {DEFECT}=forgets {WORKLOAD}=queue", "check consistency"),
    "fail-unique-ids": Case(f"{STORE} {WORKLOAD}=unique-ids {KILL}", "before any fault"),
    "fail-mutex": Case(f"{STORE} {WORKLOAD}=mutex", "check consistency"),
    "fail-register": Case(
        f"{STORE} {DEFECT}=first-write-wins {WORKLOAD}=cas-register --set workload.keys=1 --mix read=1,write=1", "lost write"
    ),
    "fail-diverged": Case(f"{STORE} --set cluster.nodes=2", "the replicas diverged"),
    "fail-veil-lost": Case(VEIL, "check no_lost_ack", edit=change("readback.bin", lambda old: old.replace(b"u000", b"x000"))),
    # That byte is in the hash of the first node.
    "fail-veil-diverged": Case(
        VEIL, "check converged", edit=change("readback.bin", lambda old: old[:38] + bytes([old[38] ^ 1]) + old[39:])
    ),
    "fail-veil-silent": Case(VEIL, "n1 no longer serves", edit=unread("no answer")),
    "fail-crash": Case(f"{STORE} {DEFECT}=crash", "n1 crashed"),
    "fail-crash-before-fault": Case(f"{STORE} {DEFECT}=crash --fault pause:n1@2500ms+100ms", "n1 crashed"),
    "fail-no-restart": Case(f"{STORE} {DEFECT}=no-restart {KILL}", "n1 did not start again"),
    "fail-not-serving": Case(f"{STORE} {DEFECT}=stuck", "no longer serves"),
    "fail-not-recovered": Case(f"{NAMED} {DEFECT}=stuck --duration 6s --fault pause:n1@700ms+200ms", "every healed fault"),
    "fail-outage": Case(f"{STORE} {DEFECT}=outage --duration 14s", "outage without a fault"),
    "fail-leak": Case(f"{STORE} {DEFECT}=leak --duration 7s", "file descriptors leak"),
    "fail-limits": Case(f"{VEIL} {KILL} --limit 'view.p99 < 1ms' --limit 'elections == 9'", "is not met"),
    "fail-limit-without-samples": Case(f"{VEIL} --mix view=100000,seal=1 --limit 'seal.p99 < 1s'", "was due"),
    "fail-resources": Case(f"{NAMED} --limit 'memory < 1MiB' --limit 'n1.open_files.mean < 2'", "memory < 1MiB"),
    "fail-aborted": Case(f"{NAMED} {DEFECT}=errors --duration 9s --limit 'failed == 0' --abort-on-fail", "--abort-on-fail"),
    "fail-half-answered": Case(f"{STORE} {DEFECT}=errors", "ok_ratio >= 0.5"),
    "fail-every-stage": Case(
        f"""{STORE} {DEFECT}=stuck --set 'load.stages=[{{for="2s",rate=10}},{{for="2s",rate=10}}]'""", "every stage"
    ),
    "fail-named-errors": Case(f"{NAMED} {DEFECT}=errors", "too many requests failed"),
    "fail-flow-limit": Case(f"{FLOWS} --set client.http.list.expect=404 --limit 'visit.failed == 0'", "visit.failed"),
    "fail-violation": Case(f"{FLOWS} {DEFECT}=forgets", "the shelf is empty"),
    "fail-check": Case(f"""{FLOWS} {CHECK}='["echo", "none"]' --set check.stocked.when=always""", "stocked"),
    "fail-log-pattern": Case(f"{FLOWS} {DEFECT}=no-restart {KILL} --set logs.patterns.stale-lock=locked", "stale-lock"),
    "fail-command": Case(f"{COMMANDS} {DEFECT}=exit", "exit"),
    "fail-assertion": Case(f"{COMMANDS} {DEFECT}=assertion", "stocked"),
    "fail-hunt": Case(f"hunt store.toml {DEFECT}=no-restart --only kill --shrink-limit 0s --jobs 1", "did not start again"),
    "fail-hunt-calls": Case("hunt calls.toml --only reset_call --time-limit 4m --jobs 1", "booked-once"),
    "fail-hunt-learned": Case(
        "hunt notes.toml --rules rules.toml --set vars.bug=on --only restart --shrink-limit 0s --jobs 1", "learned from"
    ),
    "fail-trial": Case(f"{NAMED} {DEFECT}=stuck --set client.timeouts.convergence=3s --fault pause:n1@0s+2s,after=steady"),
    "pass-trials": Case(f"{NAMED}" + faults("kill:n1@0s+200ms,after=steady", "pause:n1@0s+300ms,after=steady")),
    "inconclusive-call": Case("run calls.toml --fault 'kill:n1@0s+1s,before_call=n1 -> n2: GET /refunds,within=1s'", "did not come"),
    "inconclusive-own-check": Case(f"""{FLOWS} {CHECK}='["false"]'""", "stocked"),
    "inconclusive-command": Case(f"{COMMANDS} --set workload.timeout=100ms"),
    "inconclusive-interrupted": Case(f"{STORE} --duration 9s", "stopped by the user", (signal.SIGINT,)),
    "inconclusive-killed": Case(f"{STORE} --duration 9s", "the run is not complete", (signal.SIGKILL,)),
    "inconclusive-late": Case(f"{NAMED} --duration 7s --set load.timeout=9s", "fell behind", (signal.SIGSTOP, signal.SIGCONT)),
    "inconclusive-client": Case(f"{STORE} {DEFECT}=malformed {WORKLOAD}=cas-register", "the run is not complete"),
    "inconclusive-history": Case(VEIL, "history is incomplete", edit=change("history.bin", lambda old: old[:-1])),
    "inconclusive-no-requests": Case(VEIL, "has no requests", edit=change("history.bin", lambda old: old[:9])),
    "inconclusive-checks": Case(VEIL, "checks could not be completed", edit=lambda run: (run / "readback.bin").unlink()),
    "inconclusive-not-exercised": Case(f"""{VEIL} --set 'pass.history=["sessions"]'""", "check sessions could not"),
    "inconclusive-operator": Case(
        VEIL, "--operator DIR", edit=unread("only an operator may read the directory back: add --operator DIR")
    ),
    "inconclusive-limit": Case(f"{VEIL} --fault kill:leader@2900ms --limit 'fault[*].recover < 5s'", "could not be decided"),
    "inconclusive-never-injected": Case(VEIL + faults("kill:n2@1s", "kill:n3@2s,when=healthy"), "was never injected"),
    "inconclusive-fault-failed": Case(f"""{STORE} {OWN}='["false"]'""", "not complete: fault 0"),
    "inconclusive-no-effect": Case(f"{STORE} {WORKLOAD}=load --set cluster.nodes=2 {CUT}", "touched nothing"),
    "inconclusive-contradicted": Case(f"{STORE} {DEFECT}=pretends {WORKLOAD}=load --fault kill:n1@500ms+1s", "contradicted"),
    "inconclusive-bypassed": Case(f"{VEIL} {CUT}", "was bypassed", edit=evidence("0,partition,1,n1,bypassed,,by n2")),
    "inconclusive-unverified": Case(f"{VEIL} {CUT}", "not be verified", edit=evidence("0,partition,1,n1,unverified,,")),
    "inconclusive-damaged-files": Case(
        f"{STORE} {DEFECT}=late-crash --duration 9s --set pass.implied=[] --fault bit_rot:n1@500ms+200ms,files=spare",
        "with damaged files",
    ),
    "inconclusive-shifted-clock": Case(
        f"{NAMED} {DEFECT}=stuck --fault clock:n1@200ms+500ms,ahead=9s",
        "the shifted clock",
        edit=evidence("0,clock,1,n1,absolute_waits,1,"),
    ),
}

PORTABLE = "kill,stop,restart,pause,throttle,ignore,partition,halves,one_way,bridge,flapping,link,groups,ring"
MACHINE = "clock,power_cut,disk_full,disk_hang,disk_error,bit_rot,slow_sync"
# Only what these print is kept. The schedules that a hunt draws may change.
SEARCHES = {
    "search-accept": "hunt accept.toml --only kill --jobs 1 --time-limit 40s --shrink-limit 0s --keep-going",
    "search-replay": f"replay store.toml {DEFECT}=no-restart {KILL} --jobs 1 --runs 1",
}
CHAOS = '[chaos]\nbetween = ["1m", "9m"]\nevery = "8s"\n'
LISTED = f"{CHAOS}faults = {json.dumps(f'{PORTABLE},{MACHINE}'.split(','))}\n"
CUSTOM = """workload.name = "set"
client.command = ["sleep", "9"]
node = { command = ["sleep", "9"], folder = "/", faults.own = { inject = ["true"], heal = ["true"] } }
"""
SCHEDULES = {
    "chaos-process": CHAOS,
    "chaos-simulated": f'cluster = {{ driver = "simulated", nodes = 5, disk = "64MiB" }}\n{CHAOS}',
    "chaos-listed": f"cluster.nodes = 5\n{LISTED}",
    "chaos-custom": CUSTOM + CHAOS,
    "chaos-custom-listed": f'cluster.nodes = 4\n{CUSTOM}{CHAOS}faults = ["ring", "own", "kill", "slow_sync", "groups"]\n',
    "chaos-spread": '[[fault]]\ndo = "kill"\nevery = "1m"\nbetween = ["1m", "9m"]\nspread = "30s"\nheal = "1s"\n',
}


def evaluation(folder: Path, command: str, meanwhile: Callable[[subprocess.Popen[bytes]], None] | None = None) -> None:
    with (folder / "stdout").open("w") as out, (folder / "stderr").open("a") as errors:
        arguments = [str(EVALUATION), *shlex.split(command)]
        with subprocess.Popen(arguments, cwd=folder, stdin=subprocess.DEVNULL, stdout=out, stderr=errors) as process:
            if meanwhile:
                meanwhile(process)


def written(process: subprocess.Popen[bytes], folder: Path, name: str) -> Path:
    """Waits for a file in the run directory."""
    while process.poll() is None:
        for file in folder.glob(f"reports/*/{name}"):
            if file.stat().st_size:
                return file
        time.sleep(0.005)
    raise ValueError(f"there is no {name}")


def hide_machine(folder: Path) -> None:
    for file in folder.rglob("*"):
        if file.suffix in (".json", ".toml", ".csv", ".txt") or file.name == "stdout":
            text = file.read_text().replace(str(folder), ".")
            text = re.sub(r'"(os|kernel|cpu|engine)": ".*"', r'"\1": "unknown"', text)
            file.write_text(text)


def record_run(name: str, folder: Path, to: Path) -> None:
    case = RUNS[name]

    def send_signals(process: subprocess.Popen[bytes]) -> None:
        for number in case.signals:
            written(process, folder, "run.unfinished.json")
            time.sleep(2)
            process.send_signal(number)

    if "compose" in name:
        evaluation(folder, "init etcd-compose compose")
        change("compose/compose.yaml", lambda old: old + b"networks: {default: {internal: true}}\n")(folder)
    if "learned" in name:
        evaluation(folder, "learn notes.toml --duration 3s")
    evaluation(folder, f"{case.command} --json", send_signals)
    [run] = folder.glob("reports/*")
    hide_machine(folder)
    shutil.copytree(run, to, ignore=shutil.ignore_patterns(*UNUSED))
    if "learned" in name:
        shutil.copy(folder / "rules.toml", to)
    if case.edit:
        case.edit(to)
    elif not case.signals:
        (to / "arguments").write_text("\n".join(shlex.split(case.command)))
    if case.command.startswith("hunt"):
        (to / "hunt.json").write_text(json.dumps({"hunt": json.loads((folder / "stdout").read_text())["hunt"]}))
    # The expected files must follow from what is kept.
    for events in list(to.rglob("events.csv")):
        evaluation(folder, f"report {events.parent}")
    result = json.loads((to / ("capacity.json" if "--capacity" in case.command else "summary.json")).read_text())
    if not name.startswith(result["verdict"]) or case.reason not in " ".join(result.get("reasons", [])):
        raise ValueError(f"{result['verdict']}: {result.get('reasons') or result.get('reason')}")


def record_search(name: str, folder: Path, to: Path) -> None:
    evaluation(folder, f"{SEARCHES[name]} --json")
    hide_machine(folder)
    arguments = shlex.split(SEARCHES[name])
    printed = json.dumps({arguments[0]: json.loads((folder / "stdout").read_text())[arguments[0]]})
    if "the data folder is locked" not in printed:
        raise ValueError(f"it has found nothing: {printed}")
    to.mkdir()
    (to / "printed.json").write_text(printed)
    (to / "arguments").write_text("\n".join(arguments))


def record_schedules(name: str, folder: Path, to: Path) -> None:
    def keep(process: subprocess.Popen[bytes]) -> None:
        text = written(process, folder, "scenario.toml").read_text()
        process.terminate()
        (to / f"drawn/{tomllib.loads(text)['seed']}.toml").write_text(text)

    (to / "drawn").mkdir(parents=True)
    (to / "given.toml").write_text(f'version = 1\nload.stages = [{{ for = "10m", rate = 1 }}]\n{SCHEDULES[name]}')
    for seed in (1, 2, 2**63 - 1):
        evaluation(folder, f"run {to}/given.toml --seed {seed}", keep)
        shutil.rmtree(folder / "reports", ignore_errors=True)


def record(to: Path) -> bool:
    recorder = record_run if to.name in RUNS else record_search if to.name in SEARCHES else record_schedules
    for _ in range(ATTEMPTS):
        with tempfile.TemporaryDirectory() as scratch:
            folder = shutil.copytree(SYSTEM, Path(scratch, "system"))
            try:
                recorder(to.name, folder, to)
                return True
            except (OSError, ValueError) as error:
                print(f"{to.name}: {error}", *(folder / "stderr").read_text().splitlines()[-2:], sep="\n  ", flush=True)
                shutil.rmtree(to, ignore_errors=True)
    return False


def pack(folders: list[Path]) -> bytes:
    files = [(file, file.relative_to(folder.parent)) for folder in folders for file in folder.rglob("*") if file.is_file()]
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        # Files of one name are alike, so this order compresses best.
        for file, name in sorted(files, key=lambda pair: (pair[1].name, pair[1])):
            if not any(fnmatch(part, pattern) for part in name.parts for pattern in UNUSED):
                entry = tarfile.TarInfo(str(name))
                entry.size = file.stat().st_size
                archive.addfile(entry, io.BytesIO(file.read_bytes()))
    return packed.getvalue()


def main(work: Path) -> None:
    names = [name for name in (*RUNS, *SEARCHES, *SCHEDULES) if any(fnmatch(name, case) for case in sys.argv[3:] or ["*"])]
    folders, long = [work / name for name in names], work / "pass-long"
    with ThreadPoolExecutor(3) as pool:
        if failed := [name for name, is_done in zip(names, pool.map(record, folders), strict=True) if not is_done]:
            sys.exit(f"not as intended: {' '.join(failed)}")
    Path(f"{ARCHIVE}.tar.gz").write_bytes(gzip.compress(pack([SYSTEM, *(one for one in folders if one != long)])))
    if long in folders:
        # A shed request takes 16 or 20 bytes, and its number and time rise steadily.
        filters = [{"id": lzma.FILTER_DELTA, "dist": 80}, {"id": lzma.FILTER_LZMA2}]
        Path(f"{ARCHIVE}-long.tar.xz").write_bytes(lzma.compress(pack([long]), filters=filters))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary))
