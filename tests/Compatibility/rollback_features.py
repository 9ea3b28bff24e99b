"""The features that rollback.py tries. Add one for each new thing that a node stores and reads later.

A feature stores something under a name, and returns a probe. The probe uses what was stored, with a new key and by
requests that every release from 0.4.0 on knows, and returns the effects.
"""

from __future__ import annotations

import base64
import hashlib
import json
from functools import partial
from typing import Any, Callable

from cluster import ADMIN_TOKEN, PORTS, WEBHOOK_PORT, Failed, ask, wait
from features import Receiver

Probe = Callable[[str], Any]
EU, US = PORTS[0][0], PORTS[1][0]
# Two Mersenne primes make an RSA key without a library.
P, Q, EXPONENT = 2**1279 - 1, 2**2203 - 1, 65537
KEY_BYTES = ((P * Q).bit_length() + 7) // 8
SHA256_PREFIX = bytes.fromhex("3031300d060960864801650304020105000420")


class TooNew(Exception):
    """The request needs a newer state version."""


def send(method: str, path: str, body: Any = None, port: int = EU, token: str = ADMIN_TOKEN) -> list[Any]:
    """Returns the status and the body."""
    headers = {"Content-Type": "application/json", "Authorization": f"Bearer {token}"}
    status, _, content = ask(port, method, f"/v1/{path}", None if body is None else json.dumps(body), headers)
    return [status, json.loads(content)]


def do(method: str, path: str, body: Any = None, port: int = EU, token: str = ADMIN_TOKEN) -> Any:
    status, response = send(method, path, body, port, token)
    if status >= 300:
        raise (TooNew if status == 501 else Failed)(f"{method} {path} was answered {status}: {response}")
    return response


def column(name: str, kind: str, **more: Any) -> dict[str, Any]:
    return {"name": name, "type": kind, **more}


def values(table: str, port: int = EU) -> list[Any]:
    return [{"key": row["key"], "value": row["value"]} for row in do("GET", f"tables/{table}/rows", port=port)["items"]]


def queue(table: dict[str, Any], settings: dict[str, Any], name: str) -> Probe:
    def write(key: str) -> int:
        """Inserts and updates rows, and returns the last revision."""
        rows = [{"a": value, "s": text} for text in ("null", "x") for value in (1, "1", "x", None, {"b": 1}, [1], True)]
        for order in (rows, rows[::-1]):
            puts = [{"op": "put", "table": name, "key": f"{key}{at}", "value": row} for at, row in enumerate(order)]
            revision: int = do("POST", "txn", {"then": puts})["revision"]
        return revision

    def probe(key: str) -> Any:
        last = write(key)
        events: list[Any] = []

        def is_drained() -> bool:
            taken = do("POST", f"subscriptions/{name}/take?wait=50ms")
            events.extend([event["key"], event["op"]] for event in taken["events"])
            if taken["events"]:
                done = [event["id"] for event in taken["events"]]
                do("POST", f"subscriptions/{name}/settle", {"claim": taken["claim"], "done": done})
                return is_drained()
            status = do("GET", f"subscriptions/{name}")
            return bool(status["state"] != "active" or status["next"] > last)

        wait(f"the events of {settings}", is_drained)
        return sorted(events)

    do("PUT", f"tables/{name}", table)
    do("PUT", f"subscriptions/{name}", {"table": name, **settings})
    write("early")
    return probe


def webhook(settings: dict[str, Any], name: str) -> Probe:
    def probe(key: str) -> Any:
        do("PUT", f"tables/{name}/rows/{key}", {"round": key})
        headers, body = wait(
            "a push",
            lambda: next(
                (push[1:] for push in Receiver.pushes if push[0] == f"/{name}" and f'"{key}"'.encode() in push[2]), None
            ),
        )
        return [headers["X-Shop"], headers["Content-Type"], {"value": json.loads(body).get("after")}]

    do("PUT", f"tables/{name}", {})
    push = {"url": f"http://127.0.0.1:{WEBHOOK_PORT}/{name}", "headers": {"X-Shop": "7"}}
    do("PUT", f"subscriptions/{name}", {"table": name, "push": push, **settings})
    return probe


