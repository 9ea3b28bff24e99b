"""The manual's uses that take several requests or callers: deployments, queues, renewals, feeds and pages."""

import itertools
import json
from collections.abc import Iterator
from typing import Any

from .steps import Scene, column, command, drain, put_rows, request, token
from .subjects import COLUMNS, JOBS, KEYS, LEASE, LOCK, PEOPLE, QUEUE, READY_INDEX, ROWS, TABLE, TAKE, WEBHOOK


def scenes() -> Iterator[Scene]:
    return itertools.chain(deployments(), queues(), unread_bodies(), changes(), rows(), shared_tables())


def deployments() -> Iterator[Scene]:
    """Two versions of a service each send their definition at every start."""
    name, n, note = COLUMNS
    paid = column("paid", "boolean", default=False)
    newer: dict[str, tuple[Any, Any]] = {
        "a new column": ({"columns": [*COLUMNS, paid]}, {"paid": True}),
        "a nullable and a new column": ({"columns": [name | {"nullable": True}, n, note, paid]}, {"paid": True}),
        "a wider type": ({"columns": [name, column("n", "any"), note]}, {"n": "many"}),
        "another default": ({"columns": [name, n | {"default": 9}, note]}, {}),
        "a dropped column": ({"columns": [name, n]}, {}),
        "no columns": ({}, {"free": 1}),
        "a higher quota": ({"columns": COLUMNS, "maxRows": 1000}, {}),
    }
    for change, (definition, row) in newer.items():
        upgrade, write = request(f"PUT {TABLE}", definition), request(f"PUT {ROWS}/c", {"name": "Eve"} | row)
        yield (
            f"an older definition after {change}",
            [*PEOPLE, upgrade, write, PEOPLE[0], request(f"GET {ROWS}"), write, upgrade, request(f"GET {ROWS}")],
        )


def queues() -> Iterator[Scene]:
    callers = [token("billing", "read"), token("dashboard", "read"), token("writer", "write")]
    origins = [("admin", None), ("admin", "billing"), ("billing", None), ("billing", "billing"), ("writer", None)]
    for (creator, owner), caller in itertools.product(origins, ["billing", "dashboard", "writer"]):
        define = request(f"PUT {QUEUE}", {"prefix": "a/", "claimFor": "1h"} | ({"owner": owner} if owner else {}))
        uses = [
            TAKE,
            request(f"POST {QUEUE}/extend", {"claim": "<claim>"}),
            request(f"POST {QUEUE}/settle", {"claim": "<claim>", "done": ["<event>"]}),
            request(f"POST {QUEUE}/pause"),
            define,
            request(f"DELETE {QUEUE}"),
        ]
        yield (
            f"{caller} uses a queue of {creator}{' for ' + owner if owner else ''}",
            [*callers, define | {"token": creator}, JOBS[1], *(step | {"token": caller} for step in uses)],
        )
    yield (
        "a dead letter",
        [
            request(f"PUT {QUEUE}", {"prefix": "a/", "claimFor": "1h", "retries": []}),
            JOBS[1],
            TAKE,
            request(f"POST {QUEUE}/settle", {"claim": "<claim>", "release": ["<event>"]}),
            TAKE,
            request(f"POST {QUEUE}/settle", {"claim": "<claim>", "again": [{"id": "<event>", "why": "no paper"}]}),
            request(f"GET {QUEUE}", until={"dead": 1}, only=["state"]),
            request(f"GET {QUEUE}/dead"),
            request(f"POST {QUEUE}/replay", {"dead": True}, only=["state"]),
            TAKE,
        ],
    )


def unread_bodies() -> Iterator[Scene]:
    for body in ("<grant>", {"ttl": "1h"}, {"ttl": 3600}, {"ttl": "2h"}, {"host": "web1", "session": "abc"}):
        text = json.dumps(body)
        yield (
            f"a lock's renewal with {text}",
            [LOCK, LOCK | {"body": text, "keep": {}}, request("PUT /v1/locks/a/job?owner=me", text)],
        )
        yield f"a lease's renewal with {text}", [LEASE, request("PUT /v1/leases/<lease>", text)]
    yield (
        "defaults in a body",
        [*JOBS, request("GET /v1/kv/a/1", {"consistency": "linearizable"}), TAKE | {"body": '{"most": 100}'}],
    )
    yield (
        "conditions in a body",
        [
            *PEOPLE,
            request(f"DELETE {ROWS}?all=true", {"where": "n:eq:2"}),
            request(f"DELETE {ROWS}/a/1", {"ifMatch": 1}),
            request(f"GET {ROWS}"),
        ],
    )


