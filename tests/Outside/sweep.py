#!/usr/bin/env python3
"""Lets everything misbehave that a node waits for outside its cluster. docs/operate/dependencies.md has the result.

    tests/Outside/sweep.py [--sample] [--election-timeout TIME] [CASE...]

A case is named like silent-50: how the dependencies behave, and how many webhooks, issuers and sites there are. In
dns-silent-50, the name server behaves like that too. Each case has a new cluster of three nodes, and passes if
raftctl doctor names every dependency while writes go on at all nodes, without an election.
All servers are mocks on loopback. Exit code: 0 passed, 1 failed, 3 this machine can't run it.
"""

import argparse
import concurrent.futures
import contextlib
import http.client
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROGRAMS = HERE.parents[1] / "src/Cli/bin/Release/net11.0"
RAFTCTL = os.environ.get("RAFTCTL", str(PROGRAMS / "raftctl"))
NODE = os.environ.get("RAFTCLUSTER_NODE", str(PROGRAMS / "node/raftcluster-node"))
MODES = ["refusing", "silent", "trickling"]
CASES = [f"{kind}{mode}-{count}" for kind in ("", "dns-") for mode in MODES for count in (1, 50)]
SAMPLE = "dns-silent-50"
WRITES = 60
PATIENCE = 120


class FailedError(Exception):
    """A case has failed."""


def wait(what, condition):
    """Returns the condition's first true value. `what` describes what is missing."""
    end = time.monotonic() + PATIENCE
    while not (value := condition()):
        if time.monotonic() > end:
            raise FailedError(f"still missing after {PATIENCE} s: {what()}")
        time.sleep(0.25)
    return value


def free_ports(count):
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


class Server:
    """Stands for every receiver, issuer, site, bucket and collector. It never completes a response."""

    def __init__(self, mode):
        self.listener = socket.socket()
        self.listener.bind(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.links = []
        self.ended = threading.Event()
        if mode != "refusing":
            self.listener.listen(1000)
            self.listener.setblocking(False)
            threading.Thread(target=self.serve, args=(mode == "trickling",), daemon=True).start()

    def serve(self, trickles):
        while not self.ended.wait(0.5):
            with contextlib.suppress(OSError):
                while True:
                    self.links.append(self.listener.accept()[0])
                    if trickles:
                        self.links[-1].send(b"HTTP/1.1 200 OK\r\nSlow: ")
            for link in self.links if trickles else []:
                with contextlib.suppress(OSError):
                    link.send(b"x")
        for link in self.links:
            link.close()

    def close(self):
        self.ended.set()
        self.listener.close()


class Cluster:
    """n1 leads. n1 and n2 archive to a directory, and n3 to S3."""

    def __init__(self, folder, server, options):
        self.folder, self.server, self.options = folder, server, options
        ports = free_ports(6)
        self.ports, self.peers, self.processes = ports[:3], ports[3:], []
        (folder / "modes").mkdir()
        (folder / "keys").write_text("[default]\naws_access_key_id=a\naws_secret_access_key=b\n")

    def url(self, host):
        return f"http://{host}.outside.test:{self.server.port}"

    def start(self, shim):
        members = ",".join(f"n{n + 1}=http://127.0.0.1:{self.ports[n]}/127.0.0.1:{self.peers[n]}" for n in range(3))
        allowed = "http://*.outside.test,http://127.0.0.0/8"
        for n in range(3):
            own = self.folder / f"n{n + 1}"
            (own / "log-disk").mkdir(parents=True)
            options = {
                "node": own.name, "members": members, "data": own / "data", "site": "here", "log-level": "debug",
                "webhook-allow": allowed, "issuer-allow": allowed, "audit-log": own / "audit-disk/audit.jsonl",
                "otlp-endpoint": self.url("collector"), "otlp-protocol": "http", "trace-sample": 1,
                "backup-every": "2s", "archive-every": "1s", **self.options,
            }  # fmt: skip
            if n < 2:
                options["backup-folder"] = own / "backup-disk"
            else:
                options |= {"backup-url": "s3://bucket/a", "s3-endpoint": self.url("s3")}
                options["s3-credentials"] = self.folder / "keys"
            environment = {name: value for name, value in os.environ.items() if not name.startswith("RAFT_")}
            environment |= {"LD_PRELOAD": str(shim), "OUTSIDE_MODES": str(self.folder / "modes"), "no_proxy": ".test"}
            # Two processors give the thread pool its smallest usual size.
            environment |= {"DOTNET_PROCESSOR_COUNT": "2", "OTEL_BSP_SCHEDULE_DELAY": "500"}
            environment["OTEL_EXPORTER_OTLP_TIMEOUT"] = "3000"
            words = [str(word) for name, value in options.items() for word in (f"--{name}", value)]
            with (own / "log-disk/stderr").open("w") as log:
                self.processes.append(subprocess.Popen([NODE, *words, "--insecure"], env=environment, stderr=log))
        wait(lambda: "ready nodes", lambda: all(self.ask(n, "GET", "/readyz")[0] == 200 for n in range(3)))
        wait(lambda: "n1 as leader", lambda: self.ask(0, "POST", "/v1/cluster/leader", {"to": "n1"})[0] == 200)

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def set_mode(self, mode, *names):
        for name in names:
            (self.folder / "next-mode").write_text(mode[0])
            (self.folder / "next-mode").replace(self.folder / "modes" / name)

    def ask(self, n, method, path, body=None, wait_for="30s"):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.ports[n], timeout=PATIENCE)) as link:
            try:
                headers = {"Content-Type": "application/json", "Raft-Wait": wait_for}
                link.request(method, path, None if body is None else json.dumps(body), headers)
                response = link.getresponse()
                return response.status, response.read().decode()
            except OSError as broken:
                return 0, repr(broken)

    def put(self, n, path, body):
        status, text = self.ask(n, "PUT", path, body)
        if status not in (200, 201):
            raise FailedError(f"PUT {path} at n{n + 1}: {status} {text}")

    def terms(self):
        return [json.loads(self.ask(n, "GET", "/v1/cluster")[1])["term"] for n in range(3)]

    def findings(self):
        """Returns each finding that is not good, as "CHECK NODE WHAT"."""
        endpoints = ",".join(f"http://127.0.0.1:{port}" for port in self.ports)
        command = [RAFTCTL, "--endpoints", endpoints, "--timeout", "30s", "doctor", "--json"]
        found = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)["findings"]
        return [f"{one['check']} {one.get('node') or '-'} {one['what']}" for one in found if one["severity"] != "good"]


