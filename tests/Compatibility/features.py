"""Opens what version 0.3.0 stored: also subscriptions, webhooks, documents, a device's file and the packages' rows."""
import base64
import contextlib
import functools
import hashlib
import hmac
import http.server
import json
import shutil
import threading

import packages
from cluster import (ADMIN_TOKEN, PORTS_WITH_LEARNERS, PORTS_WITH_TLS, RELEASES, WEBHOOK_PORT, Cluster, Failed,
                     Transport, addresses, ask, get, run, shifted_clock, wait)
from editor import Editor
from record import Record, as_asked_today, restore_arguments, write_site_tokens
from stored import differences, unpack

RELEASE = RELEASES["0.3.0"]
PORTS = PORTS_WITH_LEARNERS
EU = [name for name in PORTS if name.startswith("e")]
VOTERS = EU[:3]
WEBHOOKS = ["--webhook-allow", f"127.0.0.1:{WEBHOOK_PORT}"]


class Receiver(http.server.BaseHTTPRequestHandler):
    """Accepts every push of the sample's webhooks, and keeps it."""
    pushes = []

    def do_POST(self):
        self.pushes.append((self.path, self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.send_header("Connection", "close")
        self.end_headers()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def receiving():
    Receiver.pushes.clear()
    with http.server.ThreadingHTTPServer(("127.0.0.1", WEBHOOK_PORT), Receiver) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


class Features(Record):
    """Besides HTTP requests, the record has questions of other kinds."""

    def __init__(self, programs, folder, release=RELEASE):
        super().__init__(release, PORTS | PORTS_WITH_TLS)
        self.programs, self.folder, self.release = programs, folder, release

    @functools.cached_property
    def program(self):
        return packages.build(self.release / "program.cs.txt", self.folder / "program")

    def changing(self, status):
        of_problems = {"revision", "title", "traceId", "leader", "instance"} if status >= 400 else set()
        return {"header", "next", "context", "detail", "ttlMs"} | of_problems

    def answer(self, question):
        port, kind = self.ports[question["node"]][0], question.get("kind")
        if kind == "packages":
            return self.read(question, self.call(self.program, question).encode())
        if kind == "raftctl":
            self.call([self.programs.raftctl], question)
            return {"done": True}
        if kind == "document":
            with Editor(port, question["path"], question.get("token", ADMIN_TOKEN)) as editor:
                return editor.texts()
        if kind == "pushed":
            return self.pushed(question)
        if kind == "work":
            return self.work(port, question)
        if "login" in question:
            login = json.dumps(question["login"])
            status, _, content = ask(port, "POST", "/v3/auth/authenticate", login, {"Authorization": None})
            if status != 200:
                return {"login": status}
            headers = question.get("headers", {}) | {"Authorization": json.loads(content)["token"]}
            return super().answer(question | {"headers": headers})
        return super().answer(question)

    def call(self, command, question):
        settings = {"RAFT_TOKEN": ADMIN_TOKEN, "RAFT_ENDPOINTS": Transport.url(PORTS["e1"][0])}
        done = run(*command, *question["path"].split(), environment=settings, folder=self.folder)
        if done.returncode:
            raise Failed(f"{question['path']} ended with {done.returncode}: {(done.stderr or done.stdout)[:600]}")
        return done.stdout

    def pushed(self, question):
        """Delivery is at least once, so any attempt of an event will do."""
        key, pushes = base64.b64decode(question["secret"].removeprefix("whsec_")), {}
        for path, headers, body in list(Receiver.pushes):
            if path == question["path"]:
                signed = f"{headers['webhook-id']}.{headers['webhook-timestamp']}.".encode() + body
                signature = "v1," + base64.b64encode(hmac.digest(key, signed, hashlib.sha256)).decode()
                pushes[headers["webhook-id"]] = {
                    "signed": signature in headers["webhook-signature"].split(), "type": headers["Content-Type"],
                    "shop": headers["X-Shop"], "body": self.read(question, body, more=["attempt"])}
        order = sorted(pushes, key=lambda name: [int(part) for part in name.split("-")[:2]])
        return {"pushes": [pushes[name] for name in order]}

    def work(self, port, question):
        """Takes and finishes events until none is left. Only the order within a key is promised."""
        events, due = [], len(question["answer"]["events"])
        while True:
            timeout = "60s" if len(events) < due else "1s"
            status, _, content = ask(port, "POST", f"{question['path']}/take?worker=later&most=1000&wait={timeout}")
            taken = json.loads(content)
            if not taken.get("events"):
                return {"status": status, "events": sorted(events, key=lambda event: event["key"])}
            events += self.read(question, content)["events"]
            done = {"claim": taken["claim"], "done": [event["id"] for event in taken["events"]]}
            ask(port, "POST", f"{question['path']}/settle", json.dumps(done))


def check_data(programs, folder):
    """Yields the differences of the two sites that the release left behind."""
    unpack(RELEASE / "sample.tar.xz", folder)
    record = Features(programs, folder)
    yield from record.compare("no cluster")
    write_site_tokens(folder, {})
    with receiving(), Cluster(programs, folder, PORTS.values()) as cluster:
        members = ",".join(f"{name}={Transport.url(PORTS[name][0])}/127.0.0.1:{PORTS[name][1]}" for name in VOTERS)
        for name in PORTS:
            failover = ["--members", members, "--failover", "manual"] if name in VOTERS else []
            cluster.start(name, "--site-tokens", folder / f"{name[0]}-tokens", *WEBHOOKS, *failover)
        cluster.elect()
        wait("ready nodes", lambda: all(ask(port, "GET", "/readyz")[0] == 200 for port in cluster.ports))
        yield from cluster.compare_state_versions("as stored")
        yield from record.compare("as stored")

        write_site_tokens(folder, record.sample["tokens"])
        for stage in ("work goes on", "linked again", "new writes"):
            yield from record.compare(stage)
        wait("equal state hashes", lambda: len({get(PORTS[name][0], "/v1/cluster")["stateHash"] for name in EU}) == 1)
        yield from differences("clean stops", dict.fromkeys(PORTS, 0), cluster.stop())


def check_backups(programs, folder):
    """Yields the differences of nodes that are restored from the release's backups."""
    record = Features(programs, folder)
    write_site_tokens(folder, {})
    # The restored locks last 12 hours.
    if not (clock := shifted_clock(folder, record.sample["time"])):
        print("backups: the restores are skipped, because they need Linux and cc")
        return
    # The release dropped the history in this restore.
    stages = record.sample["stages"]
    stages["full"] = [question for question in stages["full"]
                      if as_asked_today(question)["answer"].get("status") != 410]
    for stage, arguments in record.sample["backups"].items():
        # Each stage begins with the device's file and the local settings as the release left them.
        for name in ("device", "settings"):
            shutil.rmtree(folder / name, ignore_errors=True)
        unpack(RELEASE / "sample.tar.xz", folder)
        files = [folder / word for word in arguments if not word.startswith("-")]
        options = [word for word in restore_arguments(arguments) if word.startswith("-")]
        with receiving(), Cluster(programs, folder / f"from {stage}", PORTS.values()) as cluster:
            cluster.raftctl("backup", "verify", *files)
            cluster.raftctl("backup", "restore", *files, *options,
                            "--data", cluster.folder / "e1", "--node", "e1", *addresses(PORTS["e1"]), environment=clock)
            port = cluster.start("e1", "--site-tokens", folder / "e-tokens", *WEBHOOKS)
            wait("a leader", lambda: get(port, "/v1/kv?limit=1"))
            yield from cluster.compare_state_versions(stage, is_restored=True)
            yield from record.compare(stage)
