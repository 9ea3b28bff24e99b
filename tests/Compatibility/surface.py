"""Lists the commands, options, exit codes, defaults, routes and metrics of a build."""
import contextlib
import json
import re
import socket

import openapi
from cluster import ADMIN_TOKEN, NEWEST, PORTS, RELEASES, ROOT, Cluster, Failed, Transport, addresses, ask, get, run, wait
from editor import Editor
from permitted import is_permitted

# Some series appear with the first request of their kind.
REQUESTS = [
    ("PUT", "/v1/subscriptions/s", b'{"prefix":"a"}'),
    ("PUT", "/v1/kv/a", b"1"),
    ("GET", "/v1/kv/a", None),
    ("GET", "/v1/kv/a?consistency=local", None),
    ("GET", "/v1/kv/none", None),
    ("PUT", "/v1/kv/b?ttl=1h", b"1"),
    ("PUT", "/v1/locks/a?ttl=1h&owner=a", None),
    ("POST", "/v1/txn", b'{"then":[{"op":"add","key":"c"}]}'),
    ("PUT", "/v1/tables/t", b'{"columns":[{"name":"x","type":"number"}]}'),
    ("PUT", "/v1/tables/t/rows/1", b'{"x":1}'),
    ("GET", "/v1/snapshot", None),
    ("POST", "/v1/subscriptions/s/take?worker=w", None),
    ("PUT", "/v1/tables/shared", b'{"sites":["eu","us"]}'),
    ("PUT", "/v1/tables/shared/rows/1", b"{}"),
    ("PUT", "/v1/tables/placed", b'{"leaderless":{"n":2,"partitions":4}}'),
    ("PUT", "/v1/tables/placed/rows/1", b"{}"),
    ("PUT", "/v1/tables/copied", b'{"leaderless":{}}'),
    ("PUT", "/v1/tables/copied/rows/1", b"{}"),
    ("PUT", "/v1/tables/notes", b"{}"),
    ("POST", "/v3/kv/range", b'{"key":"YQ=="}'),
    ("POST", "/v1/uploads", b'{"writes":[{"id":"a","rows":[{"table":"t","key":"u","base":null,"value":{"x":1}}]}]}'),
]


def list_commands(programs, folder):
    return {"raftctl": [*commands(programs.raftctl), *completions(programs.raftctl)],
            "node": list(node_options(programs.node)),
            "chaos": chaos_options(programs),
            "exit-codes": list(exit_codes(programs, folder))}


def list_api(programs, folder):
    with Cluster(programs, folder) as cluster:
        site_tokens = folder / "site-tokens"
        site_tokens.write_text(f"eu {ADMIN_TOKEN}\nus {ADMIN_TOKEN}\n")
        options = ["--site-tokens", site_tokens, "--etcd-metrics"]
        archive = ["--backup-folder", folder / "backups", "--archive-every", "1s"]
        eu = cluster.start_without_leader(3, "--site", "eu", *archive, *options).values()
        cluster.elect()
        us = cluster.start("n4", "--site", "us", *options)
        lists = {"http": openapi.promises(get(cluster.ports[0], "/openapi.json")),
                 "etcd": list(etcd_paths(cluster.ports[0]))}

        for port, name, other in ((cluster.ports[0], "us", us), (us, "eu", cluster.ports[0])):
            link = json.dumps({"urls": [Transport.url(other)]})
            wait("a link", lambda: ask(port, "PUT", f"/v1/sites/{name}", link)[0] < 300)
        for port in eu:
            for request in REQUESTS:
                ask(port, *request)
            get(port, "/v1/changes?from=1&wait=30s")
        exceed_a_limit(us)
        seen = set()

        def has_all_metrics():
            seen.update(*map(metrics, cluster.ports))
            return all(is_permitted("api", line) for line in missing("metrics", seen))

        with Editor(cluster.ports[0], "/v1/documents/notes/a") as editor, contextlib.suppress(Failed):
            editor.texts()
            wait("all metrics", has_all_metrics)
        return lists | {"metrics": seen}


def list_settings(programs, folder):
    """Lists a node's defaults, without a profile and with one."""
    found = []
    for profile in ("none", "production"):
        with Cluster(programs, folder / profile) as cluster:
            port = cluster.start("n1", "--profile", profile, settings=[])
            report = wait("the settings", lambda: (node := get(port, "/v1/node"))["settings"] and node)
            values = report["options"] | {one["name"]: one["value"] for one in report["settings"]}
            found += [f"with --profile {profile}, {name} is {value}" for name, value in values.items()]
    return {"settings": found}


