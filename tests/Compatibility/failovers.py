"""Opens what version 0.6.0 stored: also site failovers, a read replica, lease deadlines and a quarantined log."""

import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from archives import EU, PORTS, body, check_files, wait_for_archive
from cluster import RELEASES, Cluster, Programs, ask, get, shifted_clock, wait
from record import write_site_tokens
from stored import differences
from timelines import ELECTING, Timelines, check_builds

REPLICA = "e4"


class Failovers(Timelines):
    """Adds the kinds of questions that the record of 0.5.0 does not have."""

    archives = {"e2": "clear"}

    def __init__(self, programs: Programs, folder: Path, release: Path = RELEASES["0.6.0"]) -> None:
        super().__init__(programs, folder, release)

    def answer(self, question: dict[str, Any]) -> Any:
        port, path, kind = self.ports[question["node"]][0], question["path"], question.get("kind")
        if kind == "status":
            return {"status": ask(port, "GET", path)[0]}
        if kind == "apart":
            # The distance between two deadlines stays the same while both leases count down.
            left = {str(lease["id"]): lease["remainingMs"] / 1000 for lease in body(port, path).get("items", [])}
            first, second = (left.get(lease, float("nan")) for lease in path.partition("=")[2].split(","))
            apart = second - first
            return {"apart": "as expected" if question["least"] <= apart <= question["most"] else f"by {apart:.0f} s"}
        if kind == "replicas":
            return {"replicas": [one["id"] for one in body(port, path).get("members", []) if one.get("replica")]}
        if kind == "failovers":
            return {"failovers": body(port, path).get("failovers") or []}
        return super().answer(question)

    def compare_stored(
        self, stage: str, directories: dict[str, str], *options: str, is_restored: bool = False, **start: Any
    ) -> Iterator[str]:
        """Yields the differences of nodes that start on other data directories of the sample."""
        with Cluster(
            self.programs, self.folder / f"from {stage}", [self.ports[name] for name in directories]
        ) as cluster:
            for name, directory in directories.items():
                tokens, data = self.folder / f"{name[0]}-tokens", self.folder / directory
                cluster.start(name, "--site-tokens", tokens, *options, data=data, **{"settings": ELECTING} | start)
            wait("a leader", lambda: all(get(port, "/v1/kv?limit=1") for port in cluster.ports))
            yield from cluster.compare_state_versions(stage, is_restored=is_restored)
            yield from self.compare(stage)
            yield from differences(f"{stage}: clean stops", dict.fromkeys(directories, 0), cluster.stop())


def check_interrupted(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of nodes that stopped during an index build, a rebuild or a site failover."""
    record = Failovers(programs, folder)
    yield from check_builds(record)
    # Without e2, a leader needs the vote of e3, which has quarantined its log and knows only where that ended.
    yield from record.compare_stored("healing", {"e1": "e1", "e3": "healing"})
    for stage in ("standby", "alone"):
        yield from record.compare_stored(stage, {"u1": stage})
    shutil.rmtree(folder / "healing")
    yield from check_files(folder, [])


def check_data(programs: Programs, folder: Path) -> Iterator[str]:
    """Yields the differences of the two sites that the release left behind, and of the archive that they continue."""
    record = Failovers(programs, folder)
    # The sample has quarantined files there, which would count as the build's.
    shutil.rmtree(folder / "healing")
    yield from record.compare("no cluster")
    voters = [name for name in PORTS if name != REPLICA]
    with Cluster(programs, folder, [PORTS[name] for name in [*voters, REPLICA]]) as cluster:
        # The read replica would join again by itself, so the voters must first show that they know it.
        for stage, names in {"without the replica": voters, "as stored": [REPLICA]}.items():
            for name in names:
                cluster.start(name, *record.options(name), settings=ELECTING)
            wait("ready nodes", lambda: all(ask(port, "GET", "/readyz")[0] == 200 for port in cluster.ports))
            yield from cluster.compare_state_versions(stage)
            yield from record.compare(stage)
        yield from record.compare("work goes on")
        write_site_tokens(folder, record.sample["tokens"])
        for stage in ("linked again", "failback"):
            yield from record.compare(stage)
        wait("equal state hashes", lambda: len({get(PORTS[name][0], "/v1/cluster")["stateHash"] for name in EU}) == 1)
        wait_for_archive(PORTS["e2"][0])
        cluster.stop(REPLICA)
        yield from record.compare("the replica has left")
        yield from differences("clean stops", dict.fromkeys(PORTS, 0), cluster.stop())
    yield from record.compare_continued()


def check_backups(programs: Programs, folder: Path) -> Iterator[str]:
    record = Failovers(programs, folder)
    # The restored leases last a day.
    if not (clock := shifted_clock(folder, record.sample["time"])):
        print("backups: the restores are skipped, because they need Linux and cc")
        return
    # The release gave each lease its whole ttl again. Now each keeps its own deadline.
    for question in record.sample["stages"]["restored"]:
        if question.get("kind") == "apart":
            question["most"] = 3600
    yield from record.compare_restored(clock=clock)
