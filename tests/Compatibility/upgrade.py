"""Upgrades two sites of the last release under load, with TLS and tokens, takes them back, and upgrades them for good."""
import contextlib
import http.client
import itertools
import json
import threading

from cluster import ADMIN_TOKEN, NEWEST, PORTS, Cluster, Failed, Transport, ask, get, members, wait
from stored import pages

SITES = {"eu": ["n1", "n2", "n3"], "us": ["n4"]}
NODES = {name: http for name, (http, _) in zip(itertools.chain(*SITES.values()), PORTS)}
HTTP_PORTS = [NODES[name] for name in SITES["eu"]]
SHARED = "/v1/tables/shared"
SHARED_DEFINITION = '{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}'
WRITERS = 6
WRITES_BETWEEN_RESTARTS = 300
JSON = {"Content-Type": "application/json"}
# A service may send each of these at every start. None may rule out a rollback.
REQUESTS = [
    ("PUT", "/v1/tables/plain", '{"columns":[{"name":"n","type":"number"}]}'),
    ("PUT", "/v1/tables/copied", '{"leaderless":{"n":3}}'),
    ("PUT", "/v1/tables/merged", '{"leaderless":{},"conflicts":"merge"}'),
    ("PUT", "/v1/tables/merged/rows/a?ttl=1h", '{"n":1}'),
    ("DELETE", "/v1/tables/merged/rows/a", None),
    ("PUT", "/v1/kv/leased?ttl=1h", "1"),
    ("PUT", "/v1/locks/job?ttl=1h&owner=a", None),
    ("DELETE", "/v1/locks/job?owner=a", None),
    ("POST", "/v3/lease/grant", '{"TTL":60}'),
    ("POST", "/v1/txn", '{"then":[{"op":"append","key":"appended","value":"a"}]}'),
    ("PUT", "/v1/subscriptions/jobs", '{"prefix":"leased"}'),
    ("POST", "/v1/subscriptions/jobs/take?worker=w", None),
    ("PUT", "/v1/subscriptions/owned", '{"prefix":"leased","owner":"worker"}'),
    ("POST", "/v1/subscriptions/owned/take?worker=w", None),
]


class Tokens:
    """Stored tokens. Each program must honour those that the other one has created or revoked."""

    def __init__(self):
        self.names = (f"token-{number}" for number in itertools.count())
        self.statuses = {"": 401}

    def create(self, *, revoked=False):
        """Returns its Authorization header, once all nodes know of the change."""
        path, rights = f"/v1/tokens/{next(self.names)}", '{"role":"write","on":["kv/writer-"]}'
        secret = wait(path, lambda: json.loads(ask(HTTP_PORTS[0], "PUT", path, rights, JSON)[2]).get("token"))
        header = f"Bearer {secret}"
        self.expect(header, 404)
        if revoked:
            send(("DELETE", path, None))
            self.expect(header, 401)
        return header

    def expect(self, header, status):
        wait(f"{status} for a token", lambda: all(self.read(port, header) == status for port in HTTP_PORTS))
        self.statuses[header] = status

    def read(self, port, header, key="writer-absent"):
        return send(("GET", f"/v1/kv/{key}", None), port, {"Authorization": header})

    def check(self, when):
        for (header, expected), port in itertools.product(self.statuses.items(), HTTP_PORTS):
            if (status := self.read(port, header)) != expected:
                yield f"a token got {status} instead of {expected} at port {port} {when}"
            if expected != 401 and (status := self.read(port, header, "forbidden")) != 403:
                yield f"a token got {status} outside its prefix at port {port} {when}"

    def add(self):
        self.create()
        self.create(revoked=True)


class Writers:
    """Threads that write until the `with` block is left."""

    def __init__(self, threads):
        self.threads, self.ended = threads, threading.Event()

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join()


class Load(Writers):
    """Each writer overwrites a row of its own with rising numbers, through all nodes, and repeats a write until it is acknowledged."""

    def __init__(self, authorization):
        self.authorization, self.denials = authorization, set()
        self.acknowledged, self.rows, self.connections = [], [], {}
        writers = [threading.Thread(target=self.write, args=[f"writer-{number}"]) for number in range(WRITERS)]
        super().__init__([*writers, threading.Thread(target=self.insert)])

    def write(self, key):
        number = 1
        for port in itertools.takewhile(lambda _: not self.ended.is_set(), itertools.cycle(HTTP_PORTS)):
            headers = {"Authorization": self.authorization, "Idempotency-Key": f"{key}-{number}"}
            try:
                status, _, body = ask(port, "PUT", f"/v1/kv/{key}", str(number), headers)
            except (OSError, http.client.HTTPException):
                continue
            if status in (200, 201):
                self.acknowledged.append((key, number, json.loads(body)))
                number += 1
            elif status in (401, 403):
                self.denials.add(f"the writers' token got {status} at port {port}")

    def insert(self):
        """Writes new rows of a leaderless table."""
        for number, port in enumerate(itertools.cycle(HTTP_PORTS)):
            if self.ended.wait(0.1):
                return
            path = f"/v1/tables/copied/rows/{number}"
            with contextlib.suppress(OSError, http.client.HTTPException):
                if ask(port, "PUT", path, "{}", JSON)[0] in (200, 201):
                    self.rows.append(path)

    def read(self, port, path):
        """Keeps its connections, because a handshake takes longer than a read."""
        if port not in self.connections:
            self.connections[port] = Transport.connect(port)
        self.connections[port].request("GET", path, headers={"Authorization": f"Bearer {ADMIN_TOKEN}"})
        return self.connections[port].getresponse().read()

    def go_on(self):
        enough = len(self.acknowledged) + WRITES_BETWEEN_RESTARTS
        wait("writes", lambda: len(self.acknowledged) >= enough)


