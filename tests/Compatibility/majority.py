"""Starts two of a sample's three voters, which must reach the floor and take a write. Then the third catches up."""

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import (
    PORTS,
    PORTS_OF_SITES,
    PORTS_WITH_LEARNERS,
    PORTS_WITH_TLS,
    RELEASES,
    Cluster,
    Programs,
    Transport,
    ask,
    get,
    wait,
)
from features import VOTERS
from incarnations import ELECTING, certificates, named
from record import write_site_tokens
from stored import differences, unpack

# The data directories of each cluster's voters. Those of 'put-back' in 0.8.0 have all quarantined their logs.
CLUSTERS = {release: [named("", VOTERS)] for release in RELEASES} | {
    "0.1.0": [named("", ["n1", "n2", "n3"])],
    "0.8.0": [named("", VOTERS), named("ninth-", VOTERS), named("standby-", VOTERS), named("", PORTS_WITH_TLS)],
}
ADDRESSES = {"0.1.0": dict(zip(["n1", "n2", "n3"], PORTS)), "0.2.0": PORTS_OF_SITES}
ACKNOWLEDGED = ["first/0", "first/1", "first/2", "second/0", "second/1"]


def outlast(cluster: Cluster, stage: str, directories: dict[str, str], *options: Any) -> Iterator[str]:
    """The last of the voters is dead at first."""
    *living, dead = directories
    for name in living:
        cluster.start(name, *options, data=cluster.folder / directories[name], settings=ELECTING)
    wait(f"a write without {dead} ({stage})", lambda: ask(cluster.ports[0], "PUT", "/v1/kv/after", b"new")[0] < 300)
    yield from cluster.compare_state_versions(f"{stage}, without {dead}")

    port = cluster.start(dead, *options, data=cluster.folder / directories[dead], settings=ELECTING)
    wait(f"{dead} to catch up ({stage})", lambda: ask(port, "GET", "/v1/kv/after?consistency=local")[2] == b"new")
    yield from cluster.compare_state_versions(f"{stage}, with {dead}")
    wait("equal state hashes", lambda: len({get(port, "/v1/cluster")["stateHash"] for port in cluster.ports}) == 1)


def check(release: str, programs: Programs, folder: Path) -> Iterator[str]:
    unpack(RELEASES[release] / ("data.tar.gz" if release in ADDRESSES else "sample.tar.xz"), folder)
    write_site_tokens(folder, {})
    ports = ADDRESSES.get(release, PORTS_WITH_LEARNERS | PORTS_WITH_TLS)
    for directories in CLUSTERS[release]:
        # The first voter is the dead one, because the last one has often fallen behind, and must then count.
        directories = dict(reversed(directories.items()))
        has_tls = "p1" in directories
        options = (
            certificates(folder) if has_tls else [] if "n1" in directories else ["--site-tokens", folder / "e-tokens"]
        )
        secured = Transport.secured(folder / "certs/ca.crt") if has_tls else contextlib.nullcontext()
        with secured, Cluster(programs, folder, [ports[name] for name in directories]) as cluster:
            yield from outlast(cluster, " ".join(directories.values()), directories, *options)


def check_tails(programs: Programs, folder: Path) -> Iterator[str]:
    """The log of e1 ends with a write of first/0 that a later leader has replaced. Only e2 has undecided/0."""
    for dead in VOTERS:
        names = [*(name for name in VOTERS if name != dead), dead]
        with Cluster(programs, folder / dead, [PORTS_WITH_LEARNERS[name] for name in names]) as cluster:
            unpack(RELEASES["0.7.0"] / "tails.tar.xz", cluster.folder)
            yield from outlast(cluster, "conflicting tails", named("", names))
            for name, port in zip(names, cluster.ports):
                rows = {row["key"]: row["value"] for row in get(port, "/v1/kv?consistency=local")["items"]}
                # That write counts only if e2 wins the election, which it must if e3 is dead.
                has_undecided = dead == "e3" or dead == "e1" and "undecided/0" in rows
                undecided = {"undecided/0": "unacknowledged"} if has_undecided else {}
                expected = {"after": "new"} | dict.fromkeys(ACKNOWLEDGED, "acknowledged") | undecided
                stage = f"conflicting tails, first without {dead}: {name}"
                yield from differences(stage, sorted(expected.items()), sorted(rows.items()))
