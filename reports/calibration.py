#!/usr/bin/env python3
"""Measures a server whose behaviour is known, with Veil and with wrk, and prints the readings beside the truth.

    reports/calibration.py [--evaluation FILE]

It takes a minute, and needs `wrk` in PATH and a machine that does nothing else. It exits with 1 if one of Veil's
readings is off: a rate by more than 2 %, or a time by more than 10 %.
"""

import argparse
import asyncio
import csv
import json
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

SCRIPT = Path(__file__).resolve()
EVALUATION = ["cargo", "run", "--quiet", "--release", "-p", "evaluation", "--"]

CLIENTS = 16
CAPACITY = 250
CONNECTIONS = 4096
OFFERED = (50, 100, 200, 400, 800)
USUAL_MS, SLOW_MS, PAUSE_MS = 40, 200, 500
FAILS_EVERY, SLOW_EVERY = 10, 20

# wrk rounds what it prints, so it is asked for its numbers, under the names of summary.csv.
WRK_REPORT = """
done = function(summary, latency)
    local ok = summary.requests - summary.errors.status
    io.stderr:write(string.format('{"throughput": %f, "success_rate": %f, "p50": %f, "p99": %f}',
        ok / summary.duration * 1e6, ok / summary.requests * 100, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3))
end
"""


class Server:
    """`/queue` serves one request at a time, `/mixed` has errors and slow answers, and other paths answer at once."""

    def __init__(self) -> None:
        """Begins idle."""
        self.free_at = 0.0
        self.count = 0

    def plan(self, path: bytes, now: float) -> tuple[int, float]:
        """The status of an answer, and when it is due."""
        if path == b"/queue":
            # Counted from when the last one was due, so that late timers do not lower the capacity.
            self.free_at = max(self.free_at, now) + 1 / CAPACITY
            return 200, self.free_at
        if path == b"/mixed":
            self.count += 1
            delay_ms = SLOW_MS if self.count % SLOW_EVERY == 1 else USUAL_MS
            return 500 if self.count % FAILS_EVERY == 0 else 200, now + delay_ms / 1e3
        return 200, now

    async def answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serves one connection."""
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                path = (await reader.readuntil(b"\r\n\r\n")).split()[1]
                now = asyncio.get_running_loop().time()
                status, due = self.plan(path, now)
                await asyncio.sleep(due - now)
                writer.write(b"HTTP/1.1 %d \r\nContent-Length: 0\r\n\r\n" % status)
                await writer.drain()
        writer.close()

    async def serve(self, host: str, port: int) -> None:
        """Prints a line once it listens, and never returns."""
        # An overloaded queue holds more connections than the usual limit allows.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(most, CONNECTIONS), most))
        server = await asyncio.start_server(self.answer, host, port, backlog=CONNECTIONS)
        print("listening", flush=True)
        await server.serve_forever()


@dataclass(frozen=True)
class Row:
    """One figure. Veil gives two bounds for some."""

    figure: str
    unit: str
    truth: float
    veil: list[float]
    wrk: float | None = None

    def is_true(self) -> bool:
        """Whether Veil's reading is within the tolerance."""
        tolerance = 0.1 if self.unit == " ms" else 0.02
        return all(abs(value / self.truth - 1) <= tolerance for value in self.veil)

    def __str__(self) -> str:
        """The row in Markdown."""
        veil = " to ".join(f"{value:.1f}" for value in self.veil)
        wrk = "" if self.wrk is None else f"{self.wrk:.1f}{self.unit} "
        return f"| {self.figure} | {self.truth:g}{self.unit} | {veil}{self.unit} | {wrk}|"


