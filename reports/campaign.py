#!/usr/bin/env python3
"""Measures the headline figures of Veil beside etcd, and writes their tables and plots to reports/reference.

    reports/campaign.py [--output DIR] [--resume RUNS] [--only SCENARIO]

It takes an hour, and needs `etcd` in PATH and a machine that does nothing else. The scenarios are in
loadgen/scenarios/campaign, and docs/performance.md explains the method.
"""

import argparse
import csv
import json
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import mean
from subprocess import DEVNULL, PIPE

ROOT = Path(__file__).resolve().parent.parent
EVALUATION = ["cargo", "run", "--quiet", "--release", "-p", "evaluation", "--"]

# The figures that each scenario is run for, as experiment.csv names them.
PAUSE, KILL, CUT = ([f"{fault}.downtime.{q}" for q in ("p50", "max")] for fault in ("pause", "kill", "ignore"))
SCENARIOS = {
    "failover": PAUSE + KILL,
    "etcd-defaults": PAUSE + KILL,
    "cut": CUT,
    "distance": ["discover.p50", "grant.p50", *PAUSE],
    "throughput": ["throughput", "p99", "cpu", "generator cpu"],
    "throughput-puts": ["throughput", "p99", "cpu", "generator cpu"],
    "sustained": ["throughput", "last minute", "p99", "cpu", "node RSS"],
    "sustained-puts": ["throughput", "last minute", "p99", "cpu", "node RSS"],
}
PLOTS = "figures/experiment-ecdf*.png"
# What reports/reference keeps of a run directory; the rest is large.
KEPT = ("*.csv", "*.md", "*.html", "*.json", "*.toml", "*.hlog", "figures/*.png", "nodes/*/log.txt")
IDLE_S = 20


def output_of(*command: str | Path) -> str:
    """What a command prints."""
    return subprocess.run(command, cwd=ROOT, check=True, capture_output=True, text=True).stdout.strip()


def rows(path: Path) -> list[dict[str, str]]:
    """The rows of a CSV file."""
    with path.open(newline="") as file:
        return list(csv.DictReader(file))


def table(head: list[str], body: list[list[str]]) -> str:
    """A table in Markdown."""
    return "".join(f"| {' | '.join(cells)} |\n" for cells in [head, ["---"] * len(head), *body])


def number(value: str | float) -> str:
    """A number with three significant digits, or all of its whole part."""
    value = float(value)
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def run(scenario: str, runs: Path, *options: str) -> Path:
    """Runs a scenario, unless it was run before, and returns its folder. Any verdict is a result."""
    if runs.exists():
        return next(runs.iterdir())
    command = [*EVALUATION, "run", scenario, "--output", str(runs), *options]
    if subprocess.run(command, cwd=ROOT, check=False).returncode not in (0, 1, 3):
        sys.exit(f"campaign: {scenario} could not be run")
    return next(runs.iterdir())


def keep(folder: Path, to: Path, patterns: tuple[str, ...]) -> None:
    """Replaces a folder with some files of another."""
    shutil.rmtree(to, ignore_errors=True)
    for path in (path for pattern in patterns for path in folder.glob(pattern)):
        copy = to / path.relative_to(folder)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)


def generator_cpu(folder: Path, throughput: float) -> float:
    """The CPU time in ms that the load generator of a run needs for an operation."""
    manifest = json.loads((folder / "run.json").read_text())
    # The seconds after the first, which is the warm-up.
    machine = [one for one in rows(folder / "machine.csv") if one["metric"] == "own_cpu_percent"]
    whole = [float(one["value"]) for one in machine if 1.5 < float(one["to_s"]) < manifest["load_s"] + 0.1]
    nodes = [one for one in rows(folder / "nodes.csv") if 1.5 < float(one["at_s"]) < manifest["load_s"] + 0.1]
    percent: float = mean(whole) * manifest["machine"]["cores"]
    percent -= mean(float(one["cpu_percent"]) for one in nodes) * len(manifest["nodes"])
    return 10 * percent / throughput


