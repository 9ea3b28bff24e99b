"""Opens the data folders and backups of version 0.1.0, and compares every answer with the one that the release gave."""
import base64
import gzip
import hashlib
import json
import subprocess
import time
import urllib.parse

from cluster import PORTS, RELEASES, Cluster, addresses, ask, get, wait

RELEASE = RELEASES["0.1.0"]
RECORD = json.loads(gzip.decompress((RELEASE / "answers.json.gz").read_bytes()))
SAMPLE, ANSWERS = RECORD["made"], RECORD["answers"]
# The events with all rows name the log's newest entry, and every election adds one.
for recorded in ANSWERS["all rows first"]["events"]:
    del recorded["term"], recorded["index"]


def check_data(programs, folder):
    """Yields the differences of the cluster that the release left behind."""
    unpack(RELEASE / "data.tar.gz", folder)
    with Cluster(programs, folder) as cluster:
        nodes = cluster.start_without_leader(4)
        # These answers show the newest revision. Without a leader no lease ends, so that revision stays.
        for name, port in nodes.items():
            yield from compare(f"{name} as stored", get(port, "/v1/cluster"))
        yield from compare("all rows first", get(nodes["n1"], "/v1/changes?from=0&wait=30s&consistency=local"))
        yield from differences("tables", ANSWERS["the picture"]["tables"], get(nodes["n1"], "/v1/tables?consistency=local"))

        cluster.elect()
        yield from cluster.compare_state_versions("as stored")
        # After this, time changes no answer, however slow the machine is.
        wait("the end of the lease of 30 s", lambda: ask(nodes["n1"], "GET", "/v1/kv/leased%2Fshort")[0] == 404)
        yield from compare("members", get(nodes["n1"], "/v1/members")["members"])
        for port in cluster.ports:
            yield from compare_rows("the picture", port, SAMPLE["revision"])
        for revision in SAMPLE["old"]:
            yield from compare_rows(f"the picture at revision {revision}", nodes["n2"], revision)
        yield from compare("the feed", feed(nodes["n3"], SAMPLE["oldest"] + 1, SAMPLE["revision"]))
        yield from check_requests(cluster.ports)

        status, _, _ = ask(nodes["n2"], "PUT", "/v1/kv/after", b"new", {"Raft-Durability": "all"})
        yield from compare("a new write", status)
        wait("equal state hashes", lambda: len({get(port, "/v1/cluster")["stateHash"] for port in cluster.ports}) == 1)
        yield from compare("clean stops", cluster.stop())
        for name in nodes:
            cluster.raftctl("log", "verify", "--data", folder / name)


def check_requests(ports):
    """Tries the stored quotas, guards, tokens and idempotency keys."""
    # A cluster keeps the outcome under an idempotency key for 596 h at most.
    outcomes_expired = time.time() > SAMPLE["time"] + 590 * 3600
    for request in SAMPLE["probes"]:
        if request.get("kept") and outcomes_expired:
            continue
        status, headers, body = ask(ports[request["node"] - 1], request["method"], request["path"],
                                    request.get("body", "").encode() or None, request.get("headers"))
        answer = {"status": status, "headers": {name: headers[name] for name in request.get("show", [])}}
        if request.get("members") is not None:
            answer["body"] = dict.fromkeys(request["members"]) | json.loads(body)
        elif request.get("text"):
            answer["body"] = body.decode()
        yield from compare(f"request: {request['name']}", answer)


