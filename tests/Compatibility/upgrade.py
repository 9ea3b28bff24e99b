"""Upgrades a cluster of the older program under load, with TLS and tokens, takes it back, and upgrades it for good."""
import contextlib
import http.client
import itertools
import json
import ssl
import threading

from cluster import ADMIN_TOKEN, PORTS, TIMEOUT, Cluster, Failed, Transport, ask, get, members, wait

NODES = ["n1", "n2", "n3"]
HTTP_PORTS = [ports[0] for ports in PORTS[:len(NODES)]]
WRITERS = 6
WRITES_BETWEEN_RESTARTS = 300
JSON = {"Content-Type": "application/json"}
# A service may send each of these at every start. None may close the way back to a release that accepts it.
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


class Load:
    """Each writer overwrites a row of its own with rising numbers, through all nodes, and repeats a write until it is acknowledged."""

    def __init__(self, authorization):
        self.authorization, self.denials = authorization, set()
        self.acknowledged, self.rows, self.connections = [], [], {}
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=[f"writer-{number}"]) for number in range(WRITERS)]
        self.threads.append(threading.Thread(target=self.insert))

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join()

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
        """Writes new rows without a leader, where the release has such tables."""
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


def check(programs, folder, older):
    with Cluster(programs, folder) as cluster:
        certificates = folder / "certs"
        cluster.raftctl("cert", "ca", "--folder", certificates)
        for name in NODES:
            cluster.raftctl("cert", "node", name, "127.0.0.1", "--folder", certificates)
        Transport.context = ssl.create_default_context(cafile=certificates / "ca.crt")

        def start(name, program):
            tls = ["--tls-cert", certificates / f"{name}.crt", "--tls-key", certificates / f"{name}.key",
                   "--tls-ca", certificates / "ca.crt"]
            cluster.start(name, "--members", members(len(NODES)), *tls,
                          program=program, settings=["--keep-history", "forever"])

        def stop(name):
            cluster.processes[name].terminate()
            if cluster.processes[name].wait(TIMEOUT) != 0:
                raise Failed(f"{name} stopped with {cluster.processes[name].returncode}")

        for name in NODES:
            start(name, older)
        tokens = Tokens()
        with Load(tokens.create()) as load:
            load.go_on()
            features = features_of_the_cluster()
            tokens.add()
            version = state_version()
            for program, name in itertools.product([programs.node, older, programs.node], NODES):
                stop(name)
                start(name, program)
                wait(f"{name} to be ready", lambda: ask(HTTP_PORTS[NODES.index(name)], "GET", "/readyz")[0] == 200)
                load.go_on()
                yield from use(features, f"after the restart of {name}")
                # By then all nodes run the same program.
                if name == NODES[-1]:
                    tokens.add()
                yield from tokens.check(f"after the restart of {name}")
                if state_version() != version:
                    yield f"the state version rose from {version} to {state_version()} after the restart of {name}"
            wait("the end of the upgrade", lambda: ask(HTTP_PORTS[0], "POST", "/v1/cluster/upgrade")[0] == 200)
            load.go_on()
            yield from use(features, "after the upgrade")
            tokens.add()
            yield from tokens.check("after the upgrade")

        yield from load.denials
        wait("equal states", lambda: len({get(port, "/v1/cluster")["stateHash"] for port in HTTP_PORTS}) == 1)
        for (key, number, answer), port in itertools.product(load.acknowledged, HTTP_PORTS):
            value = load.read(port, f"/v1/kv/{key}?rev={answer['revision']}&consistency=local")
            if answer["version"] != number or value != str(number).encode():
                yield f"write {number} of {key} was answered {answer}, and port {port} shows {value[:200]}"
        for path in load.rows:
            if wait("a replica", lambda: (status := ask(HTTP_PORTS[0], "GET", path)[0]) < 500 and status) != 200:
                yield f"the acknowledged row {path} is gone"
        print(f"upgrade: {len(load.acknowledged)} acknowledged writes were read on each node, "
              f"and {len(load.rows)} rows without a leader; {len(features)} requests were repeated after each restart")

        stop("n1")
        try:
            start("n1", older)
        except Failed:
            pass
        if cluster.processes["n1"].returncode != 3:
            yield "the older program did not refuse the newer formats with exit code 3"


def state_version():
    return max(get(port, "/v1/cluster")["stateVersion"] for port in HTTP_PORTS)


def send(request, port=HTTP_PORTS[0], headers=JSON):
    """Returns the status, once it is no passing failure. The routes of etcd report an overload with 429."""
    return wait(request[1], lambda: (status := ask(port, *request, headers)[0]) not in (429, 503, 504) and status)


def features_of_the_cluster():
    """The requests that the older release accepts."""
    return [request for request in REQUESTS if send(request) < 300]


def use(features, when):
    for request in features:
        if (status := send(request)) >= 300:
            yield f"{request[0]} {request[1]} was answered {status} {when}"