def changes() -> Iterator[Scene]:
    writes = [
        request(f"PATCH {ROWS}/a/1", {"n": 3}),
        request(f"PATCH {ROWS}/a/2", {"name": "Bo"}),
        request(f"DELETE {ROWS}/a/1"),
        request(f"DELETE {ROWS}?prefix=b/", keep={"newest": "body.revision"}),
        # A batch ends where the node's feed stands, so this waits until the feed has the last write.
        request("GET /v1/changes?table=t&from=<newest>&wait=1m"),
    ]
    for query in ("format=json", "format=debezium", "format=debezium&key-column=true", "op=delete", "prefix=b/"):
        yield (
            f"a feed with {query}",
            [*PEOPLE, *writes, request(f"GET /v1/changes?table=t&from=<revision>&wait=1m&{query}")],
        )
    for table, form in itertools.product(["kv", "t"], ["json", "debezium"]):
        yield (
            f"all rows of {table} as {form}",
            [KEYS, *PEOPLE, request(f"GET /v1/changes?table={table}&from=0&wait=1m&format={form}")],
        )
    yield "a feed of an absent table", [request("GET /v1/changes?table=none&wait=1ms", only=[])]
    filters: list[dict[str, Any]] = [{}, {"on": ["insert", "delete"]}, {"where": ["n:ge:3"]}, {"changed": ["n"]}]
    for members in filters:
        yield (
            f"a subscription with {json.dumps(members)}",
            [
                PEOPLE[0],
                request(f"PUT {QUEUE}", {"table": "t", "order": "total", "claimFor": "1h"} | members),
                PEOPLE[1],
                *writes,
                request(f"PUT {ROWS}/end", {"name": "", "n": 9}),
                drain("q"),
            ],
        )
    nested = {"inner": {"a": {"b": 1}}, "other": {"a": {"b": 2}}, "dotted": {"a.b": 1}, "none": {}}
    for where, match in {"a.b:eq:1": {"a.b": 1}, "a.b:ne:1": {}, "a.b:eq:null": {}}.items():
        yield (
            f"the filter {where}",
            [
                request(f"PUT {TABLE}", {}),
                request(f"PUT {QUEUE}", {"table": "t", "order": "total", "claimFor": "1h", "where": [where]}),
                put_rows("t", nested),
                request(f"GET {ROWS}?where={where}"),
                request(f"PUT {ROWS}/end", match),
                drain("q"),
            ],
        )