class SharedLoad(Writers):
    """Each site inserts rows into a shared table, and adds to one sum, in a transaction that it never repeats."""

    def __init__(self):
        self.acknowledged = {site: [] for site in SITES}
        super().__init__([threading.Thread(target=self.write, args=[site]) for site in SITES])

    def write(self, site):
        for number, port in enumerate(itertools.cycle(ports_of(site))):
            if self.ended.wait(0.05):
                return
            key = f"{site}-{number}"
            steps = [{"op": "put", "table": "shared", "key": key, "value": {"n": number}},
                     {"op": "add", "table": "shared", "key": "total", "column": "n", "by": 1}]
            with contextlib.suppress(OSError, http.client.HTTPException):
                if ask(port, "POST", "/v1/txn", json.dumps({"then": steps}), JSON)[0] == 200:
                    self.acknowledged[site].append(key)

    def go_on(self):
        """Waits until a new row of each site has reached the other."""
        for site, other in itertools.permutations(SITES):
            keys, count = self.acknowledged[site], len(self.acknowledged[site])
            wait(f"a shared write at {site}", lambda: len(keys) > count)
            wait(f"a row of {site} at {other}", lambda: get(ports_of(other)[0], f"{SHARED}/rows/{keys[count]}"))

    def check(self):
        def rows(site):
            return {row["key"]: row["value"]["n"] for row in pages(ports_of(site)[0], f"{SHARED}/rows?consistency=local", 1000)}

        found = wait("equal shared rows", lambda: (found := rows("eu")) == rows("us") and found)
        for key in itertools.chain(*self.acknowledged.values()):
            if found.get(key) != int(key.partition("-")[2]):
                yield f"the acknowledged shared row {key} is {found.get(key)}"
        if (total := found.pop("total")) != len(found):
            yield f"the shared sum is {total} after {len(found)} additions"


class Sites:
    """The nodes of both sites, which have TLS and one CA."""

    def __init__(self, cluster):
        self.cluster, self.certificates = cluster, cluster.folder / "certs"
        cluster.raftctl("cert", "ca", "--folder", self.certificates)
        for name in NODES:
            cluster.raftctl("cert", "node", name, "127.0.0.1", "--folder", self.certificates)
        (cluster.folder / "site-tokens").write_text("".join(f"{site} {ADMIN_TOKEN}\n" for site in SITES))

    def start(self, name, program):
        site = ["--site", "eu", "--members", members(len(SITES["eu"]))] if name in SITES["eu"] else ["--site", "us"]
        tls = ["--tls-cert", self.certificates / f"{name}.crt", "--tls-key", self.certificates / f"{name}.key",
               "--tls-ca", self.certificates / "ca.crt"]
        self.cluster.start(name, *site, *tls, "--site-tokens", self.cluster.folder / "site-tokens",
                           program=program, settings=["--keep-history", "forever"])

    def stop(self, *names):
        if any((codes := self.cluster.stop(*names)).values()):
            raise Failed(f"the nodes stopped with {codes}")

    def link(self):
        for site, other in itertools.permutations(SITES):
            urls = json.dumps({"urls": list(map(Transport.url, ports_of(other)))})
            wait("a link", lambda: ask(ports_of(site)[0], "PUT", f"/v1/sites/{other}", urls, JSON)[0] < 300)
        wait("a shared table", lambda: ask(HTTP_PORTS[0], "PUT", SHARED, SHARED_DEFINITION, JSON)[0] < 300)
        wait("the shared table at us", lambda: get(NODES["n4"], SHARED))

    def check_refusal(self, site, older, when):
        """The stopped nodes of a site must refuse to start with the older program, and then start with today's."""
        for name in SITES[site]:
            with contextlib.suppress(Failed):
                self.start(name, older)
            if (code := self.cluster.processes[name].poll()) != 3:
                yield f"{NEWEST} did not refuse the directory of {name} with exit code 3 {when}: exit code {code}"
                self.cluster.kill(name)
        for name in SITES[site]:
            self.start(name, self.cluster.programs.node)
        wait_until_ready(*SITES[site])

    def check_no_way_back(self, site, older):
        """The first kill comes before any clean stop, so the store need not have the new state version yet."""
        port, path = ports_of(site)[0], "/v1/tokens/last"
        secret = wait(path, lambda: json.loads(ask(port, "PUT", path, '{"role":"read"}', JSON)[2]).get("token"))
        for when, expected in (("after a token was created", 404), ("after a token was revoked", 401)):
            if expected == 401:
                send(("DELETE", path, None), port)
            self.cluster.kill(*SITES[site])
            yield from self.check_refusal(site, older, f"when killed {when}")
            status = send(("GET", "/v1/kv/absent", None), port, {"Authorization": f"Bearer {secret}"})
            if status != expected:
                yield f"the token got {status} instead of {expected} at {site}, which was killed {when}"
        self.stop(*SITES[site])
        yield from self.check_refusal(site, older, "after a clean stop")