def define_objects(cluster, count):
    """Defining an issuer waits for its keys, so all are defined at once."""
    cluster.put(0, "/v1/tables/orders", {})
    for table, rule in (("carts", "merge"), ("visits", "newest")):
        cluster.put(0, f"/v1/tables/{table}", {"leaderless": {}, "conflicts": rule})
        row = f"/v1/tables/{table}/rows/a?w=all"
        wait(lambda: "leaderless replicas", lambda row=row: cluster.ask(0, "PUT", row, {})[0] in (200, 201))
    requests = []
    for i in range(count):
        push = {"url": cluster.url(f"hook{i}"), "timeout": "3s"}
        requests.append((f"/v1/subscriptions/hook{i}", {"table": "orders", "push": push}))
        requests.append((f"/v1/issuers/issuer{i}", {"issuer": cluster.url(f"issuer{i}"), "audience": "a"}))
    # A cluster has at most 7 other sites, each with several nodes.
    for i in range(min(count, 7)):
        urls = [cluster.url(f"site{i}-{node}") for node in range(max(1, count // 7))]
        requests.append((f"/v1/sites/site{i}", {"urls": urls}))
    with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
        list(pool.map(lambda request: cluster.put(0, *request), requests))


def await_doctor(cluster, expected):
    """Writes at all nodes, until the doctor has reported a finding that starts with each of the expected texts."""
    missing = set(expected)

    def is_complete():
        for i in range(WRITES // 4):
            cluster.put(i % 3, "/v1/kv/small", i)
        cluster.put(0, "/v1/tables/orders/rows/a", {"at": time.time()})
        found = cluster.findings()
        missing.difference_update([text for text in missing if any(one.startswith(text) for one in found)])
        return not missing

    wait(lambda: f"the doctor's findings {sorted(missing)}, in {cluster.findings()}", is_complete)


def await_stalled_leaderless_disk(cluster):
    """n1 sends away the writes that need its disk, and takes the others."""
    row = "/v1/tables/carts/rows/a"
    wait(lambda: "n1's rejection", lambda: "is stalled; nothing was done" in cluster.ask(0, "PUT", row, {}, "1s")[1])
    endpoints = ",".join(f"http://127.0.0.1:{port}" for port in cluster.ports)
    command = [RAFTCTL, "--endpoints", endpoints, "--timeout", "60s", "row", "put", "carts", "a", "{}"]
    if subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode != 0:
        raise FailedError("raftctl did not move on from n1's stalled disk")
    cluster.put(0, "/v1/tables/visits/rows/a", {})


def begin_audited_request(cluster, pool):
    """Returns the response of a request that has its first line in the audit log, and waits for an issuer's keys."""
    response = pool.submit(cluster.put, 0, "/v1/issuers/late", {"issuer": cluster.url("late"), "audience": "a"})
    lines = cluster.folder / "n1/audit-disk/audit.jsonl"
    wait(lambda: "the request's first line", lambda: "/v1/issuers/late" in lines.read_text())
    return response


def stop_beside_hung_disks(cluster):
    """n2 can close its data directory, and n1 can't."""
    cluster.set_mode("silent", "backup", "leaderless")
    await_stalled_leaderless_disk(cluster)
    await_doctor(cluster, ["backup n2 the backups"])
    for process in cluster.processes[:2]:
        process.terminate()
    wait(lambda: "the exits of n1 and n2", lambda: [one.poll() for one in cluster.processes[:2]] == [5, 0])


def run(cluster, shim, mode, count, *, is_dns):
    cluster.set_mode(mode if is_dns else "works", "dns")
    cluster.start(shim)
    terms = cluster.terms()
    cluster.set_mode(mode, "backup", "log")
    define_objects(cluster, count)
    expected = [f"subscriptions - the deliveries of hook{i} fail" for i in range(count)]
    expected += [f"issuers - issuer{i}:" for i in range(count)]
    expected += [f"sites - the link to site{i} is stalled" for i in range(min(count, 7))]
    expected += ["traces n1", "log n1", "log n2", "backup n1 the backups", "backup n2 the backups"]
    expected += ["backup n3 the backups", *(["dns n1"] if is_dns and mode != "refusing" else [])]

    # A disk that fails ends its node, so this one can only be silent.
    cluster.set_mode("silent", "leaderless")
    expected += ["leaderless n1"]
    with concurrent.futures.ThreadPoolExecutor(count + 1) as pool:
        begun = begin_audited_request(cluster, pool)
        # This comes last, because all definitions and backups are audited.
        cluster.set_mode(mode, "audit")
        audited = [pool.submit(cluster.ask, 0, "PUT", f"/v1/tables/t{i}", {}, "2s") for i in range(count)]
        await_stalled_leaderless_disk(cluster)
        await_doctor(cluster, [*expected, "audit n1"])
        begun.result()
        if wrong := [one.result() for one in audited if '"audit-failed"' not in one.result()[1]]:
            raise FailedError(f"an audited request got {wrong[0]}")
    for i in range(WRITES):
        cluster.put(i % 3, "/v1/kv/small", i)

    cluster.set_mode("works", "dns", "backup", "log", "audit", "leaderless")
    wait(lambda: "an audited request", lambda: cluster.ask(0, "PUT", "/v1/tables/after", {})[0] in (200, 201))
    if (now := cluster.terms()) != terms:
        raise FailedError(f"there was an election: the terms went from {terms} to {now}")
    if mode == "silent" and not is_dns:
        stop_beside_hung_disks(cluster)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sample", action="store_true", help=f"runs only {SAMPLE}")
    parser.add_argument("--election-timeout", help="for a busy machine")
    parser.add_argument("cases", nargs="*", metavar="CASE")
    arguments = parser.parse_args()
    if sys.platform != "linux" or not shutil.which("gcc"):
        print("this needs Linux and gcc")
        return 3
    options = {"election-timeout": arguments.election_timeout} if arguments.election_timeout else {}
    failures = 0
    with tempfile.TemporaryDirectory(prefix="raftcluster-outside-") as root:
        shim = Path(root, "shim.so")
        subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", shim, HERE / "shim.c", "-ldl"], check=True)
        for case in arguments.cases or ([SAMPLE] if arguments.sample else CASES):
            *dns, mode, count = case.split("-")
            folder, began = Path(tempfile.mkdtemp(dir=root)), time.monotonic()
            with (
                contextlib.closing(Server("silent" if dns else mode)) as server,
                contextlib.closing(Cluster(folder, server, options)) as cluster,
            ):
                try:
                    run(cluster, shim, mode, int(count), is_dns=bool(dns))
                    print(f"{case}: passed in {time.monotonic() - began:.0f} s", flush=True)
                except FailedError as failure:
                    failures += 1
                    print(f"{case}: FAILED: {failure}", flush=True)
                    for log in sorted(folder.glob("*/log-disk/stderr")):
                        print(f"--- {log.parents[1].name}", *log.read_text().splitlines()[-10:], sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
