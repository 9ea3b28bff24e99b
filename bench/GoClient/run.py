#!/usr/bin/env python3
"""Compares the processor time of three RaftCluster nodes with that of three etcd nodes, through etcd's Go client."""
import argparse
import contextlib
import json
import os
import subprocess
import tempfile
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path

# The requests of one round. Two rounds of transactions include about one rewrite of all rows by RocksDB.
REQUESTS = {
    "put": 100_000, "txn": 1_875, "get": 60_000, "local": 60_000, "put1": 1_500, "get1": 3_000, "range100": 3_000,
    "page": 100, "count": 5, "update": 20_000, "watch": 1_000, "lease": 5_000,
}
NODES = (1, 2, 3)


@dataclass
class Cluster:
    processes: list[subprocess.Popen[bytes]]
    endpoints: list[str]

    def leader(self) -> str:
        for _ in range(100):
            for endpoint in self.endpoints:
                with contextlib.suppress(OSError):
                    status = json.load(urllib.request.urlopen(f"http://{endpoint}/v3/maintenance/status", b"{}", 2))
                    if status.get("leader") == status["header"]["member_id"]:
                        return endpoint
            time.sleep(0.2)
        raise SystemExit(f"no leader among {self.endpoints}")

    def processor_seconds(self) -> float:
        stats = [Path(f"/proc/{one.pid}/stat").read_text().rsplit(")", 1)[1].split() for one in self.processes]
        user, system = 11, 12
        return sum(int(fields[user]) + int(fields[system]) for fields in stats) / os.sysconf("SC_CLK_TCK")

    def processor_seconds_when_idle(self) -> float:
        """Waits for the background work that the requests have caused, because that is part of their cost."""
        for _ in range(100):
            used = self.processor_seconds()
            time.sleep(0.4)
            if self.processor_seconds() - used < 0.05:
                break
        return used


def start(stack: contextlib.ExitStack, command: list[str]) -> subprocess.Popen[bytes]:
    process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    stack.callback(process.kill)
    return process


def start_ours(stack: contextlib.ExitStack, program: str, folder: str) -> Cluster:
    members = ",".join(f"n{n}=http://127.0.0.1:1810{n}/127.0.0.1:1811{n}" for n in NODES)
    processes = [
        start(stack, [program, "--node", f"n{n}", "--data", f"{folder}/ours{n}", "--members", members,
                      "--http", f"http://127.0.0.1:1810{n}", "--peer", f"127.0.0.1:1811{n}"])
        for n in NODES
    ]
    return Cluster(processes, [f"127.0.0.1:1810{n}" for n in NODES])


def start_etcd(stack: contextlib.ExitStack, program: str, folder: str) -> Cluster:
    members = ",".join(f"n{n}=http://127.0.0.1:1821{n}" for n in NODES)
    processes = []
    for n in NODES:
        client, peer = f"http://127.0.0.1:1820{n}", f"http://127.0.0.1:1821{n}"
        processes.append(start(stack, [
            program, "--name", f"n{n}", "--data-dir", f"{folder}/etcd{n}", "--initial-cluster", members,
            "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--quota-backend-bytes", str(8 << 30),
        ]))
    return Cluster(processes, [f"127.0.0.1:1820{n}" for n in NODES])


def run_round(load: str, cluster: Cluster, work: str, count: int, rows: int) -> list[float]:
    """Returns the microseconds of processor time for a request, the requests a second, and the p99 in ms."""
    leader, before = cluster.leader(), cluster.processor_seconds()
    seconds, p99 = map(float, subprocess.check_output([load, leader, work, str(count), str(rows)]).split())
    return [(cluster.processor_seconds_when_idle() - before) / count * 1e6, count / seconds, p99]


def mean(first: list[float], second: list[float]) -> list[float]:
    return [(one + other) / 2 for one, other in zip(first, second)]


def print_row(work: str, ours: list[float], etcd: list[float]) -> None:
    print(f"| {work} | {ours[0]:,.0f} | {etcd[0]:,.0f} | {ours[0] / etcd[0]:.2f} | {ours[1]:,.0f} | {etcd[1]:,.0f} "
          f"| {ours[2]:.1f} | {etcd[2]:.1f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("node", help="the program raftcluster-node")
    parser.add_argument("etcd", help="the program etcd")
    parser.add_argument("--rows", type=int, default=500_000, help="a multiple of 2,500")
    parser.add_argument("--only", nargs="+", choices=REQUESTS, default=list(REQUESTS))
    arguments = parser.parse_args()
    rows = arguments.rows

    with tempfile.TemporaryDirectory(prefix="raftcluster-bench-") as folder, contextlib.ExitStack() as stack:
        load = f"{folder}/load"
        debian_packages = {**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode"}
        subprocess.check_call(["go", "build", "-o", load, Path(__file__).with_name("load.go")], env=debian_packages)
        ours, etcd = start_ours(stack, arguments.node, folder), start_etcd(stack, arguments.etcd, folder)

        print("| Work | µs | etcd | Ratio | Requests/s | etcd | p99, ms | etcd |\n|---|--:|--:|--:|--:|--:|--:|--:|")
        print_row("fill", *(run_round(load, cluster, "fill", rows // 100, rows) for cluster in (ours, etcd)))
        for work in arguments.only:
            # This order cancels a steady drift of the machine's speed.
            rounds = [run_round(load, cluster, work, REQUESTS[work], rows) for cluster in (ours, etcd, etcd, ours)]
            print_row(work, mean(rounds[0], rounds[3]), mean(rounds[1], rounds[2]))


if __name__ == "__main__":
    main()
