"""Opens what version 0.8.0 stored: also a cluster with TLS, hidden rows, failed patches, and forks of a history."""

import contextlib
import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from archives import PORTS, check_files, wait_for_archive
from cluster import (
    ADMIN_TOKEN,
    PORTS_WITH_TLS,
    RELEASES,
    Cluster,
    Programs,
    Transport,
    addresses,
    ask,
    get,
    run,
    shifted_clock,
    wait,
)
from features import VOTERS
from questions import SLOW_SWEEP
from receipts import Receipts
from record import write_site_tokens
from stored import differences, unpack
from timelines import electing

RELEASE = RELEASES["0.8.0"]
SITES = [*VOTERS, "u1"]
ELECTING = electing("2s")
ARCHIVING = ["--archive-every", "1s", "--backup-every", "49d", "--backup-increments", "1000"]


class Incarnations(Receipts):
    """Adds the kinds of questions that the record of 0.7.0 does not have."""

    def __init__(self, programs: Programs, folder: Path) -> None:
        super().__init__(programs, folder, RELEASE)
        # The sample's contexts.json names this file.
        (folder / "admin").write_text(ADMIN_TOKEN)

    def answer(self, question: dict[str, Any]) -> Any:
        ports, path, kind = self.ports[question["node"]], question["path"], question.get("kind")
        if kind == "status":
            return super().answer(question | {"kind": None})
        if kind == "command":
            return (answer := super().answer(question)) | {"done": answer["code"] == 0}
        if kind == "mismatch":
            status, headers, content = ask(ports[0], "PATCH", path, question["text"], question["headers"])
            named = question["names"] in content.decode()
            return {"status": status, "replayed": headers["Raft-Replayed"], "named": named}
        if kind == "unprotected":
            options = ["--node", question["node"], "--data", path, *addresses(ports), *certificates(self.folder)]
            return {"refused": run(self.programs.node, *options, folder=self.folder).returncode == 2}
        if kind == "context":
            contexts = {"RAFTCTL_CONTEXTS": str(self.folder / "contexts.json")}
            done = run(self.programs.raftctl, *path.split(), environment=contexts, folder=self.folder)
            return {"printed": done.stdout.strip() or done.stderr.strip()}
        if kind == "printed":
            target = ["--node", question["node"], *addresses(ports)] if path.startswith("backup") else []
            words = run(self.programs.raftctl, *path.split(), *target, folder=self.folder).stdout.split()
            return {name: name in words for name in question["names"]}
        return super().answer(question)

    def secured(self) -> Any:
        return Transport.secured(self.folder / "certs/ca.crt")

    def compare_production(self, stage: str, directories: dict[str, str], **start: Any) -> Iterator[str]:
        options = certificates(self.folder)
        with self.secured():
            yield from self.compare_stored(stage, directories, *options, settings=ELECTING, **start)

    def then(self, check: str) -> Any:
        """Returns the variables for a clock that shows a minute after the sample was made, before anything expired."""
        if not (clock := shifted_clock(self.folder, self.sample["time"])):
            print(f"{check}: the questions that need an earlier clock are skipped, because they need Linux and cc")
        return clock


def certificates(folder: Path) -> list[str]:
    files = {"--tls-cert": "node.crt", "--tls-key": "node.key", "--tls-ca": "ca.crt"}
    return [word for option, file in files.items() for word in (option, str(folder / "certs" / file))]


def named(prefix: str, nodes: Any) -> dict[str, str]:
    return {name: prefix + name for name in nodes}


def remove_quarantined(folder: Path) -> None:
    """The sample has quarantined files there, which would count as the build's."""
    for name in VOTERS:
        shutil.rmtree(folder / f"put-back-{name}")


