"""A valid request for each operation, with the state that it needs and the reads that show its effect."""

from typing import NamedTuple

from cluster import WEBHOOK_PORT

from .steps import Step, column, put_rows, request, token


class Subject(NamedTuple):
    name: str
    setup: list[Step]
    effects: list[Step]
    # Variations leave the names in an example's `fixed` alone, and don't repeat one with `once`. Else it would wait.
    examples: list[Step]


WEBHOOK = f"http://127.0.0.1:{WEBHOOK_PORT}/hook"
TABLE, ROWS, QUEUE = "/v1/tables/t", "/v1/tables/t/rows", "/v1/subscriptions/q"
COLUMNS = [column("name", "string"), column("n", "number", default=0), column("note", "any", nullable=True)]
MERGED = {"columns": COLUMNS, "conflicts": "merge"}
KEYS = put_rows("kv", {"a/1": "1", "a/2": "two", "b/1": "3"})
PEOPLE = [
    request(f"PUT {TABLE}", {"columns": COLUMNS, "maxRows": 100}),
    put_rows("t", {"a/1": {"name": "Ada", "n": 2}, "a/2": {"name": "Ben", "note": [1]}, "b/1": {"name": "Zoë"}}),
]
READY_INDEX = request(f"GET {TABLE}/indexes/i", until={"state": "ready"})
LOCK = request("PUT /v1/locks/a/job?ttl=1h&owner=me", keep={"grant": "body", "fence": "body.fence"})
LEASE = request("POST /v1/leases", {"ttl": "1h"}, keep={"lease": "body.id", "grant": "body"})
TAKE = request(f"POST {QUEUE}/take?worker=w&wait=1m", keep={"claim": "body.claim", "event": "body.events.0.id"})
JOBS = [request(f"PUT {QUEUE}", {"prefix": "a/", "claimFor": "1h", "retries": ["1h"]}), put_rows("kv", {"a/1": "1"})]
PUSH = {"table": "t", "where": ["n:gt:7"], "push": {"url": WEBHOOK, "headers": {"X-Key": "k"}}}
# The public key is the example of RFC 7515.
ISSUER = {
    "issuer": "backend",
    "audience": "raft",
    "rules": [{"role": "read"}],
    "keys": {
        "keys": [
            {
                "kty": "EC",
                "crv": "P-256",
                "kid": "1",
                "x": "f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",
                "y": "x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0",
            }
        ]
    },
}
ROW_EXAMPLES = [
    request(f"GET {ROWS}/a/1"),
    request(f"GET {ROWS}?prefix=a/"),
    request(f"PUT {ROWS}/a/1", {"name": "Eve"}),
    request(f"PATCH {ROWS}/a/1", {"n": 5}),
    request(f"DELETE {ROWS}/a/1"),
]