def rows() -> Iterator[Scene]:
    yield (
        "pages and old revisions",
        [
            KEYS,
            request("GET /v1/kv?limit=2", keep={"next": "body.next"}),
            request("DELETE /v1/kv/b/1"),
            request("GET /v1/kv?limit=2&after=<next>"),
            request("GET /v1/kv?prefix=b&limit=2&after=<next>"),
            request("GET /v1/kv/b/1?rev=<revision>"),
            request("GET /v1/kv", None, {"Accept": "application/x-ndjson"}),
            request("PUT /v1/kv/%FF", "bytes", keep={"newest": "body.revision"}),
            request("GET /v1/kv"),
            request("POST /v1/compact", {"revision": "<newest>", "force": True}),
            request("GET /v1/kv/b/1?rev=<revision>"),
        ],
    )
    swap = request("PUT /v1/kv/a/1", "2", {"If-Match": "<tag>"})
    yield "compare and set", [KEYS, request("GET /v1/kv/a/1", keep={"tag": "headers.ETag"}), swap, swap]
    plain, fenced = request("PUT /v1/kv/a/1", "1"), request("PUT /v1/kv/a/1", "2", {"Raft-Fence": "a/job;<fence>"})
    yield (
        "a guard",
        [
            LOCK | {"path": LOCK["path"] + "&guard=a/"},
            plain,
            fenced,
            request("DELETE /v1/locks/a/job?owner=me"),
            plain,
            fenced,
            request("DELETE /v1/locks/a/job?force=true&guard=drop"),
            plain,
        ],
    )
    yield (
        "a unique index",
        [
            *PEOPLE,
            request(f"PUT {TABLE}/indexes/i", {"columns": ["name"], "unique": True}, only=["unique"]),
            READY_INDEX,
            request(f"PUT {ROWS}/c", {"name": "Ada"}),
            put_rows("t", {"a/1": {"name": "Ben"}, "a/2": {"name": "Ada"}}),
            request(f"DELETE {TABLE}/columns/name"),
            request(f"GET {ROWS}?index=i"),
        ],
    )
    yield (
        "a failed index",
        [
            *PEOPLE,
            request(f"PUT {TABLE}/indexes/i", {"columns": ["n"], "unique": True}, only=["unique"]),
            request(f"GET {TABLE}/indexes/i", until={"state": "failed"}, only=["state"]),
            command("index duplicates t i --json"),
            request(f"GET {ROWS}?index=i"),
        ],
    )
    times = ["2001-03-01T10:00:00+01:00", "2001-03-01t09:30:00.1234567z", "2001-03-01 10:00:00Z", "2001-03-01", 7]
    yield (
        "times",
        [
            request(f"PUT {TABLE}", {"columns": [column("at", "string", format="date-time", default="now")]}),
            *(request(f"PUT {ROWS}/{number}", {"at": at}) for number, at in enumerate(times)),
            request(f"PUT {ROWS}/now", {}),
            request(f"GET {ROWS}"),
            request(f"GET {ROWS}?where=at:lt:2001-03-01T09:10:00Z"),
            request(f"GET {ROWS}?where=at:lt:2001-03-02"),
        ],
    )
    for number in ("1.10", "1e3", "-0", "1e-30", "9" * 40, "1e400"):
        yield (
            f"the number {number}",
            [
                PEOPLE[0],
                request(f"PUT {ROWS}/a", f'{{"name": "", "n": {number}}}'),
                request(f"GET {ROWS}?where=n:gt:1"),
                request("POST /v1/txn", {"then": [{"op": "add", "table": "t", "key": "a", "column": "n"}]}),
                request(f"GET {ROWS}/a"),
            ],
        )
    for length in (64, 256, 1024, 4096):
        word = "w" * length
        yield (
            f"names of {length} bytes",
            [
                request(f"PUT /v1/kv/{word}", "1"),
                request(f"PUT /v1/tables/{word}", {}),
                request(f"PUT {TABLE}", {"columns": [column(word, "any")]}),
                request(f"PUT {QUEUE}", {"prefix": word}),
                request(f"PUT /v1/locks/{word}?ttl=1h&owner=me"),
                request(f"PUT /v1/locks/a?ttl=1h&owner={word}"),
                request("PUT /v1/kv/a", "1", {"Content-Type": f"text/{word}"}),
                token("web", "read", on=[f"kv/{word}"]),
            ],
        )


def shared_tables() -> Iterator[Scene]:
    """The webhooks' receiver stands for a site that is down. The node keeps its site's name, so these come last."""
    link = [
        request("PUT /v1/sites/eu", {"own": True}, only=["name"]),
        request("PUT /v1/sites/us", {"urls": [WEBHOOK.removesuffix("/hook")]}, only=["name"]),
    ]
    read = request(f"GET {TABLE}", keep={"tag": "headers.ETag"})
    for name, headers in {"without": {}, "with": {"If-Match": "<tag>"}}.items():
        migrate = request(f"PUT {TABLE}", {"columns": COLUMNS}, headers)
        yield (
            f"a shared table's migration {name} If-Match",
            [
                *link,
                request(f"PUT {TABLE}", {"columns": COLUMNS[:2], "sites": ["eu", "us"]}),
                request(f"PUT {ROWS}/a", {"name": "Ada"}),
                read,
                migrate,
                read,
                migrate,
                read,
                request(f"GET {ROWS}"),
                request(f"PUT {TABLE}?force=true", {"columns": COLUMNS, "sites": []}),
            ],
        )
    yield (
        "a forced failover",
        [
            *link,
            request(f"PUT {TABLE}", {"sites": ["eu", "us"], "conflicts": "home", "home": {"": "us"}}),
            request("POST /v1/sites/eu/failover", only=[]),
            command("site failover us --force --yes"),
            request("GET /v1/sites", only=["failovers"]),
            request(f"PUT {ROWS}/a", {}),
            read,
            request(f"PUT {TABLE}?force=true", {"sites": []}),
        ],
    )