def exceed_a_limit(port):
    token = json.loads(ask(port, "PUT", "/v1/tokens/slow", '{"role":"read","limits":{"requests":1}}')[2])["token"]
    reads = json.dumps({"then": [{"op": "get", "key": "a"}] * 100})
    wait("a rejection", lambda: ask(port, "POST", "/v1/txn", reads, {"Authorization": f"Bearer {token}"})[0] == 429)


def etcd_paths(port):
    """A body that is no JSON does nothing, and tells whether the path is known."""
    for line in released("etcd"):
        method, path = line.split()
        if ask(port, method, path, "no JSON" if method == "POST" else None)[0] not in (404, 405, 501):
            yield line


def released(kind):
    return (RELEASES[NEWEST] / f"{kind}.txt").read_text(encoding="utf-8").splitlines()


def missing(kind, present):
    present = set(present)
    return [f"{kind}.txt | missing: {line}" for line in released(kind) if line not in present]


def commands(raftctl, *words):
    name, section = " ".join(["raftctl", *words]), ""
    yield name
    for line in run(raftctl, *words, "--help", "all").stdout.splitlines():
        if re.match(r"\S.*:$", line):
            section = line[:-1]
        elif section == "Usage":
            yield from (f"{name} {argument}" for argument in re.findall(r"<[^>]+>", line))
        elif section == "Options" and (option := re.match(r"  (-[^\s,]+(?:, -[^\s,]+)*)( <[^>]+>)?", line)):
            yield from (f"{name} {spelling}{' VALUE' if option[2] else ''}" for spelling in option[1].split(", "))
        elif section == "Commands" and (inner := re.match(r"  ([a-z][\w-]*)(?: [<\[]|  |$)", line)):
            yield from commands(raftctl, *words, inner[1])


def completions(raftctl):
    for shell in ("bash", "zsh", "fish", "powershell"):
        if run(raftctl, "completion", shell).returncode == 0:
            yield f"raftctl completion {shell}"


def node_options(node):
    for words in ([], ["log"], ["health"], ["backup"], ["recover"], ["openapi"]):
        name, done = " ".join(["raftcluster-node", *words]), run(node, *words, "--help", *([] if words else ["all"]))
        if done.returncode == 0:
            yield name
            for pattern in (r"^  (--[a-z][\w-]*(?: [A-Z][\w:]*)?)  ", r"\[(--[a-z][\w-]*(?: [A-Z]+)?)\]"):
                yield from (f"{name} {option}" for option in re.findall(pattern, done.stdout, re.M))


def chaos_options(programs):
    """A package for Linux has the program beside raftctl. Otherwise this checkout's build stands for it."""
    for chaos in programs.folder / "raftcluster-chaos", ROOT / "chaos/bin/Release/net11.0/RaftCluster.Chaos":
        if chaos.exists():
            options = re.findall(r"^ +(?:-\w, )?(--[a-z][\w-]*)", run(chaos, "test", "--help").stdout, re.M)
            return [f"raftcluster-chaos test {option}" for option in options]
    raise Failed(f"{chaos} is missing: run 'dotnet build -c Release' first")


def exit_codes(programs, folder):
    for code in re.findall(r"^ *(\d+)  ", run(programs.raftctl, "exit-codes").stdout, re.M):
        yield f"raftctl exit-codes: {code}"
    taken = PORTS[1][0]
    for case, arguments in {
        "a wrong option": ["get"],
        "no node there": ["get", "x", "--endpoints", f"http://127.0.0.1:{taken}", "--timeout", "1s"],
        "a damaged backup": ["backup", "verify", __file__],
    }.items():
        yield f"raftctl with {case}: {run(programs.raftctl, *arguments).returncode}"
    (folder / "file").touch()
    with socket.create_server(("127.0.0.1", taken)):
        for case, arguments in {
            "an unknown option": ["--node", "n1", "--data", folder / "n1", "--nonsense"],
            "no data folder": ["--node", "n1", "--data", folder / "file", *addresses(PORTS[0])],
            "a port that is taken": ["--node", "n1", "--data", folder / "n1", *addresses(PORTS[1])],
            "a log that is not there": ["log", "verify", folder / "none"],
        }.items():
            yield f"raftcluster-node with {case}: {run(programs.node, *arguments).returncode}"


def metrics(port):
    text = ask(port, "GET", "/metrics")[2].decode()
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.M):
        yield f"{name}: {kind}"
    for name, labels in re.findall(r"^([a-z]\w*)\{(.*)\} ", text, re.M):
        yield from (f"{name} by {label}" for label in re.findall(r'(\w+)="', labels))