def check(programs, folder, older):
    with Cluster(programs, folder) as cluster:
        sites = Sites(cluster)
        with Transport.secured(sites.certificates / "ca.crt"):
            yield from roll(sites, older, programs.node)


def roll(sites, older, newer):
    for name in NODES:
        sites.start(name, older)
    tokens = Tokens()
    sites.link()
    with Load(tokens.create()) as load, SharedLoad() as shared:
        def go_on(when):
            load.go_on()
            shared.go_on()
            yield from use_features(when)
            yield from tokens.check(when)

        tokens.add()
        yield from go_on("before the upgrade")
        version = max(state_versions())
        # us follows eu, so each site meets the other with the older program and with the newer one.
        for program, name in itertools.product([newer, older, newer], NODES):
            sites.stop(name)
            sites.start(name, program)
            wait_until_ready(name)
            # By then all nodes of eu run the same program.
            if name == SITES["eu"][-1]:
                tokens.add()
            yield from go_on(when := f"after the restart of {name} with {program}")
            if state_versions() != {version}:
                yield f"the state versions are {state_versions()} instead of {version} {when}"
        if finish("eu") <= version:
            yield f"the state version is still {version} after the upgrade"
        tokens.add()
        yield from go_on("after the upgrade of eu")

    yield from load.denials
    yield from sites.check_no_way_back("eu", older)
    finish("us")
    yield from sites.check_no_way_back("us", older)

    yield from tokens.check("at the end")
    yield from shared.check()
    wait("equal states", lambda: len({get(port, "/v1/cluster")["stateHash"] for port in HTTP_PORTS}) == 1)
    for (key, number, answer), port in itertools.product(load.acknowledged, HTTP_PORTS):
        value = load.read(port, f"/v1/kv/{key}?rev={answer['revision']}&consistency=local")
        if answer["version"] != number or value != str(number).encode():
            yield f"write {number} of {key} was answered {answer}, and port {port} shows {value[:200]}"
    for path in load.rows:
        if wait("a replica", lambda: (status := ask(HTTP_PORTS[0], "GET", path)[0]) < 500 and status) != 200:
            yield f"the acknowledged row {path} is gone"
    print(f"upgrade: {len(load.acknowledged)} acknowledged writes were read on each node of eu, {len(load.rows)} "
          f"leaderless rows, and {sum(map(len, shared.acknowledged.values()))} shared rows at both sites")


def ports_of(site):
    return [NODES[name] for name in SITES[site]]


def wait_until_ready(*names):
    wait(f"{', '.join(names)} to be ready", lambda: all(ask(NODES[name], "GET", "/readyz")[0] == 200 for name in names))


def state_versions():
    return {get(port, "/v1/cluster")["stateVersion"] for port in NODES.values()}


def finish(site):
    """Finishes a site's upgrade, and returns its state version once each node has its newest."""
    ports = ports_of(site)
    wait(f"the end of the upgrade of {site}", lambda: ask(ports[0], "POST", "/v1/cluster/upgrade")[0] == 200)
    newest = get(ports[0], "/v1/cluster")["ownStateVersion"]
    wait(f"state version {newest}", lambda: all(get(port, "/v1/cluster")["stateVersion"] == newest for port in ports))
    return newest


def send(request, port=HTTP_PORTS[0], headers=JSON):
    """Returns the status, once it is no passing failure. The routes of etcd report an overload with 429."""
    return wait(request[1], lambda: (status := ask(port, *request, headers)[0]) not in (429, 503, 504) and status)


def use_features(when):
    for request in REQUESTS:
        if (status := send(request)) >= 300:
            yield f"{request[0]} {request[1]} was answered {status} {when}"