def run_veil(evaluation: list[str], folder: Path, path: str, load: str) -> Path:
    """Loads one path of a fresh server, and returns the run directory."""
    output = Path(tempfile.mkdtemp(dir=folder))
    command = [sys.executable, str(SCRIPT), "--serve", "{{ bind }}", "{{ port.client }}"]
    scenario = f"""
        version = 1
        cluster.nodes = 1
        node.command = {json.dumps(command, ensure_ascii=False)}
        client.http.get.request = "GET {path}"
        pass.implied = []
        [load]
        clients = {CLIENTS}
        {load}
    """
    (output / "known.toml").write_text(scenario)
    run = [*evaluation, "run", str(output / "known.toml"), "--quiet", "--no-tui", f"--output={output}"]
    done = subprocess.run(run, cwd=SCRIPT.parent.parent, check=False, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        sys.exit(f"{done.stdout}error: the run of {path} exited with {done.returncode}")
    return next(output.glob("*/summary.csv")).parent


def read_table(file: Path) -> list[dict[str, str]]:
    """The rows of a CSV file."""
    with file.open(newline="") as lines:
        return list(csv.DictReader(lines))


def figures(run: Path) -> dict[str, float]:
    """The values of a run's summary.csv."""
    return {row["figure"]: float(row["value"]) for row in read_table(run / "summary.csv") if row["value"]}


def run_wrk(folder: Path, path: str) -> dict[str, float]:
    """Loads one path of a fresh server, and returns wrk's figures."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    (folder / "report.lua").write_text(WRK_REPORT)
    wrk = ["wrk", "-t1", f"-c{CLIENTS}", "-d10s", "-s", str(folder / "report.lua"), f"http://127.0.0.1:{port}{path}"]
    with subprocess.Popen([sys.executable, SCRIPT, "--serve", "127.0.0.1", str(port)], stdout=subprocess.PIPE) as server:
        try:
            if not (server.stdout and server.stdout.readline()):
                sys.exit("error: the server did not start")
            report = subprocess.run(wrk, check=True, capture_output=True, text=True).stderr
        finally:
            server.terminate()
    return {name: float(value) for name, value in json.loads(report).items()}


def measure(evaluation: list[str], folder: Path) -> list[Row]:
    """Makes all runs, one after the other."""
    closed = 'arrival = "closed"\nstages = [{ for = "1s", warmup = true }, { for = "10s" }]'
    queue, queue_wrk = figures(run_veil(evaluation, folder, "/queue", closed)), run_wrk(folder, "/queue")
    mixed, mixed_wrk = figures(run_veil(evaluation, folder, "/mixed", closed)), run_wrk(folder, "/mixed")

    stages = ", ".join(f'{{ for = "2s", rate = {rate} }}' for rate in OFFERED)
    steps = figures(run_veil(evaluation, folder, "/queue", f'arrival = "constant"\ntimeout = "10s"\nstages = [{stages}]'))

    pause = f"""
        arrival = "constant"
        stages = [{{ for = "6s", rate = 500 }}]
        [[fault]]
        at = "3s"
        do = "pause"
        target = "n1"
        heal = "{PAUSE_MS}ms"
    """
    [fault] = read_table(run_veil(evaluation, folder, "/", pause) / "failover.csv")
    downtime = [float(fault[f"downtime_at_{bound}_ms"]) for bound in ("least", "most")]

    def both(name: str, veil: dict[str, float], wrk: dict[str, float]) -> tuple[list[float], float]:
        return [veil[name]], wrk[name]

    return [
        Row(f"throughput of a queue, {CLIENTS} clients", "/s", CAPACITY, *both("throughput", queue, queue_wrk)),
        Row("its median latency, by Little's law", " ms", 1e3 * CLIENTS / CAPACITY, *both("p50", queue, queue_wrk)),
        Row(
            "success rate, with every tenth request failing",
            " %",
            100 - 100 / FAILS_EVERY,
            *both("success_rate", mixed, mixed_wrk),
        ),
        Row("median latency", " ms", USUAL_MS, *both("p50", mixed, mixed_wrk)),
        Row("p99 latency, with every twentieth request slow", " ms", SLOW_MS, *both("p99", mixed, mixed_wrk)),
        Row(
            f"peak throughput of the queue, with {OFFERED[0]} to {OFFERED[-1]}/s offered",
            "/s",
            CAPACITY,
            [steps["peak_throughput"]],
        ),
        Row("its knee", "/s", max(rate for rate in OFFERED if rate <= CAPACITY), [steps["knee"]]),
        Row("downtime of a paused server", " ms", PAUSE_MS, downtime),
    ]


def main() -> int:
    """Prints the table, and returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--evaluation", type=Path, metavar="FILE", help="the executable; by default a release build")
    parser.add_argument("--serve", nargs=2, metavar=("HOST", "PORT"), help="only run the server")
    args = parser.parse_args()
    if args.serve:
        asyncio.run(Server().serve(args.serve[0], int(args.serve[1])))
    if not shutil.which("wrk"):
        parser.error("wrk is not in PATH; Debian's package is called wrk")
    with tempfile.TemporaryDirectory(prefix="calibration-") as folder:
        rows = measure([str(args.evaluation.resolve())] if args.evaluation else EVALUATION, Path(folder))
    print("| figure | truth | Veil | wrk |\n| --- | --- | --- | --- |", *rows, sep="\n")
    wrong = [row for row in rows if not row.is_true()]
    for row in wrong:
        print(f"error: Veil's reading is off: {row.figure}", file=sys.stderr)
    return int(bool(wrong))


if __name__ == "__main__":
    sys.exit(main())