def check_backups(programs, folder):
    """Yields the differences of clusters that are restored from the release's backups."""
    unpack(RELEASE / "backups.tar.gz", folder)
    for name, files, size in SAMPLE["backups"]:
        files = [folder / file for file in files]
        expected = ANSWERS[f"{name} as restored"]
        with Cluster(programs, folder / f"from {name}") as cluster:
            cluster.raftctl("backup", "verify", *files)
            target = ["--data", cluster.folder / "r1", "--node", "r1", *addresses(PORTS[0])]
            restored = json.loads(cluster.raftctl("backup", "restore", *files, *target, "--json").stdout)
            first = cluster.start("r1")
            # The node continues above the restored revision.
            status = get(first, "/v1/cluster") | {member: restored[member] for member in ("revision", "stateHash")}
            yield from differences(name, expected, status)
            yield from compare(f"{name}: the feed", feed(first, expected["oldestRevision"] + 1, expected["revision"]))
            for number in range(2, size + 1):
                cluster.start(f"r{number}", "--join", f"http://127.0.0.1:{first}")
            yield from cluster.compare_state_versions(name, is_restored=True)
            for port in cluster.ports:
                wait(f"all rows on port {port}", lambda: get(port, "/v1/cluster")["revision"] >= expected["revision"])
                yield from compare_rows(f"{name}: the picture", port, expected["revision"])
            yield from compare(f"{name}: a new write", ask(first, "PUT", "/v1/kv/after", b"new")[0])


def unpack(archive, folder):
    subprocess.run(["tar", "--no-same-owner", "-xf", archive, "-C", folder], check=True, capture_output=True)


def quote(text):
    return urllib.parse.quote(text, safe="")


def all_rows(port, revision):
    """Reads every table as of a revision, and every row of kv by itself, too."""
    at = f"rev={revision}"
    rows, tables = pages(port, f"/v1/kv?{at}"), get(port, f"/v1/tables?{at}")
    names = [table["name"] for table in tables["items"] if table["name"] != "kv"]
    return {
        "kv": rows,
        "one by one": {row["key"]: one_row(port, f"/v1/kv/{quote(row['key'])}?{at}") for row in rows},
        "tables": tables,
        "definitions": {name: get(port, f"/v1/tables/{quote(name)}?{at}") for name in names},
        "rows": {name: pages(port, f"/v1/tables/{quote(name)}/rows?{at}")
                 for name in [*names, "$tables", "$leases", "$locks", "$tokens"]},
    }


def one_row(port, path):
    status, headers, body = ask(port, "GET", path)
    return {"status": status, "type": headers["Content-Type"], "tag": headers["ETag"],
            "version": headers["Raft-Version"], "bytes": base64.b64encode(body).decode()}


def pages(port, path, limit=7):
    page = get(port, f"{path}&limit={limit}")
    rows = page["items"]
    while page["next"]:
        page = get(port, f"{path}&limit={limit}&after={quote(page['next'])}")
        rows += page["items"]
    return rows


def feed(port, first, last):
    events = []
    while first <= last:
        batch = get(port, f"/v1/changes?from={first}&wait=30s")
        events += [event for event in batch["events"] if event["revision"] <= last]
        first = int(batch["next"])
    return events


def compare(name, actual):
    return differences(name, ANSWERS[name], actual)


def compare_rows(name, port, revision):
    # Nodes tell the sizes of tables at the newest revision only.
    tables = ANSWERS[name]["tables"]
    tables = tables | {"items": [without(table, "rows", "bytes") for table in tables["items"]]}
    return differences(name, ANSWERS[name] | {"tables": tables}, all_rows(port, revision))


def without(record, *names):
    return {name: value for name, value in record.items() if name not in names}


def differences(path, expected, actual):
    """An object may have more members than it had. Everything else must be equal."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name, value in expected.items():
            if name in actual:
                yield from differences(f"{path}.{name}", value, actual[name])
            else:
                yield f"{path}.{name} is missing"
    elif isinstance(expected, list) and isinstance(actual, list):
        if len(expected) != len(actual):
            yield f"{path} has {len(actual)} items instead of {len(expected)}"
        for index, pair in enumerate(zip(expected, actual)):
            yield from differences(f"{path}[{index}]", *pair)
    else:
        # The record has long texts as their hashes.
        if isinstance(actual, str) and len(actual) > 1000 and actual != expected:
            actual = "sha256:" + hashlib.sha256(actual.encode()).hexdigest()
        if expected != actual or type(expected) is not type(actual):
            yield f"{path} is {json.dumps(actual)[:200]} instead of {json.dumps(expected)[:200]}"