def owners(name: str) -> Probe:
    tokens = [do("PUT", f"tokens/{name}:{user}", {"role": "read"})["token"] for user in ("owner", "other")]
    do("PUT", f"subscriptions/{name}-own", {"prefix": name}, token=tokens[0])
    do("PUT", f"subscriptions/{name}-given", {"prefix": name, "owner": f"{name}:owner"})
    return lambda _: [
        send("POST", f"subscriptions/{name}-{kind}/{use}", token=token)[0]
        for kind in ("own", "given")
        for use in ("take", "resume")
        for token in tokens
    ]


def table(settings: dict[str, Any], changes: list[tuple[str, str, Any]], name: str) -> Probe:
    def probe(key: str) -> Any:
        rows = [{}, {"a": None}, {"a": 1}, {"a": "2027-01-01T01:00:00+01:00"}, {"a": 2, "n": 2}, {"a": 3, "b": True}]
        statuses = [send("PUT", f"{path}/rows/{key}{number}", row)[0] for number, row in enumerate(rows)]
        statuses.append(send("PATCH", f"{path}/rows/early", {"n": 7})[0])
        if "sites" in do("GET", path):
            wait("equal sites", lambda: values(name) == values(name, US))
        return [statuses, do("GET", path), values(name)]

    path = f"tables/{name}"
    do("PUT", path, {"columns": [column("a", "any", nullable=True), column("n", "number", default=0)], **settings})
    do("PUT", f"{path}/rows/early", {"a": 1})
    for method, part, body in changes:
        do(method, path + part, body)
    return probe


def rights(name: str, token: str) -> Probe:
    do("GET", "whoami", token=token)
    return lambda key: [
        send("POST", "leases", {"ttl": "1h"}, token=token)[0],
        *(send("PUT", f"kv/{name}/{user}/{key}", 1, token=token)[0] for user in ("ada", "ben", "7")),
    ]


def access_token(name: str) -> Probe:
    settings = {"role": "write", "on": [f"kv/{name}/ada/"], "ttl": "30d", "limits": {"requests": 2000.0}}
    return rights(name, do("PUT", f"tokens/{name}", settings)["token"])


