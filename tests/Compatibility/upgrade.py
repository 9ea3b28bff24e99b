"""Upgrades a cluster of the older program node by node under load, takes it back, and upgrades it for good."""
import http.client
import itertools
import json
import threading

from cluster import PORTS, TIMEOUT, Cluster, Failed, ask, get, members, wait

NODES = ["n1", "n2", "n3"]
HTTP_PORTS = [ports[0] for ports in PORTS[:len(NODES)]]
WRITERS = 6
WRITES_BETWEEN_RESTARTS = 300
JSON = {"Content-Type": "application/json"}


class Load:
    """Each writer overwrites a row of its own with rising numbers, through all nodes, and repeats a write until it is acknowledged."""

    def __init__(self):
        self.acknowledged = []
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=[f"writer-{number}"]) for number in range(WRITERS)]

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
            try:
                status, _, body = ask(port, "PUT", f"/v1/kv/{key}", str(number), {"Idempotency-Key": f"{key}-{number}"})
            except (OSError, http.client.HTTPException):
                continue
            if status in (200, 201):
                self.acknowledged.append((key, number, json.loads(body)))
                number += 1

    def go_on(self):
        enough = len(self.acknowledged) + WRITES_BETWEEN_RESTARTS
        wait("writes", lambda: len(self.acknowledged) >= enough)


def check(programs, folder, older):
    with Cluster(programs, folder) as cluster:
        def start(name, program):
            cluster.start(name, "--members", members(len(NODES)), program=program, settings=["--keep-history", "forever"])

        def stop(name):
            cluster.processes[name].terminate()
            if cluster.processes[name].wait(TIMEOUT) != 0:
                raise Failed(f"{name} stopped with {cluster.processes[name].returncode}")

        for name in NODES:
            start(name, older)
        with Load() as load:
            for program, name in itertools.product([programs.node, older, programs.node], NODES):
                load.go_on()
                if program != older and append(HTTP_PORTS[0]) not in (400, 501):
                    yield f"an append was not refused while {name} ran the older program"
                stop(name)
                start(name, program)
            wait("an append", lambda: append(HTTP_PORTS[0]) == 200)
            load.go_on()

        wait("equal states", lambda: len({get(port, "/v1/cluster")["stateHash"] for port in HTTP_PORTS}) == 1)
        for (key, number, answer), port in itertools.product(load.acknowledged, HTTP_PORTS):
            _, _, value = ask(port, "GET", f"/v1/kv/{key}?rev={answer['revision']}&consistency=local")
            if answer["version"] != number or value != str(number).encode():
                yield f"write {number} of {key} was answered {answer}, and port {port} shows {value[:200]}"
        print(f"upgrade: {len(load.acknowledged)} acknowledged writes were read on each node")

        stop("n1")
        try:
            start("n1", older)
        except Failed:
            pass
        if cluster.processes["n1"].returncode != 3:
            yield "the older program did not refuse the newer formats with exit code 3"


def append(port):
    return ask(port, "POST", "/v1/txn", '{"then":[{"op":"append","key":"appended","value":"a"}]}', JSON)[0]
