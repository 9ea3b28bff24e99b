"""Opens what version 0.7.0 stored: also receipts of retries, guards between sites, unique ids and a journal."""

import json
import shutil
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, Optional

from archives import PORTS, body, check_files, wait_for_archive
from cluster import RELEASES, Cluster, Failed, Programs, Transport, addresses, ask, get, run, shifted_clock, wait
from failovers import REPLICA, Failovers
from record import write_site_tokens
from stored import differences
from timelines import ELECTING, electing

# A quorum of the site eu, and the site us.
SITES = ("e1", "e2", "u1")


class Receipts(Failovers):
    """Adds the kinds of questions that the record of 0.6.0 does not have."""

    archives = {"e2": "clear", "u1": "clear-us"}

    def __init__(self, programs: Programs, folder: Path, release: Path = RELEASES["0.7.0"]) -> None:
        super().__init__(programs, folder, release)

    def answer(self, question: dict[str, Any]) -> Any:
        port, path, kind = self.ports[question["node"]][0], question["path"], question.get("kind")
        if kind == "status":
            headers = question.get("headers")
            if "login" in question:
                login = ask(port, "POST", "/v3/auth/authenticate", json.dumps(question["login"]), {"Authorization": ""})
                headers = {"Authorization": f"Bearer {json.loads(login[2]).get('token')}"}
            return {"status": ask(port, "GET", path, headers=headers)[0]}
        if kind == "verbatim":
            return {"status": ask(port, question["method"], path, question["text"])[0]}
        if kind == "exactly":
            return {"text": json.dumps(body(port, path), sort_keys=True)}
        if kind == "roles":
            return {"roles": " ".join(f"{one['id']}:{one['role']}" for one in body(port, path).get("members", []))}
        if kind == "weights":
            return {one["id"]: one.get("weight") for one in body(port, path).get("members", [])}
        if kind == "granted":
            events = body(port, path).get("events")
            return {"key": events[0]["changes"][0]["key"], "revision": events[0]["revision"]} if events else {}
        if kind == "fenced write":
            lock = question["lock"]
            fence = json.loads(ask(port, "PUT", f"/v1/locks/{lock}?ttl=1h&owner=later")[2]).get("fence", 0)
            status = ask(port, "PUT", path, '{"n":0}', {"Raft-Fence": f"{lock};{fence}"})[0]
            return {"higher": question["above"] < fence < 2**53, "written": status < 300}
        if kind == "queue":
            return {"orders": orders(port, path)}
        if kind == "says":
            done = run(self.programs.raftctl, *path.split(), folder=self.folder)
            return {"code": done.returncode, "named": question["names"] in done.stdout + done.stderr}
        return super().answer(question)

    def compare_copies(self, stage: str, prefix: str, nodes: Iterable[str], *options: str) -> Iterator[str]:
        """Yields the differences of a cluster whose data directories are named PREFIX-NODE."""
        directories = {name: f"{prefix}-{name}" for name in nodes}
        return self.compare_stored(stage, directories, *options, settings=electing("2s"))

    def raftctl(self, *arguments: Any, environment: Optional[dict[str, str]] = None) -> None:
        if (done := run(self.programs.raftctl, *arguments, environment=environment, folder=self.folder)).returncode:
            raise Failed(f"raftctl {arguments[0]} ended with {done.returncode}: {done.stderr or done.stdout}")


def orders(port: int, path: str) -> str:
    """Takes and settles all events, and counts the keys by the order in which their values came."""
    values: dict[str, str] = {}
    while (taken := json.loads(ask(port, "POST", f"{path}/take?worker=later&most=1000&wait=5s")[2])).get("events"):
        for event in taken["events"]:
            values[event["key"]] = values.get(event["key"], "") + event["after"]["value"]
        done = {"claim": taken["claim"], "done": [event["id"] for event in taken["events"]]}
        ask(port, "POST", f"{path}/settle", json.dumps(done))
    return " ".join(f"{keys}*{order}" for order, keys in sorted(Counter(values.values()).items()))


