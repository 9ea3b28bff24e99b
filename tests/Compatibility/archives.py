"""Opens what version 0.4.0 stored: also issuers, limits by caller, owners, and archives."""
import contextlib
import json
import shutil

from cluster import PORTS_WITH_LEARNERS, RELEASES, Cluster, Failed, Transport, addresses, ask, get, run, wait, without_removed
from features import VOTERS, WEBHOOKS, Features, receiving
from record import restore_arguments, write_site_tokens
from stored import differences, unpack

RELEASE = RELEASES["0.4.0"]
PORTS = {name: ports for name, ports in PORTS_WITH_LEARNERS.items() if name != "e5"}
EU = [name for name in PORTS if name.startswith("e")]
# These restores read the archives after the build has added to them.
CONTINUED = ["continued", "sealed, continued"]


class Archives(Features):
    """Adds the kinds of questions that the record of 0.3.0 does not have."""

    archives = {"e2": "clear", "u1": "sealed"}

    def __init__(self, programs, folder, release=RELEASE):
        super().__init__(programs, folder, release)
        unpack(release / "sample.tar.xz", folder)
        for name in self.archives.values():
            shutil.copytree(folder / name, folder / f"stored-{name}")
        write_site_tokens(folder, {})

    def answer(self, question):
        port, path, kind = self.ports[question["node"]][0], question["path"], question.get("kind")
        expected = question["answer"]
        if kind == "command":
            done = run(self.programs.raftctl, *path.split(), folder=self.folder)
            prints_json = "--json" in path and done.returncode == 0
            return {"code": done.returncode} | ({"printed": json.loads(done.stdout)} if prints_json else {})
        if kind == "first":
            return {"keys": first_keys(port, path, len(expected["keys"]))}
        if kind == "beside a feed":
            with contextlib.closing(Transport.connect(port)) as connection:
                connection.request("GET", "/v1/changes", headers=question["headers"])
                feed = connection.getresponse()
                return {"feed": feed.status} | super().answer(question)
        if kind == "fence":
            return {"higher": question["above"] < json.loads(ask(port, "PUT", path)[2])["fence"] < 2 ** 53}
        if kind == "document":
            try:
                return super().answer(question)
            except Failed as closed:
                return {"closedWith4410": "4410" in str(closed)}
        if kind == "set":
            row = body(port, path)
            return row | {"tags": sorted(row.get("tags", []))}
        if kind == "versions":
            return {row["key"]: sorted(version["value"]["by"] for version in row["versions"])
                    for row in body(port, path).get("items", [])}
        if kind == "members":
            return {name: value for name, value in body(port, path).items() if name in expected}
        return super().answer(question)

    def absolute(self, words):
        """The record names the sample's files relative to its folder."""
        return [self.folder / word if (self.folder / word).exists() else word for word in words]

    def options(self, name):
        stored = self.absolute(without_removed(self.sample["options"][name]))
        return ["--site-tokens", self.folder / f"{name[0]}-tokens", *WEBHOOKS, *stored]

    def compare_sites(self, cluster):
        """Yields the differences of the running sites, before and after they are linked."""
        wait("ready nodes", lambda: all(ask(port, "GET", "/readyz")[0] == 200 for port in cluster.ports))
        yield from cluster.compare_state_versions("as stored")
        for stage in ("as stored", "work goes on"):
            yield from self.compare(stage)

        write_site_tokens(self.folder, self.sample["tokens"])
        for stage in ("linked again", "new writes"):
            yield from self.compare(stage)
        wait("equal state hashes", lambda: len({get(PORTS[name][0], "/v1/cluster")["stateHash"] for name in EU}) == 1)
        for name in self.archives:
            wait_for_archive(PORTS[name][0])

    def compare_continued(self):
        yield from check_files(self.folder, self.archives.values())
        write_site_tokens(self.folder, {})
        for stage in self.sample["restores"]:
            if stage in CONTINUED:
                yield from self.compare_alone(stage)

    def compare_restored(self, *stored, clock=None):
        for stage in [*stored, *self.sample["restores"]]:
            if stage not in CONTINUED:
                yield from self.compare_alone(stage, clock)

    def compare_alone(self, stage, clock=None):
        """Yields the differences of one node: the sample's restored one, or one that is restored now."""
        with receiving(), Cluster(self.programs, self.folder / f"from {stage}", PORTS.values()) as cluster:
            if arguments := self.sample["restores"].get(stage):
                cluster.raftctl("backup", "restore", *self.absolute(restore_arguments(arguments)),
                                "--data", cluster.folder / "e1", "--node", "e1", *addresses(PORTS["e1"]),
                                environment=clock)
            else:
                (self.folder / stage).rename(cluster.folder / "e1")
            port = cluster.start("e1", "--site-tokens", self.folder / "e-tokens", *WEBHOOKS, environment=clock)
            wait("a leader", lambda: get(port, "/v1/kv?limit=1"))
            yield from cluster.compare_state_versions(stage, is_restored=bool(arguments))
            yield from self.compare(stage)
            yield from differences(f"{stage}: a clean stop", {"e1": 0}, cluster.stop())