SUBJECTS = [
    Subject(
        "kv",
        [KEYS],
        [request("GET /v1/kv")],
        [
            request("GET /v1/kv/a/1"),
            request("HEAD /v1/kv/a/1"),
            request("GET /v1/kv?prefix=a/"),
            request("PUT /v1/kv/a/1", "new"),
            request("PATCH /v1/kv/a/1?ttl=1h"),
            request("DELETE /v1/kv/a/1"),
            request("DELETE /v1/kv?prefix=a/"),
            request("POST /v1/txn", {"if": [{"key": "a/1", "value": "1"}], "then": [{"op": "add", "key": "a/1"}]}),
            request("POST /v1/batch", {"items": [{"op": "add", "key": "a/1"}, {"op": "add", "key": "a/2"}]}),
        ],
    ),
    Subject(
        "rows",
        PEOPLE,
        [request(f"GET {ROWS}")],
        [
            *ROW_EXAMPLES,
            request(f"POST {ROWS}", {"name": "Eve"}),
            request(f"DELETE {ROWS}?prefix=a/"),
            request(
                "GET /v1/changes?table=t&from=<revision>&wait=1m",
                fixed=["table", "from", "prefix", "op", "resume", "Last-Event-ID"],
            ),
            request(
                "POST /v1/uploads",
                {
                    "device": "<scene>",
                    "number": 1,
                    "writes": [
                        {"id": "w", "rows": [{"table": "t", "key": "a/3", "base": None, "value": {"name": "Eve"}}]}
                    ],
                },
                fixed=["device"],
            ),
        ],
    ),
    Subject(
        "tables",
        PEOPLE,
        [request(f"GET {TABLE}"), request(f"GET {ROWS}")],
        [
            request("GET /v1/tables"),
            request(f"GET {TABLE}"),
            request(f"DELETE {TABLE}"),
            request(f"PUT {TABLE}", {"columns": COLUMNS}),
            request(f"PUT {TABLE}/columns/paid", {"type": "boolean", "default": False}),
            request(f"DELETE {TABLE}/columns/note"),
            request(f"POST {TABLE}/ensure", {"columns": [column("paid", "boolean", default=False)]}),
        ],
    ),
    Subject(
        "indexes",
        [*PEOPLE, request(f"PUT {TABLE}/indexes/i", {"columns": ["n"]}, only=["columns"]), READY_INDEX],
        [request(f"GET {ROWS}?index=i&keys=true")],
        [
            request(f"GET {TABLE}/indexes"),
            request(f"GET {TABLE}/indexes/i"),
            request(f"GET {ROWS}?index=i"),
            request(f"PUT {TABLE}/indexes/i", {"columns": ["n"]}),
            request(f"DELETE {TABLE}/indexes/i"),
            request(f"POST {TABLE}/indexes/i/verify"),
        ],
    ),
    Subject(
        "leaderless",
        [
            request(f"PUT {TABLE}", MERGED | {"leaderless": {"ttl": "9h"}}),
            request(f"PUT {ROWS}/a/1", {"name": "Ada"}, keep={"session": "headers.Raft-Session"}),
        ],
        [request(f"GET {ROWS}")],
        [
            *ROW_EXAMPLES,
            request("GET /v1/conflicts?table=t"),
            request(f"PUT {TABLE}", MERGED | {"leaderless": {"w": 1}}, fixed=["columns", "partitions"]),
        ],
    ),
    Subject(
        "leases",
        [LEASE, request("PUT /v1/kv/a/1?lease=<lease>", "1")],
        [request("GET /v1/leases"), request("GET /v1/kv")],
        [
            request("GET /v1/leases"),
            request("GET /v1/leases/<lease>"),
            request("POST /v1/leases", {"ttl": "2h"}),
            request("PUT /v1/leases/<lease>"),
            request("DELETE /v1/leases/<lease>"),
        ],
    ),
    Subject(
        "locks",
        [LOCK],
        [request("GET /v1/locks")],
        [
            request("GET /v1/locks"),
            request("GET /v1/locks/a/job"),
            request("PUT /v1/locks/a/job?ttl=1h&owner=me"),
            request("PUT /v1/locks/a/free?ttl=1h&owner=me", fixed=["ttl", "owner"]),
            request("DELETE /v1/locks/a/job?owner=me"),
        ],
    ),
    Subject(
        "tokens",
        [token("web", "write", on=["kv/a/"])],
        [request("GET /v1/tokens"), request("GET /v1/whoami", token="web")],
        [
            request("GET /v1/tokens"),
            request("GET /v1/tokens/web"),
            request("GET /v1/whoami"),
            request("PUT /v1/tokens/web", {"role": "read"}),
            request("DELETE /v1/tokens/web"),
            request("PATCH /v1/tokens/web", {"without": ["leases"]}),
        ],
    ),
    Subject(
        "issuers",
        [request("PUT /v1/issuers/shop", ISSUER)],
        [request("GET /v1/issuers")],
        [
            request("GET /v1/issuers"),
            request("GET /v1/issuers/shop"),
            request("PUT /v1/issuers/shop", ISSUER),
            request("POST /v1/issuers/shop/refresh"),
            request("DELETE /v1/issuers/shop"),
        ],
    ),
    Subject(
        "webhooks",
        [PEOPLE[0], request(f"PUT {QUEUE}", PUSH)],
        [request(f"GET {QUEUE}")],
        [
            request("GET /v1/subscriptions"),
            request(f"GET {QUEUE}"),
            request(f"POST {QUEUE}/secret"),
            request(f"PUT {QUEUE}", {"table": "t", "push": {"url": WEBHOOK}}, fixed=["from"]),
            request(f"DELETE {QUEUE}"),
            request(f"POST {QUEUE}/pause"),
            request(f"POST {QUEUE}/resume"),
            request(f"POST {QUEUE}/replay", {"from": "now"}, fixed=["from"]),
            request(f"GET {QUEUE}/dead"),
            request(f"DELETE {QUEUE}/dead"),
        ],
    ),
    Subject("queues", JOBS, [], [TAKE | {"once": True}]),
    Subject(
        "claims",
        [*JOBS, TAKE],
        [request(f"POST {QUEUE}/settle", {"claim": "<claim>"})],
        [
            request(f"POST {QUEUE}/settle", {"claim": "<claim>", "done": ["<event>"]}),
            request(f"POST {QUEUE}/extend", {"claim": "<claim>"}),
        ],
    ),
    Subject(
        "cluster",
        [],
        [],
        [
            request("GET /v1/cluster", only=["role", "leader"]),
            request("GET /v1/sites"),
            request("GET /problems/held"),
            *(
                request(f"GET {path}", only=[])
                for path in (
                    "/v1/cluster/nodes",
                    "/v1/cluster/top",
                    "/v1/members",
                    "/v1/node",
                    "/v1/node/log",
                    "/v1/node/callers",
                    "/livez",
                    "/ui",
                )
            ),
            request("POST /v1/cluster/upgrade", only=[]),
            request("POST /v1/cluster/failover", {"to": "n1"}),
            request("POST /v1/cluster/leader", {"to": "n9"}),
            request("POST /v1/cluster/undrain", {"node": "n1"}),
            request("PATCH /v1/members/n9", {"promote": "never"}),
            request("DELETE /v1/members/n9"),
            request("DELETE /v1/sites/us"),
            request("POST /v1/sites/us/compare"),
            request("POST /v1/sites/us/failover"),
            request("POST /v1/sites/us/failback"),
            request("DELETE /v1/devices/" + "0" * 64),
        ],
    ),
]
