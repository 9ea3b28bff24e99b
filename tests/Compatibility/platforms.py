"""Checks that nodes for x64, Windows and arm64 form one cluster, and read each other's snapshots and backups.

tests/Platforms/run passes the directories of their programs, in that order.
"""

import os
import re
import signal
import sys
import tempfile
from pathlib import Path

from cluster import Cluster, Failed, Programs, Transport, ask, get, run, wait

# Emulated nodes are slow. The log is short, so that a new node needs a snapshot.
SETTINGS = [
    "--election-timeout",
    "10s",
    "--wait",
    "1m",
    "--disk-reserve",
    "0",
    "--snapshot-log",
    "1MiB",
    "--keep-log",
    "0",
]


def count(port: int, metric: str) -> float:
    text = ask(port, "GET", "/metrics")[2].decode()
    return sum(map(float, re.findall(rf"^raftcluster_{metric}\S* (\S+)", text, re.MULTILINE)))


class MixedCluster:
    """One node of each platform, and the rows that they have acknowledged."""

    def __init__(self, cluster: Cluster, platforms: dict[str, Programs]) -> None:
        self.cluster, self.platforms = cluster, platforms
        self.ports: dict[str, int] = {}
        self.rows: dict[str, bytes] = {}

    def start(self, name: str, *options: str) -> None:
        self.ports[name] = self.cluster.start(name, *options, program=self.platforms[name].node, settings=SETTINGS)
        wait(f"{name} to be ready", lambda: ask(self.ports[name], "GET", "/readyz")[0] == 200)

    def raftctl(self, name: str, *arguments: object) -> bool:
        done = run(
            self.platforms[name].raftctl,
            *arguments,
            environment={
                "RAFT_ENDPOINTS": Transport.url(self.ports[name]),
                "RAFT_TOKEN_FILE": str(self.cluster.token_file),
            },
        )
        if done.returncode != 0:
            raise Failed(f"raftctl of {name} exited with {done.returncode}: {done.stderr or done.stdout}")
        return True

    def write(self, name: str, size: int = 100) -> None:
        path, value = f"/v1/kv/gr%C3%BC%C3%9Fe/{len(self.rows)}", os.urandom(size)
        wait(f"a write through {name}", lambda: ask(self.ports[name], "PUT", path, value)[0] in (200, 201))
        self.rows[path] = value

    def check_rows(self, name: str, port: int) -> None:
        wait(f"a read from {name}", lambda: ask(port, "GET", "/v1/kv/absent")[0] == 404)
        for path, value in self.rows.items():
            status, _, body = ask(port, "GET", path)
            if (status, body) != (200, value):
                raise Failed(f"{name} does not return the acknowledged value of {path}: status {status}")

    def check_replicas(self) -> None:
        for name, port in self.ports.items():
            self.check_rows(name, port)
        wait(
            "one state hash", lambda: len({get(port, "/v1/cluster")["stateHash"] for port in self.ports.values()}) == 1
        )

    def lead(self, name: str) -> None:
        wait(
            f"{name} to lead",
            lambda: (
                get(self.ports[name], "/v1/cluster")["role"] == "leader"
                or self.raftctl(name, "leader", "transfer", name)
            ),
        )

    def join_by_snapshot(self, name: str, leader: str) -> None:
        self.lead(leader)
        for _ in range(16):
            self.write(leader, 512 * 1024)
        wait("a snapshot", lambda: count(self.ports[leader], "snapshots_taken_total"))
        self.start(name, "--join", Transport.url(self.ports[leader]))
        wait(f"{name} to receive a snapshot", lambda: count(self.ports[name], "snapshots_received_total"))
        self.check_replicas()
        print(f"{name} joined by a snapshot of {leader}", flush=True)

    def kill_as_leader(self, name: str) -> None:
        self.lead(name)
        self.write(name)
        self.cluster.processes[name].kill()
        self.cluster.processes[name].wait()
        for other in self.ports.keys() - {name}:
            self.write(other)
        self.start(name)
        self.check_replicas()
        print(f"{name} was killed as the leader, and no write was lost", flush=True)

    def restore(self, source: str, target: str) -> None:
        http, peer = ports = self.cluster.all_ports[-1]
        with Cluster(self.platforms[target], self.cluster.folder / f"from {source}", [ports]) as restored:
            backup = restored.folder / "full.raftbackup"
            self.raftctl(source, "backup", "save", backup, "--node", source, "--timeout", "2m")
            self.raftctl(
                target,
                "backup",
                "restore",
                backup,
                "--data",
                restored.folder / "r1",
                "--node",
                "r1",
                "--http",
                Transport.url(http),
                "--peer",
                f"127.0.0.1:{peer}",
            )
            self.check_rows(f"the restored {target}", restored.start("r1", settings=SETTINGS))
        print(f"a backup of {source} was restored on {target}", flush=True)


def main() -> None:
    # An exit unwinds, and so ends the nodes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    platforms = {name: Programs(Path(path)) for name, path in zip(["x64", "windows", "arm64"], sys.argv[1:])}
    with tempfile.TemporaryDirectory() as directory, Cluster(platforms["x64"], Path(directory)) as cluster:
        mixed = MixedCluster(cluster, platforms)
        mixed.start("x64")
        mixed.join_by_snapshot("windows", leader="x64")
        mixed.join_by_snapshot("arm64", leader="windows")
        # arm64 can lead only once it votes, and only then do two voters survive a kill.
        for name in reversed(platforms):
            mixed.kill_as_leader(name)
        for source, target in [("x64", "arm64"), ("arm64", "windows"), ("windows", "x64")]:
            mixed.restore(source, target)


if __name__ == "__main__":
    main()
