#!/usr/bin/env python3
"""Measures how long `evaluation hunt` takes to find each bug of the example buggy-store, beside plain [chaos].

    reports/hunt_benchmark.py --bugs stale-leader,no-fsync --time-limit 60

It prints a table in Markdown. The bug `none` is the correct store, in which nothing may be found. The method `chaos`
repeats runs of 30 s with the defaults of [chaos] and new seeds. As in a hunt, unavailability is no finding there.
"""

import argparse
import json
import runpy
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import count, product
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
EXAMPLE = ROOT / "loadgen/examples/buggy-store"
BUGS = list(runpy.run_path(str(EXAMPLE / "bugs.py"))["BUGS"])
METHODS = {
    "hunt": [],
    "random": ["--random"],
    "chaos": [
        "--duration=30s",
        "--no-tui",
        '--set=chaos.between=["1s", "20s"]',
        '--set=pass.implied=["whole_history"]',
        "--set=client.timeouts.convergence=10s",
    ],
}


@dataclass(frozen=True)
class Search:
    """One search for one bug."""

    bug: str
    method: str
    seed: int


def evaluate(args: argparse.Namespace, search: Search, verb: str, *options: str) -> str | None:
    """Runs `evaluation`, and returns what it found."""
    output = args.output / f"{search.bug}-{search.method}-{search.seed}"
    command = [args.evaluation, verb, EXAMPLE / "scenario.toml", f"--set=vars.bug={search.bug}", "--json"]
    command += [f"--output={output}", *METHODS[search.method], *options]
    done = subprocess.run(command, check=False, capture_output=True, text=True)
    if done.returncode not in (0, 1, 3):
        raise ChildProcessError(f"exit code {done.returncode}: {done.stderr.strip()}")
    return str(json.loads(done.stdout)["reasons"][0]) if done.returncode == 1 else None


def find(args: argparse.Namespace, search: Search) -> str | None:
    """Searches until the first finding. A run that began within the time limit is completed."""
    if search.method != "chaos":
        limits = [f"--time-limit={args.time_limit}s", "--shrink-limit=0s", f"--jobs={args.jobs}"]
        return evaluate(args, search, "hunt", f"--seed={search.seed}", *limits)
    deadline = time.monotonic() + args.time_limit
    seeds = count(search.seed * 1000)
    while time.monotonic() < deadline:
        if finding := evaluate(args, search, "run", f"--seed={next(seeds)}"):
            return finding
    return None


def measure(args: argparse.Namespace, search: Search) -> str:
    """The time to the finding, as the table shows it."""
    began = time.monotonic()
    try:
        detail = find(args, search)
        result = f"{time.monotonic() - began:.0f} s" if detail else "not found"
    except ChildProcessError as error:
        detail = str(error)
        result = "error"
    print(f"{search.bug}, {search.method}, seed {search.seed}: {result}  {detail or ''}", file=sys.stderr)
    return result


def arguments() -> argparse.Namespace:
    """The command line."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--evaluation", default="evaluation", help="the executable; by default from PATH")
    parser.add_argument("--bugs", default=",".join(BUGS), help="separated by commas; by default all")
    parser.add_argument("--methods", default="hunt,chaos", help=f"of {', '.join(METHODS)}; by default %(default)s")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1], help="each search is repeated with each")
    parser.add_argument("--time-limit", type=int, default=120, help="seconds for each search; by default %(default)s")
    parser.add_argument("--parallel", type=int, default=1, help="searches at a time")
    parser.add_argument("--jobs", type=int, default=1, help="runs at a time in a hunt; chaos always makes one")
    parser.add_argument("--output", type=Path, help="the folder for the runs; by default a new temporary one")
    args = parser.parse_args()
    args.bugs = args.bugs.split(",")
    args.methods = args.methods.split(",")
    for given, known in (args.bugs, ["none", *BUGS]), (args.methods, list(METHODS)):
        if unknown := set(given) - set(known):
            parser.error(f"unknown: {', '.join(sorted(unknown))}; choose from {', '.join(known)}")
    args.output = args.output or Path(tempfile.mkdtemp(prefix="hunt-benchmark-"))
    return args


def main() -> int:
    """Prints the table, and returns the exit code."""
    args = arguments()
    print(f"the runs are in {args.output}", file=sys.stderr)
    searches = [Search(*fields) for fields in product(args.bugs, args.methods, args.seeds)]
    with ThreadPoolExecutor(args.parallel) as pool:
        results = dict(zip(searches, pool.map(lambda search: measure(args, search), searches), strict=True))
    print(f"| bug | {' | '.join(args.methods)} |\n|{' --- |' * (1 + len(args.methods))}")
    for bug in args.bugs:
        cells = (", ".join(results[Search(bug, method, seed)] for seed in args.seeds) for method in args.methods)
        print(f"| `{bug}` | {' | '.join(cells)} |")
    return int("error" in results.values())


if __name__ == "__main__":
    sys.exit(main())
