"""Membership changes. Each scene starts the nodes of a cluster of its own."""

from collections.abc import Iterator

from cluster import Transport

from .steps import MEMBERS, NODES, Scene, Step, command, request, start, stop
from .subjects import KEYS

ADDRESSES = {name: {"url": Transport.url(http), "peer": f"127.0.0.1:{peer}"} for name, (http, peer) in NODES.items()}


def join(name: str, options: str = "") -> Step:
    return start(name, f"--join {ADDRESSES['n1']['url']} {options}")


def new(name: str) -> str:
    return " ".join([name, *ADDRESSES[name].values()])


def listed(*steps: Step, options: str = "") -> list[Step]:
    return [start("n1", options), KEYS, *(step for one in steps for step in (one, MEMBERS))]


def scenes() -> Iterator[Scene]:
    add = request("POST /v1/members", {"id": "n2"} | ADDRESSES["n2"], only=[])
    changes = [{"promote": "never"}, {"promote": "x"}, {"priority": 2}, {"zone": "a", "weight": 2}, ADDRESSES["n3"]]
    yield (
        "a member whose node never starts",
        listed(
            add,
            add,
            request("POST /v1/members", {"id": "n3"} | ADDRESSES["n2"], only=[]),
            request("POST /v1/members", {"id": "n3"}, only=[]),
            *(request("PATCH /v1/members/n2", change, only=[]) for change in changes),
            command("member move n2 --url {url} --peer {peer}".format(**ADDRESSES["n2"])),
            *[request("DELETE /v1/members/n2", only=[])] * 2,
            request("DELETE /v1/members/n1", only=[]),
            # The removal of an unresponsive member waits for two election timeouts.
            options="--election-timeout 2s",
        ),
    )
    yield (
        "a stated promotion and a node with another",
        listed(
            command(f"member add {new('n3')} --promote never"),
            join("n3", "--promote auto"),
            command(f"member add {new('n2')} --promote auto"),
            join("n2", "--promote manual"),
        ),
    )
    yield (
        "an unstated promotion, then an operator's changes",
        listed(
            command(f"member add {new('n2')}"),
            join("n2", "--promote manual"),
            command("member promote n2", retries=6),
            command("member demote n2"),
            command("member remove n2"),
        ),
    )
    yield (
        "a voter is replaced",
        listed(
            join("n2"),
            join("n4"),
            # The first call gives up, because the node is not running yet. The second one continues its work.
            command(f"member replace n2 {new('n3')} --within 1s"),
            join("n3", "--promote manual"),
            command(f"member replace n2 {new('n3')} --within 30s"),
        ),
    )
    yield (
        "a read replica joins and leaves",
        listed(join("n2", "--replica"), request("PATCH /v1/members/n2", {"role": "voter"}, only=[]), stop("n2")),
    )