def body(port, path):
    return json.loads(ask(port, "GET", path, headers={"Accept": "application/json"})[2])


def first_keys(port, path, count):
    """Takes and finishes the first events of a long backlog."""
    keys = []
    while len(keys) < count:
        taken = json.loads(ask(port, "POST", f"{path}/take?worker=later&most=100&wait=60s")[2])
        if not taken.get("events"):
            break
        keys += [event["key"] for event in taken["events"]]
        done = {"claim": taken["claim"], "done": [event["id"] for event in taken["events"]]}
        ask(port, "POST", f"{path}/settle", json.dumps(done))
    return keys[:count]


def wait_for_archive(port):
    revision = get(port, "/v1/kv?count=true")["revision"]
    wait("an archive with all revisions", lambda: (
        (state := get(port, "/v1/cluster")["backup"])["archivedRevision"] >= revision and not state["error"]))


def files(folder):
    return {str(file.relative_to(folder)) for file in folder.rglob("*") if file.is_file()}


def check_files(folder, archives):
    """A node that understands its small files sets nothing aside, and continues its archive without a full backup."""
    for pattern in ("*damaged*", "leaderless.lost-*"):
        yield from (f"{file.relative_to(folder)} was set aside" for file in folder.glob(f"*/{pattern}"))
    for name in archives:
        stored, now = files(folder / f"stored-{name}"), files(folder / name)
        yield from (f"{name}/{file} was removed" for file in stored - now)
        yield from (f"{name}/{file} does not build on the stored files" for file in now - stored if "-since" not in file)


def check_data(programs, folder):
    """Yields the differences of the two sites that the release left behind, and of the archives that they continue."""
    record = Archives(programs, folder)
    yield from record.compare("no cluster")
    with receiving(), Cluster(programs, folder, PORTS.values()) as cluster:
        members = ",".join(f"{name}={Transport.url(PORTS[name][0])}/127.0.0.1:{PORTS[name][1]}" for name in VOTERS)
        for name in PORTS:
            failover = ["--members", members, "--failover", "manual"] if name in VOTERS else []
            cluster.start(name, *record.options(name), *failover)
        cluster.elect()
        yield from record.compare_sites(cluster)
        yield from differences("clean stops", dict.fromkeys(PORTS, 0), cluster.stop())
    yield from record.compare_continued()


def check_backups(programs, folder):
    """Yields the differences of a cluster that the release restored, and of those that are restored from its archives."""
    record = Archives(programs, folder)
    expect_later_denial(record.sample["stages"])
    return record.compare_restored("restored")


def expect_later_denial(stages):
    """A closed security hole: 0.4.0's restore to a time let in a user whom the issuer had denied after that time."""
    paths = ("/v1/tables/notes/rows/eve/1", "/v1/issuers/shop")
    denied = {question["path"]: question["answer"] for question in stages["continued"] if question["path"] in paths}
    # The repeated denial has a revision of its own.
    del denied["/v1/issuers/shop"]["body"]["revision"]
    for question in stages["to a time"]:
        if question["path"] in denied:
            question["answer"] = denied[question["path"]]
