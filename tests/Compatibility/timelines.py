"""Opens what version 0.5.0 stored: also indexes and their builds, priorities, timelines and replaced sites."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from archives import PORTS, Archives, body, wait_for_archive
from cluster import NODE_OPTIONS, RELEASES, Cluster, Programs, ask, get, wait
from features import Receiver, receiving
from stored import differences


def electing(timeout: str) -> list[str]:
    settings = list(NODE_OPTIONS)
    settings[settings.index("--election-timeout") + 1] = timeout
    return settings


# Priorities need automatic failover, so these nodes elect by themselves. A split vote then costs a whole timeout.
ELECTING = electing("10s")


class Timelines(Archives):
    """Adds the kinds of questions that the record of 0.4.0 does not have."""

    def __init__(self, programs: Programs, folder: Path, release: Path = RELEASES["0.5.0"]) -> None:
        super().__init__(programs, folder, release)
        # The checks' own --wait is longer than the sample's.
        for options in self.sample.get("options", {}).values():
            del options[options.index("--wait") : options.index("--wait") + 2]

    def answer(self, question: dict[str, Any]) -> Any:
        port, path, kind = self.ports[question["node"]][0], question["path"], question.get("kind")
        if kind == "keys":
            status, headers, content = ask(
                port, "GET", path, None, {"Accept": "application/json"} | question.get("headers", {})
            )
            return {
                "status": status,
                "keys": [row["key"] for row in json.loads(content).get("items", [])],
                "scannedFew": float(headers.get("Raft-Scanned", "inf")) <= question.get("reads", 0),
            }
        if kind == "columns":
            return {"columns": sorted(body(port, path))}
        if kind == "pushed columns":
            rows = [json.loads(content)["after"] for to, _, content in list(Receiver.pushes) if to == path]
            return {"columns": sorted({name for row in rows for name in row})}
        if kind == "priorities":
            return {member["id"]: member.get("priority") for member in body(port, path).get("members", [])}
        if kind == "generated":
            generated = json.loads(ask(port, "POST", path, "{}")[2]).get(question["member"], 0)
            return {"higher": question["above"] < int(generated) < 2**53}
        return super().answer(question)


def check_builds(record: Timelines) -> Iterator[str]:
    """One of two voters has no leader, so its indexes' builds stand where they stopped until the other one starts."""
    with Cluster(record.programs, record.folder / "building", PORTS.values()) as cluster:
        cluster.start("e1", data=record.folder / "building-e1", settings=ELECTING)
        yield from record.compare("building")
        cluster.start("e2", data=record.folder / "building-e2", settings=ELECTING)
        wait("a leader", lambda: get(PORTS["e2"][0], "/v1/kv?limit=1"))
        yield from cluster.compare_state_versions("built")
        yield from record.compare("built")


def check_data(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of the two sites that the release left behind, and of the archives that they continue."""
    record = Timelines(programs, folder)
    yield from record.compare("no cluster")
    yield from check_builds(record)
    with receiving(), Cluster(programs, folder, PORTS.values()) as cluster:
        for name in PORTS:
            cluster.start(name, *record.options(name), settings=ELECTING)
        yield from record.compare_sites(cluster)
        # Two other folders of us meet eu: the disk that was newer than its snapshot, and a restore that never started.
        for stage, data in {"newer disk": "newer", "replacement": "replacement"}.items():
            yield from differences(f"the stop before '{stage}'", {"u1": 0}, cluster.stop("u1"))
            cluster.start("u1", "--site-tokens", folder / "u-tokens", data=folder / data)
            wait("a leader", lambda: get(PORTS["u1"][0], "/v1/kv?limit=1"))
            yield from cluster.compare_state_versions(stage)
            yield from record.compare(stage)
        wait_for_archive(PORTS["e2"][0])
        yield from differences("clean stops", dict.fromkeys(PORTS, 0), cluster.stop())
    yield from record.compare_continued()


def check_backups(programs: Programs, folder: Path) -> Iterator[str]:
    yield from Timelines(programs, folder).compare_restored("skipped")