def check_interrupted(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of nodes that stopped during a range delete, or were killed."""
    record = Receipts(programs, folder)
    # Without its log, the killed node has its last changes of tokens only in the journal.
    shutil.copytree(folder / "crashed", folder / "without-log")
    shutil.rmtree(folder / "without-log/log")
    for stage in ("clearing", "crashed"):
        yield from record.compare_stored(stage, {"e1": stage})
    yield from check_files(folder, [])
    entry = str(record.sample["unflushed"])
    record.raftctl("recover", "--data", "without-log", "--skip-entry", entry, "--i-accept-data-loss")
    yield from record.compare_stored("crashed, without its log", {"e1": "without-log"}, is_restored=True)


def check_members(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of clusters that stopped during a replacement, a promotion or a removal."""
    record = Receipts(programs, folder)
    # Each leader restarts the timer of a replacement, so only the stored mark can end this one.
    yield from record.compare_copies("replacing", "replacing", ("e1", "e2", "e4"), "--replace-dead-voters", "365d")
    yield from record.compare_copies("leaving", "leaving", ("e1", "e2"))
    with Cluster(programs, folder / "from promotions", PORTS.values()) as cluster:
        first = cluster.start("e1", data=folder / "promotions")
        for name in ("e2", "e3"):
            join = ["--join", Transport.url(first), "--promote", "manual"]
            cluster.start(name, *join, data=folder / f"promotions-{name}")
        yield from cluster.compare_state_versions("promotions")
        yield from record.compare("promotions")
    yield from check_files(folder, [])


def check_failover(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of retries after a forced site failover, and of the failback to a standby."""
    record = Receipts(programs, folder)
    # Outcomes under idempotency keys expire, so these nodes start a minute after the sample was made.
    if clock := shifted_clock(folder, record.sample["time"]):
        directories = {name: name for name in SITES}
        yield from record.compare_stored("retries", directories, settings=electing("2s"), environment=clock)
        restore = ["backup", "restore", "clear-us", "--replace-site", "--data", "restored-us", "--node", "u1"]
        record.raftctl(*restore, *addresses(PORTS["u1"]), environment=clock)
        yield from record.compare_stored(
            "retries, restored", {"u1": "restored-us"}, environment=clock, is_restored=True
        )
    else:
        print("failover: the retries are skipped, because they need Linux and cc")
    write_site_tokens(folder, record.sample["tokens"])
    yield from record.compare_copies("standby", "standby", SITES)
    yield from check_files(folder, [])


def check_data(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of the two sites that the release left behind, and of the archives that they continue."""
    record = Receipts(programs, folder)
    yield from record.compare("no cluster")
    voters = [name for name in PORTS if name != REPLICA]
    with Cluster(programs, folder, [PORTS[name] for name in [*voters, REPLICA]]) as cluster:
        for name in voters:
            cluster.start(name, *record.options(name), settings=ELECTING)
        (folder / "join-token").write_text(record.sample["replica"])
        join = ["--join", Transport.url(PORTS["e1"][0]), "--join-token-file", folder / "join-token"]
        operator = record.sample["operator"]
        cluster.start(REPLICA, "--replica", *join, settings=ELECTING, stored_token=operator)
        wait("ready nodes", lambda: all(ask(port, "GET", "/readyz")[0] == 200 for port in cluster.ports))
        yield from cluster.compare_state_versions("as stored")
        for stage in ("as stored", "work goes on"):
            yield from record.compare(stage)
        write_site_tokens(folder, record.sample["tokens"])
        for stage in ("linked again", "failback"):
            yield from record.compare(stage)
        eu = [PORTS[name][0] for name in PORTS if name != "u1"]
        wait("equal state hashes", lambda: len({get(port, "/v1/cluster", operator)["stateHash"] for port in eu}) == 1)
        for name in record.archives:
            wait_for_archive(PORTS[name][0])
        # The read replica needs a leader to leave its cluster.
        cluster.stop(REPLICA)
        yield from differences("clean stops", dict.fromkeys(PORTS, 0), cluster.stop())
    yield from record.compare_continued()


def check_backups(programs: Programs, folder: Path) -> Iterator[str]:
    yield from Receipts(programs, folder).compare_restored()
