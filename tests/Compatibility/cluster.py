"""Runs the built programs, and asks nodes over HTTP."""
import contextlib
import ctypes
import fcntl
import http.client
import itertools
import json
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILT = ROOT / "src/Cli/bin/Release/net11.0"
RELEASES = {version: HERE / version
            for version in ("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0")}
OLDEST, *_, NEWEST = RELEASES
NEWEST_COMMIT = "52ed349f6"
# The state version to which a cluster on older data rises by itself.
FLOOR = 10
ADMIN_TOKEN = "compat-admin-token-0123456789"
# The stored nodes of 0.1.0 know each other by these HTTP and peer ports of 127.0.0.1. The other clusters use them in turn.
PORTS = [(24810 + number, 24820 + number) for number in range(1, 5)]
# Those of 0.2.0: three nodes of the site eu, and one of the site us.
PORTS_OF_SITES = {name: (24850 + number, 24860 + number) for number, name in enumerate(["e1", "e2", "e3", "u1"], 1)}
# Those of 0.3.0 to 0.8.0: three voters and up to two learners of the site eu, one node of the site us, and the
# webhooks' receiver.
PORTS_WITH_LEARNERS = {
    name: (24870 + number, 24880 + number) for number, name in enumerate(["e1", "e2", "e3", "e4", "e5", "u1"], 1)}
# The three voters of 0.8.0 that have TLS.
PORTS_WITH_TLS = {f"p{number}": (24876 + number, 24886 + number) for number in range(1, 4)}
WEBHOOK_PORT = 24890
# Seconds. Only a check that fails waits so long.
TIMEOUT = 180
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("RAFT_", "OTEL_"))}
# No raftctl may reach the clusters of the developer's own contexts.
ENVIRONMENT["RAFTCTL_CONTEXTS"] = str(ROOT / "artifacts/no-contexts.json")
# Most processes live for seconds, so they warm up as cheaply as those of tests/Support/ShortLivedProcesses.cs.
ENVIRONMENT |= {"DOTNET_TC_CallCountThreshold": "1000", "DOTNET_TieredPGO": "0", "DOTNET_EnableWriteXorExecute": "0",
                "DOTNET_ThreadPool_UnfairSemaphoreSpinLimit": "0"}
NODE_OPTIONS = [
    # The sample must read the same on any date, also on one before it was made.
    "--keep-history", "forever", "--idempotency-keep", "596h", "--accept-history-time",
    # A machine that stands still must cause neither an election nor a timeout.
    "--election-timeout", "1m", "--wait", "2m",
    "--disk-reserve", "0",
]
CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 0x1


class Failed(Exception):
    """A check can't go on."""


class Programs:
    """The two programs of a build or of a package."""

    def __init__(self, folder):
        self.folder = folder
        self.raftctl = folder / "raftctl"
        self.node = (folder / "node" if (folder / "node").is_dir() else folder) / "raftcluster-node"


class Transport:
    """How the checks reach their nodes: in clear, or by TLS within `secured`."""
    context = None

    @classmethod
    @contextlib.contextmanager
    def secured(cls, authority):
        cls.context = ssl.create_default_context(cafile=authority)
        try:
            yield
        finally:
            cls.context = None

    @classmethod
    def url(cls, port):
        return f"{'https' if cls.context else 'http'}://127.0.0.1:{port}"

    @classmethod
    def connect(cls, port):
        if cls.context:
            return http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT, context=cls.context)
        return http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)


def claim_ports():
    """Root on Linux gets a loopback of its own, and True. Everybody else needs the ports to be free."""
    if is_isolated := sys.platform == "linux" and ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
        with socket.socket() as control:
            fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    for port in itertools.chain(*PORTS, *PORTS_OF_SITES.values(), *PORTS_WITH_LEARNERS.values(),
                                *PORTS_WITH_TLS.values(), [WEBHOOK_PORT]):
        socket.create_server(("127.0.0.1", port)).close()
    return is_isolated


