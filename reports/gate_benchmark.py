#!/usr/bin/env python3
"""Measures how often and how soon `evaluation regress` decides on a noisy machine.

    reports/gate_benchmark.py [--more PERCENT] [--tries N] [--loops N] [--image IMAGE] [-- OPTIONS OF REGRESS]

A Python service computes for about 3 ms a request, at 50 requests a second. Its head does more work than its base, or with
`--more 0` the same. Meanwhile, busy loops start and stop at random.
"""

import argparse
import hashlib
import json
import multiprocessing
import random
import subprocess
import tempfile
import time
import timeit
from collections import Counter
from pathlib import Path
from statistics import median

ROOT = Path(__file__).resolve().parent.parent
EVALUATION = ["cargo", "run", "--quiet", "--release", "-p", "evaluation", "--"]
WORK_S = 0.003
# A loop is busy, and then idle, for a time between these.
PHASE_S = (0.2, 4.0)

SERVICE = """
import hashlib, http.server, json, sys

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, wbufsize = "HTTP/1.1", -1

    def do_GET(self):
        for order in range(ROUNDS):
            hashlib.sha256(json.dumps({"order": order}).encode()).digest()
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass

http.server.ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"""
SCENARIO = """
version = 1
cluster.nodes = 1
client.http.orders.request = "GET /orders"
load.arrival = "constant"
load.stages = [{ for = "1s", rate = 50, warmup = true }, { for = "3s", rate = 50 }]
"""
PROCESS = 'node.command = ["python3", "{{ scenario }}/service.py", "{{ bind }}", "{{ port.client }}"]'
COMPOSE = 'node = { compose = "compose.yaml", services = ["app"], ports = { client = 8080 } }'


def busy_at_random() -> None:
    """Uses a CPU for about half of the time."""
    while True:
        end = time.monotonic() + random.uniform(*PHASE_S)
        while time.monotonic() < end:
            pass
        time.sleep(random.uniform(*PHASE_S))


def write_versions(folder: Path, more: float, image: str | None) -> None:
    """Writes the folders `base` and `head`."""
    one_s = min(timeit.repeat(lambda: hashlib.sha256(json.dumps({"order": 1}).encode()).digest(), number=1000)) / 1000
    for side, factor in (("base", 1.0), ("head", 1 + more / 100)):
        files = {
            "service.py": f"# {side}\nROUNDS = {round(WORK_S / one_s * factor)}{SERVICE}",
            "scenario.toml": SCENARIO + (COMPOSE if image else PROCESS),
        }
        if image:
            files["compose.yaml"] = "services:\n  app:\n    build: .\n"
            command = json.dumps(["python3", "/service.py", "0.0.0.0", "8080"])
            files["Dockerfile"] = f"FROM {image}\nCOPY service.py /\nCMD {command}\n"
        (folder / side).mkdir()
        for name, text in files.items():
            (folder / side / name).write_text(text)


def compare(command: list[str], folder: Path) -> tuple[str, float]:
    """Makes one comparison, and prints it. Returns its verdict and its duration."""
    sides = [f"--{side}={folder / side}" for side in ("base", "head")]
    options = ["--json", "--quiet", f"--output={folder / 'reports'}", str(folder / "head/scenario.toml")]
    began = time.monotonic()
    printed = subprocess.run([*command, *sides, *options], cwd=ROOT, stdout=subprocess.PIPE, check=False).stdout
    took_s = time.monotonic() - began
    result = json.loads(printed)["scenarios"][0]
    latency = next(metric for metric in result["metrics"] if metric["name"] == "orders.p50")
    change, low, high = (100 * (latency[key] or 0) for key in ("worse", "worse_at_least", "worse_at_most"))
    print(
        f"{result['verdict']} after {took_s:.0f} s and {result['pairs']} pairs; p50 {change:+.1f} % ({low:+.1f} to {high:+.1f});",
        "; ".join([result["notes"][0], *result["reasons"][:1]]),
        flush=True,
    )
    return result["verdict"], took_s


def main() -> None:
    """Makes the comparisons, and sums them up."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--more", type=float, default=15, metavar="PERCENT", help="the head's additional work")
    parser.add_argument("--tries", type=int, default=10)
    parser.add_argument("--loops", type=int, default=2, help="the number of busy loops")
    parser.add_argument("--image", help="run the service as a Compose project, on this image with Python")
    parser.add_argument("--evaluation", metavar="FILE", help="the executable, instead of a release build")
    parser.add_argument("options", nargs="*", help="for `regress`, such as --alternate")
    arguments = parser.parse_args()
    program = [arguments.evaluation] if arguments.evaluation else EVALUATION
    subprocess.run([*program, "--version"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    with tempfile.TemporaryDirectory() as name:
        write_versions(Path(name), arguments.more, arguments.image)
        for _ in range(arguments.loops):
            multiprocessing.Process(target=busy_at_random, daemon=True).start()
        results = [compare([*program, "regress", *arguments.options], Path(name)) for _ in range(arguments.tries)]
    verdicts = Counter(verdict for verdict, _ in results)
    times = [took_s for _, took_s in results]
    counts = ", ".join(f"{count} {verdict}" for verdict, count in verdicts.most_common())
    print(f"{counts}; median {median(times):.0f} s, longest {max(times):.0f} s")


if __name__ == "__main__":
    main()