def issuer(settings: dict[str, Any], rule: dict[str, Any], name: str) -> Probe:
    def text(content: bytes) -> str:
        return base64.urlsafe_b64encode(content).decode().rstrip("=")

    key = {"kty": "RSA", "n": text((P * Q).to_bytes(KEY_BYTES, "big")), "e": "AQAB"}
    rules = [{"role": "write", "on": [f"kv/{name}/{{sub}}/", f"kv/{name}/{{/team}}/"], **rule}]
    do("PUT", f"issuers/{name}", {"issuer": name, "audience": "a", "keys": {"keys": [key]}, "rules": rules, **settings})
    claims = {"iss": name, "aud": "a", "sub": "ada", "team": 7, "scope": "read write", "exp": 2**32}
    signed = ".".join(text(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
    padded = b"\1" + (b"\0" + SHA256_PREFIX + hashlib.sha256(signed.encode()).digest()).rjust(KEY_BYTES - 2, b"\xff")
    signature = pow(int.from_bytes(padded, "big"), pow(EXPONENT, -1, (P - 1) * (Q - 1)), P * Q)
    return rights(name, f"{signed}.{text(signature.to_bytes(KEY_BYTES, 'big'))}")


def lock(name: str) -> Probe:
    grant = do("PUT", f"locks/{name}?owner=a&ttl=1h&guard={name}/")
    return lambda key: [
        send("PUT", f"locks/{name}?owner=a"),
        send("PUT", f"locks/{name}?owner=b"),
        send("PUT", f"kv/{name}/{key}", 1),
        send("PUT", f"kv/{name}/{key}?fence={name};{grant['fence']}", 1),
    ]


def outcome(operation: dict[str, Any], name: str) -> Probe:
    request = ("POST", f"txn?idempotency-key={name}", {"then": [{"key": name, **operation}]})
    do(*request)
    return lambda _: [send(*request), send("GET", f"kv/{name}")]


def device(name: str) -> Probe:
    do("PUT", f"tables/{name}", {})
    rows = [{"table": name, "key": "k", "value": {"n": 1}}]
    upload = {"device": name, "number": 1, "writes": [{"id": "a", "rows": rows}]}
    do("POST", "uploads", upload)
    return lambda _: [send("POST", "uploads", upload), do("GET", f"tables/{name}/rows")]


def failover(name: str) -> Probe:
    do("POST", "sites/us/failover?force=true")
    do("POST", "sites/us/failback")
    wait("the failback", lambda: not do("GET", "sites")["failovers"])
    return table(SITES, [], name)


TYPED = {"columns": [column("a", "any", nullable=True), column("s", "string")]}
FILTERS = [
    "a:eq:1",
    "a:ge:1.0e0",
    "a:lt:1e999",
    'a:eq:"1"',
    'a:eq: "x"',
    "a:eq: 1",
    "a:eq:null",
    "a:ne:true",
    'a:eq:{"b":1}',
    "a:eq:[1]",
    "a.b:eq:1",
    "a.b:eq:null",
    "s:eq:null",
    "s:ne:null",
    's:eq: "x"',
    "s:gt:o",
]
SITES = {"sites": ["eu", "us"]}
MERGED = {"conflicts": "merge", "columns": [column("a", "any"), column("n", "number", default=0, merge="sum")]}
ADD = ("PUT", "/columns/b", {"type": "boolean", "default": False})
DROP = ("DELETE", "/columns/n", None)
FEATURES: dict[str, Callable[[str], Probe]] = {
    **{
        f"the filter {where} {kind}": partial(queue, definition, {"where": [where]})
        for where in FILTERS
        for kind, definition in (("with columns", TYPED), ("without columns", {}))
    },
    "a date in a filter": partial(
        queue,
        {"columns": [*TYPED["columns"], column("at", "string", format="date-time", default="now")]},
        {"where": ["at:ge:2020-01-01"]},
    ),
    "changed columns": partial(queue, {}, {"changed": ["a"], "by": "s", "on": ["update"], "hold": "1d 12h"}),
    "changed columns with dots": partial(queue, {}, {"changed": ["a.b"], "by": "a.b"}),
    "a webhook": partial(webhook, {"format": "cloudevents"}),
    "a webhook with the key": partial(webhook, {"format": "debezium", "keyColumn": True}),
    "a webhook without the key": partial(webhook, {"format": "debezium", "keyColumn": False}),
    "owners of queues": owners,
    "an added column": partial(table, {}, [ADD]),
    "a narrowed column": partial(table, {}, [("PUT", "/columns/a", {"type": "number"})]),
    "an erased column": partial(table, {}, [DROP, ("PUT", "/columns/n", {"type": "number", "default": 5})]),
    "a changed default, dropped": partial(
        table, {}, [ADD, ("PUT", "/columns/b", {"type": "boolean", "default": True}), ("DELETE", "/columns/b", None)]
    ),
    "a column of times": partial(
        table, {}, [("DELETE", "/rows/early", None), ("PUT", "/columns/a", {"type": "string", "format": "date-time"})]
    ),
    "a unique index": partial(table, {}, [("PUT", "/indexes/n", {"columns": ["n"], "unique": True})]),
    "a moved expiry": partial(table, {}, [("PATCH", "/rows/early?ttl=1h", None)]),
    "an ensured table": partial(table, {}, [("POST", "/ensure", {"columns": [column("b", "any", nullable=True)]})]),
    "a quota": partial(table, {"maxRows": 3}, []),
    "a table without a leader": partial(table, {"leaderless": {"w": "all", "ttl": "30d"}}, [ADD, DROP]),
    "a placed table": partial(table, {"leaderless": {"n": 1, "partitions": 16}, **MERGED}, [ADD]),
    "a shared table": partial(table, {**SITES, **MERGED}, [ADD]),
    "an ended sharing": partial(
        table, SITES, [("PUT", "", {"sites": [], "columns": [column("a", "any", nullable=True)]})]
    ),
    "a sharing that was ended by force": partial(
        table, SITES, [("PUT", "?force=true", {"sites": [], "columns": [column("a", "any", nullable=True)]})]
    ),
    "a failover": failover,
    "a token": access_token,
    "an issuer": partial(issuer, {"limits": {"requests": 2000.0}, "deny": ["ben"]}, {"when": {"/team": 7}}),
    "other audiences": partial(issuer, {"audience": "b", "otherAudiences": ["a"]}, {}),
    "a word of a claim": partial(issuer, {}, {"when": {"scope~word": "write"}}),
    "encoded claims": partial(issuer, {}, {"encode": True}),
    "leases of users": partial(issuer, {}, {"leases": True}),
    "a lock": lock,
    "a stored outcome": partial(outcome, {"op": "add"}),
    "a counter that expires": partial(outcome, {"op": "add", "ttl": "1h"}),
    "a device": device,
}