def run(*command, environment=None, folder=None):
    return subprocess.run(command, env=ENVIRONMENT | {"COLUMNS": "1000"} | (environment or {}), cwd=folder,
                          stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", timeout=TIMEOUT)


def shifted_clock(folder, made):
    """Returns the variables that set a program's clock to a minute after that time, if this machine can do that."""
    if sys.platform != "linux" or not shutil.which("cc"):
        return None
    library, seconds = folder / "clock.so", made + 60 - time.time()
    done = run("cc", "-shared", "-fPIC", f"-DOFFSET=({seconds:.0f}L)", "-o", library, HERE / "clock.c", "-ldl")
    if done.returncode:
        raise Failed(f"clock.c does not compile: {done.stderr}")
    return {"LD_PRELOAD": str(library)}


def addresses(ports):
    return ["--http", Transport.url(ports[0]), "--peer", f"127.0.0.1:{ports[1]}"]


def members(size):
    return ",".join(f"n{number}={Transport.url(http)}/127.0.0.1:{peer}"
                    for number, (http, peer) in enumerate(PORTS[:size], 1))


def without_removed(options):
    """Leaves out the recorded options whose behaviour is now the only one."""
    words = " ".join(options)
    return re.sub(r"--(protect-columns|unique-ids|strict-\w+|max-write-work \d+|first-start majority)", "", words).split()


class Cluster:
    """Node processes with their data in one folder. Leaving the `with` block ends them."""

    def __init__(self, programs, folder, all_ports=PORTS):
        self.programs, self.folder, self.all_ports = programs, folder, list(all_ports)
        self.processes, self.ports, self.tokens = {}, [], {}
        self.token_file = folder / "admin-token"
        folder.mkdir(exist_ok=True)
        self.token_file.write_text(ADMIN_TOKEN)

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for name, process in self.processes.items():
            process.kill()
            process.wait()
            if failure:
                lines = (self.folder / f"{name}.out").read_text(errors="replace").splitlines()
                print(f"The log of {name} ends with:", *lines[-10:], sep="\n  ")

    def start(self, name, *options, program=None, settings=NODE_OPTIONS, data=None, environment=None, stored_token=None):
        """Starts a node on the ports that it had, or on the next ones, and returns its HTTP port once it answers.

        With `stored_token`, the node does not get the administrator's token, and is asked with that one.
        """
        admin = [] if stored_token else ["--admin-token-file", self.token_file]
        ports = self.all_ports[[*self.processes, name].index(name)]
        with open(self.folder / f"{name}.out", "wb") as log:
            self.processes[name] = subprocess.Popen(
                [program or self.programs.node, "--node", name, "--data", data or self.folder / name, *addresses(ports),
                 *admin, *settings, *options],
                env=ENVIRONMENT | (environment or {}), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.ports = [http for http, _ in self.all_ports[:len(self.processes)]]
        process = self.processes[name]
        token = self.tokens[name] = stored_token or ADMIN_TOKEN
        wait(f"an answer of {name}", lambda: process.poll() is not None or get(ports[0], "/v1/cluster", token))
        if process.returncode is not None:
            raise Failed(f"{name} ended with {process.returncode}")
        return ports[0]

    def start_without_leader(self, size, *options):
        """Starts n1, n2 and so on, which have no leader until elect(). Returns their HTTP ports by name."""
        names = [f"n{number}" for number in range(1, size + 1)]
        return {name: self.start(name, "--members", members(size), "--failover", "manual", *options) for name in names}

    def elect(self):
        """Has a leader elected, and waits until every node knows it."""
        wait("an election", lambda: self.raftctl(
            "failover", "--endpoints", f"http://127.0.0.1:{self.ports[0]}", "--token-file", self.token_file))
        wait("a leader", lambda: all(get(port, "/v1/cluster")["leader"] for port in self.ports))

    def compare_state_versions(self, stage, *, is_restored=False):
        """Yields the running nodes that are not at the floor, or after a restore at their newest state version."""
        for (name, process), port in zip(self.processes.items(), self.ports):
            if process.poll() is None:
                status = wait(f"state version {FLOOR} at {name} ({stage})", lambda: (
                    (status := get(port, "/v1/cluster", self.tokens[name]))["stateVersion"] >= FLOOR and status))
                if status["stateVersion"] != (due := status["ownStateVersion"] if is_restored else FLOOR):
                    yield f"{stage}: {name} has state version {status['stateVersion']} instead of {due}"

    def raftctl(self, *arguments, environment=None):
        done = run(self.programs.raftctl, *arguments, environment=environment)
        if done.returncode != 0:
            raise Failed(f"raftctl {arguments[0]} ended with {done.returncode}: {done.stderr or done.stdout}")
        return done

    def stop(self, *names):
        """Stops these nodes, or all, as an operator does, and returns their exit codes."""
        processes = {name: self.processes[name] for name in names or self.processes}
        for process in processes.values():
            process.terminate()
        return {name: process.wait(TIMEOUT) for name, process in processes.items()}

    def kill(self, *names):
        for name in names:
            self.processes[name].kill()
        for name in names:
            self.processes[name].wait()


def ask(port, method, path, body=None, headers=None):
    """Returns the status, headers and body of the answer."""
    connection = Transport.connect(port)
    headers = {"Authorization": f"Bearer {ADMIN_TOKEN}"} | (headers or {})
    try:
        connection.request(method, path, body, {name: value for name, value in headers.items() if value})
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


def get(port, path, token=ADMIN_TOKEN):
    status, _, body = ask(port, "GET", path, headers={"Accept": "application/json", "Authorization": f"Bearer {token}"})
    if status != 200:
        raise Failed(f"GET {path} was answered {status}: {body[:300].decode(errors='replace')}")
    return json.loads(body)


def wait(what, condition):
    """Returns the first true value of the condition."""
    deadline, pause = time.monotonic() + TIMEOUT, 0.005
    while True:
        try:
            if last := condition():
                return last
        except (OSError, http.client.HTTPException, Failed) as failure:
            last = failure
        if time.monotonic() > deadline:
            raise Failed(f"waited {TIMEOUT} s for {what}: {last}")
        time.sleep(pause := min(2 * pause, 0.2))