def last_minute(folder: Path, _throughput: float) -> float:
    """The throughput in the last minute of a run, in percent of that in the first."""
    end_s = json.loads((folder / "run.json").read_text())["load_s"]
    series = [(float(row["from_s"]), float(row["ok"])) for row in rows(folder / "timeseries.csv")]
    first, last = (mean(ok for at_s, ok in series if begin <= at_s < begin + 60) for begin in (0, end_s - 60))
    return 100 * last / first


def memory(folder: Path, _throughput: float) -> float:
    """The most memory that one node of a run has used, in MB."""
    return max(int(row["memory_bytes"]) for row in rows(folder / "nodes.csv")) / 1e6


# The figures that experiment.csv lacks, with their units.
DERIVED = {"generator cpu": (generator_cpu, "ms"), "last minute": (last_minute, "%"), "node RSS": (memory, "MB")}


def derive(figure: str, experiment: Path) -> dict[str, str]:
    """The mean of such a figure, by combination."""
    of_run, unit = DERIVED[figure]
    values: dict[str, list[float]] = defaultdict(list)
    for row in rows(experiment / "runs.csv"):
        if row["figure"] == "throughput":
            values[row["combination"]].append(of_run(experiment / "runs" / row["run"], float(row["value"])))
    return {combination: f"{number(mean(all_runs))} {unit}" for combination, all_runs in values.items()}


def section(name: str, experiment: Path) -> str:
    """The table and the plots of a scenario."""
    cells: dict[str, dict[str, str]] = defaultdict(dict)
    for row in rows(experiment / "experiment.csv"):
        interval = f" ({number(row['low'])} to {number(row['high'])})" if row["low"] else ""
        cells[row["combination"]][row["figure"]] = f"{number(row['value'])} {row['unit']}{interval}"
    figures = SCENARIOS[name]
    for figure in DERIVED.keys() & figures:
        for combination, cell in derive(figure, experiment).items():
            cells[combination][figure] = cell
    body = [[f"`{label}`", *(found.get(figure, "") for figure in figures)] for label, found in cells.items()]
    verdict = (experiment / "experiment.md").read_text().splitlines()[0].removeprefix("# ")
    plots = "".join(f"\n![{plot.stem}]({name}/figures/{plot.name})\n" for plot in sorted(experiment.glob(PLOTS)))
    return f"\n## {name}\n\n{verdict}\n\n{table(['combination', *figures], body)}{plots}"


@contextmanager
def started(command: list[str]) -> Iterator[int]:
    """Runs a command for a while. Yields its process id."""
    with subprocess.Popen(command, cwd=ROOT, stdin=PIPE, stdout=DEVNULL, stderr=DEVNULL) as process:
        try:
            yield process.pid
        finally:
            process.terminate()


def veil_commands(folder: Path) -> list[list[str]]:
    """The commands that start the three nodes of a short run again, without the run that would poll them."""
    nodes = run("default", folder, "--keep-data", "--duration", "1s", "--rate", "10").glob("nodes/n*/node.toml")
    return [[*EVALUATION, "child", "--config", str(node)] for node in nodes]


def etcd_commands(folder: Path) -> list[list[str]]:
    """The commands of three members with the default settings, on free ports."""
    with ExitStack() as sockets:
        ports = [sockets.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(6)]
    urls = [f"http://127.0.0.1:{port}" for port in ports]
    cluster = ",".join(f"n{node}={urls[node]}" for node in range(3))
    return [
        ["etcd", f"--name=n{node}", f"--data-dir={folder}/n{node}", f"--initial-cluster={cluster}"]
        + [f"--{flag}-peer-urls={urls[node]}" for flag in ("listen", "initial-advertise")]
        + [f"--{flag}-client-urls={urls[3 + node]}" for flag in ("listen", "advertise")]
        for node in range(3)
    ]


def counters(pids: list[int]) -> tuple[int, int]:
    """The CPU time of some processes in ns, and the packets on loopback."""
    threads = [thread for pid in pids for thread in Path(f"/proc/{pid}/task").iterdir()]
    loopback = next(line for line in Path("/proc/net/dev").read_text().splitlines() if line.split()[0] == "lo:")
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads), int(loopback.split()[2])