def check_interrupted(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of nodes that were killed, had not finished an upgrade, or were restored."""
    record = Incarnations(programs, folder)
    yield from record.compare_stored("crashed", {"e1": "crashed"}, *SLOW_SWEEP)
    yield from record.compare_copies("ninth", "ninth", VOTERS)
    for stage in ("forked", "unstarted"):
        yield from record.compare_stored(stage, {"e1": stage})
    yield from record.compare_copies("put back", "put-back", VOTERS)
    remove_quarantined(folder)
    yield from check_files(folder, [])


def check_failover(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of a failback, and of retries at each cluster and at another site."""
    record = Incarnations(programs, folder)
    if clock := record.then("failover"):
        start = {"settings": ELECTING, "environment": clock}
        yield from record.compare_stored("crashed, retries", {"e1": "crashed"}, **start)
        yield from record.compare_stored("ninth, retries", named("ninth-", VOTERS), **start)
        yield from record.compare_production("production, retries", named("", PORTS_WITH_TLS), environment=clock)
        with Cluster(programs, folder, [PORTS[name] for name in SITES]) as cluster:
            for name in SITES:
                cluster.start(name, "--site-tokens", folder / f"{name[0]}-tokens", **start)
            wait("ready nodes", lambda: all(ask(port, "GET", "/readyz")[0] == 200 for port in cluster.ports))
            yield from record.compare("retries")
            write_site_tokens(folder, record.sample["tokens"])
            yield from record.compare("an expired row returns")
    write_site_tokens(folder, record.sample["tokens"])
    yield from record.compare_copies("standby", "standby", SITES)


def check_data(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of the cluster with TLS, of the two sites, and of the archives that those continue."""
    record = Incarnations(programs, folder)
    shutil.copytree(folder / "p1", folder / "recovered-p1")
    remove_quarantined(folder)
    with record.secured():
        yield from record.compare("no cluster")
    yield from record.compare_production("production", named("", PORTS_WITH_TLS))
    with Cluster(programs, folder, [PORTS[name] for name in SITES]) as cluster:
        for name in SITES:
            archive = ["--backup-folder", folder / record.archives[name], *ARCHIVING] if name in record.archives else []
            cluster.start(name, "--site-tokens", folder / f"{name[0]}-tokens", *archive, settings=ELECTING)
        wait("ready nodes", lambda: all(ask(port, "GET", "/readyz")[0] == 200 for port in cluster.ports))
        yield from cluster.compare_state_versions("as stored")
        for stage in ("as stored", "work goes on"):
            yield from record.compare(stage)
        write_site_tokens(folder, record.sample["tokens"])
        yield from record.compare("linked again")
        eu = [PORTS[name][0] for name in VOTERS]
        wait("equal state hashes", lambda: len({get(port, "/v1/cluster")["stateHash"] for port in eu}) == 1)
        for name in record.archives:
            wait_for_archive(PORTS[name][0])
        yield from differences("clean stops", dict.fromkeys(SITES, 0), cluster.stop())
    yield from check_files(folder, record.archives.values())
    write_site_tokens(folder, {})
    record.raftctl("backup", "restore", "clear", "--data", "continued", "--node", "e1", *addresses(PORTS["e1"]))
    yield from record.compare_stored("continued", {"e1": "continued"}, is_restored=True)


def check_backups(programs: Programs, folder: Path) -> Iterator[str]:
    record = Incarnations(programs, folder)
    # The restored leases last a day.
    if not (clock := record.then("backups")):
        return
    for stage, arguments in record.sample["restores"].items():
        has_tls = stage.startswith("production")
        name, data = "p1" if has_tls else "e1", f"restore of {stage}"
        with record.secured() if has_tls else contextlib.nullcontext():
            target = ["--data", data, "--node", name, *addresses(record.ports[name])]
        record.raftctl("backup", "restore", *arguments, *target, environment=clock)
        compare = record.compare_production if has_tls else record.compare_stored
        yield from compare(stage, {name: data}, environment=clock, is_restored=True)


def check_first_contact(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of two sites that each wrote a shared table of their own, and have never met."""
    unpack(RELEASE / "uncontacted.tar.xz", folder)
    write_site_tokens(folder, {})
    ports = {"eu": PORTS["e1"][0], "us": PORTS["u1"][0]}

    def rows(port: int, owner: str) -> Any:
        return {row["key"]: row["value"] for row in get(port, f"/v1/tables/of-{owner}/rows")["items"]}

    def expected(total: int) -> Any:
        return {"added": {"n": total, "note": "added"}, "plain": {"n": 1, "note": "plain"}}

    with Cluster(programs, folder, [PORTS["e1"], PORTS["u1"]]) as cluster:
        for name in ("e1", "u1"):
            cluster.start(name, "--site-tokens", folder / f"{name[0]}-tokens")
        wait("ready nodes", lambda: all(ask(port, "GET", "/readyz")[0] == 200 for port in cluster.ports))
        yield from cluster.compare_state_versions("before the first contact")
        for site, port in ports.items():
            if (found := rows(port, site)) != expected(111):
                yield f"{site} has the rows {found} before its first contact"

        write_site_tokens(folder, json.loads((folder / "tokens.json").read_text()))
        wait("the other site's rows", lambda: all(rows(ports[at], of) == expected(111) for at in ports for of in ports))
        additions = [{"op": "add", "table": f"of-{of}", "key": "added", "column": "n", "by": 1000} for of in ports]
        for site, port in ports.items():
            status = ask(port, "POST", "/v1/txn", json.dumps({"then": additions}))[0]
            yield from differences(f"the additions at {site}", 200, status)
        wait("both additions", lambda: all(rows(ports[at], of) == expected(2111) for at in ports for of in ports))
