"""Opens the data folders and backups of version 0.2.0, whose record holds each question with its answer."""
from cluster import PORTS_OF_SITES, RELEASES, Cluster, addresses, get, shifted_clock, wait
from record import Record, write_site_tokens
from stored import differences, unpack

RELEASE = RELEASES["0.2.0"]
RECORD = Record(RELEASE, PORTS_OF_SITES)
SAMPLE = RECORD.sample
EU = ["e1", "e2", "e3"]
# At this rate the sample's unfinished range delete stays so while the first questions are asked.
SLOW_SWEEP = ["--sweep-rate", "10"]


def check_data(programs, folder):
    """Yields the differences of the two sites that the release left behind."""
    unpack(RELEASE / "data.tar.gz", folder)
    with Cluster(programs, folder, PORTS_OF_SITES.values()) as cluster:
        write_site_tokens(folder, {})
        members = ",".join(f"{name}=http://127.0.0.1:{PORTS_OF_SITES[name][0]}/127.0.0.1:{PORTS_OF_SITES[name][1]}" for name in EU)
        for name in PORTS_OF_SITES:
            failover = ["--members", members, "--failover", "manual"] if name in EU else []
            cluster.start(name, "--site-tokens", folder / f"{name[0]}-tokens", *SLOW_SWEEP, *failover)
        cluster.elect()
        yield from cluster.compare_state_versions("as stored")
        yield from RECORD.compare("as stored")

        write_site_tokens(folder, SAMPLE["tokens"])
        yield from RECORD.compare("linked again")
        yield from RECORD.compare("new writes")
        wait("equal state hashes", lambda: len({get(PORTS_OF_SITES[name][0], "/v1/cluster")["stateHash"] for name in EU}) == 1)
        yield from differences("clean stops", dict.fromkeys(PORTS_OF_SITES, 0), cluster.stop())


def check_backups(programs, folder):
    """Yields the differences of nodes that are restored from the release's backups."""
    unpack(RELEASE / "backups.tar.gz", folder)
    write_site_tokens(folder, {})
    # The restored leases last a day.
    if not (clock := shifted_clock(folder, SAMPLE["time"])):
        print("backups: the restores are skipped, because they need Linux and cc")
        return
    for stage, files in SAMPLE["backups"].items():
        files = [folder / file for file in files]
        with Cluster(programs, folder / f"from {stage}", PORTS_OF_SITES.values()) as cluster:
            cluster.raftctl("backup", "verify", *files)
            cluster.raftctl("backup", "restore", *files, "--data", cluster.folder / "e1", "--node", "e1",
                            *addresses(PORTS_OF_SITES["e1"]), environment=clock)
            port = cluster.start("e1", "--site-tokens", folder / "e-tokens", *SLOW_SWEEP)
            wait("a leader", lambda: get(port, "/v1/cluster")["leader"])
            yield from cluster.compare_state_versions(stage, is_restored=True)
            yield from RECORD.compare(stage)