def idle(name: str, commands: list[list[str]]) -> list[str]:
    """What the idle nodes use that these commands start."""
    with ExitStack() as processes:
        pids = [processes.enter_context(started(command)) for command in commands]
        time.sleep(10)
        before = counters(pids)
        time.sleep(IDLE_S)
        busy_ns, packets = (now - then for now, then in zip(counters(pids), before, strict=True))
        memory = [Path(f"/proc/{pid}/smaps_rollup").read_text().split() for pid in pids]
    # In KiB. PSS counts the pages of the executable once, and RSS for each node.
    sizes = (sum(int(words[words.index(kind) + 1]) for words in memory) for kind in ("Pss:", "Rss:"))
    used = [f"{number(busy_ns / IDLE_S / 1e7)} %", number(packets / IDLE_S)]
    return [name, *used, *(f"{number(size * 1024 / 1e6)} MB" for size in sizes)]


def conditions(run_folder: Path) -> str:
    """The commit, the version of etcd, the date and the machine of a run."""
    manifest = json.loads((run_folder / "run.json").read_text())
    machine = manifest["machine"]
    etcd = output_of("etcd", "--version").splitlines()[0].split()[-1]
    return (
        f"Commit {manifest['commit']}, etcd {etcd}, {manifest['started'][:10]}. {machine['cpu']}, {machine['cores']} "
        f"cores, {machine['memory_bytes'] / 2**30:.0f} GiB, {machine['os']}.\n"
    )


def update(page: str, name: str, experiment: Path) -> str:
    """Replaces the section of one scenario, or adds it. It then states its own conditions."""
    head, *sections = page.split("\n## ")
    by_name = {text.split("\n")[0]: f"\n## {text}" for text in sections}
    by_name[name] = f"{section(name, experiment)}\n{conditions(next((experiment / 'runs').iterdir()))}"
    return head + "".join(by_name.get(title, "") for title in [*SCENARIOS, "idle"])


def main() -> None:
    """Runs the campaign."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--output", type=Path, default=ROOT / "reports/reference", metavar="DIR")
    parser.add_argument("--resume", type=Path, metavar="RUNS", help="run only the scenarios that this folder lacks")
    parser.add_argument("--only", choices=SCENARIOS, help="run one scenario, and replace only its section")
    arguments = parser.parse_args()
    output: Path = arguments.output
    if shutil.which("etcd") is None:
        sys.exit("campaign: etcd is not in PATH; on Debian, install etcd-server")
    # Not in /tmp, which may be memory: a sync costs nothing there.
    runs = Path(arguments.resume or tempfile.mkdtemp(prefix="campaign-", dir=ROOT / "reports")).resolve()
    tables = output / "campaign/README.md"

    names = [arguments.only] if arguments.only else SCENARIOS
    experiments = {name: run(f"loadgen/scenarios/campaign/{name}.toml", runs / name) for name in names}
    page = "# Campaign\n\nGenerated from the runs of `reports/campaign.py`. Intervals are at 95 %.\n"
    if arguments.only:
        page = update(tables.read_text() if tables.exists() else page, arguments.only, experiments[arguments.only])
    else:
        subprocess.run(["cargo", "build", "--release", "-p", "evaluation"], cwd=ROOT, check=True)
        example = run("leader-kill", runs / "leader-kill")
        resting = [idle("Veil", veil_commands(runs / "veil")), idle("etcd", etcd_commands(runs / "etcd"))]
        page += f"\n{conditions(example)}"
        page += "".join(section(name, experiment) for name, experiment in experiments.items())
        page += "\n## idle\n\n" + table(["three nodes", "CPU", "packets per second", "PSS", "RSS"], resting)
        keep(example, output / "leader-kill", KEPT)
    for name, experiment in experiments.items():
        keep(experiment, output / "campaign" / name, ("experiment.csv", "outages.csv", PLOTS))
    tables.parent.mkdir(parents=True, exist_ok=True)
    tables.write_text(page)
    print(f"tables: {tables}\nruns: {runs}")


if __name__ == "__main__":
    main()
