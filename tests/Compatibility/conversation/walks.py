"""Seeded sequences of requests on a few keys, so that each meets the state that the others have left."""

import base64
import json
from collections.abc import Iterator
from random import Random
from typing import Any

from stored import quote

from .steps import Scene, Step, column, request
from .subjects import ROWS, TABLE

WALKS, LENGTH = 5, 25
KEYS = ["a", "a/1", "a/10", "a/9", "B", "é ?%"]
COMPARISONS = ["eq", "ne", "lt", "le", "gt", "ge"]
VALUES: dict[str, list[Any]] = {
    "string": ["Ada", "ada", "", "7", "null", "2001-03-01T10:00:00+01:00"],
    "number": [0, 7, -1.5, 2**63],
    "boolean": [True, False],
    "any": [None, 7, "7", [1], {"b": 1}, {"b": None}],
}
TYPES = {"s": "string", "n": "number", "f": "boolean", "a": "any"}
COLUMNS = [column(name, kind, nullable=True) for name, kind in TYPES.items()]


def scenes(seed: int) -> Iterator[Scene]:
    tables = {
        "columns": {"columns": COLUMNS},
        "no columns": {},
        "a quota": {"maxRows": 2},
        "no leader": {"leaderless": {}},
        "merged rows": {
            "leaderless": {},
            "conflicts": "merge",
            "columns": [
                column("n", "number", merge="sum", default=0) if one["name"] == "n" else one for one in COLUMNS
            ],
        },
    }
    for number in range(1, WALKS + 1):
        dice = Random(f"{seed} {number}")
        for name, draw in {"kv": on_keys, "etcd": on_etcd}.items():
            yield f"walk {number} of {name}", [*(draw(dice) for _ in range(2 * LENGTH)), request("GET /v1/kv")]
        for name, definition in tables.items():
            steps = [on_rows(dice) for _ in range(LENGTH)]
            yield f"walk {number} with {name}", [request(f"PUT {TABLE}", definition), *steps, request(f"GET {ROWS}")]
        yield (
            f"walk {number} of definitions",
            [
                request(f"PUT {TABLE}", tables["columns"]),
                *(step for _ in range(LENGTH) for step in (on_rows(dice), on_columns(dice), request(f"GET {ROWS}"))),
            ],
        )


def on_keys(dice: Random) -> Step:
    def operation() -> dict[str, Any]:
        key = dice.choice(KEYS)
        choices: list[dict[str, Any]] = [
            {"op": "put", "key": key, "value": dice.choice(VALUES["string"])},
            {"op": "get", "key": key},
            {"op": "add", "key": key, "by": dice.choice(VALUES["number"])},
            {"op": "append", "key": key, "value": "0"},
            {"op": "delete", "key": key},
            {"op": "deleteRange", "prefix": key},
            {"op": "range", "start": key, "limit": 2},
        ]
        return dice.choice(choices)

    path = f"/v1/kv/{quote(dice.choice(KEYS))}"
    member, value = dice.choice([("value", 7), ("value", "7"), ("version", 1)])
    condition = {"key": dice.choice(KEYS), "op": dice.choice(COMPARISONS), member: value}
    headers = dice.choice([{}, {}, {"If-Match": "*"}, {"If-None-Match": "*"}, {"Idempotency-Key": "<scene>"}])
    return dice.choice(
        [
            request(f"PUT {path}{dice.choice(['', '?ttl=1h'])}", dice.choice(["7", "10", "1.10", "", "text"]), headers),
            request(f"{dice.choice(['GET', 'GET', 'DELETE'])} {path}", None, headers),
            request("POST /v1/txn", {"if": [condition], "then": [operation(), operation()], "else": [operation()]}),
            request("POST /v1/batch", {"items": [operation(), operation()]}),
        ]
    )


def on_rows(dice: Random) -> Step:
    key, name = dice.choice(KEYS), dice.choice(list(TYPES))
    row = {
        name: dice.choice(VALUES[kind if dice.random() < 0.9 else "any"])
        for name, kind in TYPES.items()
        if dice.random() < 0.7
    }
    operand = dice.choice([*VALUES[TYPES[name]], None])
    where = f"{name}:{dice.choice(COMPARISONS)}:{operand if isinstance(operand, str) else json.dumps(operand)}"
    place = {"table": "t", "key": key}
    return dice.choices(
        [
            request(f"PUT {ROWS}/{quote(key)}", row),
            request(f"PATCH {ROWS}/{quote(key)}", row),
            request(f"GET {ROWS}?where={quote(where)}&order={dice.choice(['asc', 'desc'])}"),
            request(f"{dice.choice(['GET', 'DELETE'])} {ROWS}/{quote(key)}"),
            request(
                "POST /v1/txn",
                {
                    "if": [place | {"column": name, "op": dice.choice(COMPARISONS), "value": operand}],
                    "then": [place | {"op": "patch", "value": row}],
                    "else": [place | {"op": "add", "column": "n"}],
                },
            ),
        ],
        weights=[4, 2, 3, 1, 1],
    )[0]


def on_columns(dice: Random) -> Step:
    name = dice.choice(list(TYPES))
    kind = dice.choice([TYPES[name], TYPES[name], "any", "string"])
    rules: list[dict[str, Any]] = [{}, {"nullable": True}, {"default": dice.choice(VALUES[kind])}]
    changed = column(name, kind, **dice.choice(rules))
    others = [one for one in COLUMNS if one["name"] != name]
    return dice.choice(
        [
            request(f"PUT {TABLE}", {"columns": [*others, changed]}),
            request(f"PUT {TABLE}", {"columns": others}),
            request(f"PUT {TABLE}/columns/{name}", changed),
            request(f"DELETE {TABLE}/columns/{name}"),
        ]
    )


def on_etcd(dice: Random) -> Step:
    def flags(*names: str) -> dict[str, bool]:
        return {name: True for name in names if dice.random() < 0.25}

    key, end, value = (
        base64.b64encode(dice.choice(texts).encode()).decode() for texts in (KEYS, ["", "b", "\0"], VALUES["string"])
    )
    put = {"key": key, "value": value, **flags("prev_kv", "ignore_lease"), "lease": dice.choice([0, 0, 0, 77])}
    read = {
        "key": key,
        "range_end": end,
        "limit": dice.randrange(3),
        **flags("keys_only", "count_only"),
        "sort_order": dice.choice(["NONE", "DESCEND"]),
        "sort_target": dice.choice(["KEY", "MOD", "CREATE"]),
    }
    compare = {"key": key, "target": "VERSION", "version": 1, "result": dice.choice(["EQUAL", "GREATER", "LESS"])}
    return dice.choices(
        [
            request("POST /v3/kv/put", put),
            request("POST /v3/kv/range", read),
            request(
                "POST /v3/kv/txn",
                {"compare": [compare], "success": [{"request_put": put}], "failure": [{"request_range": read}]},
            ),
            request("POST /v3/kv/deleterange", {"key": key, "range_end": end, **flags("prev_kv")}),
            request("POST /v3/lease/grant", {"ID": 77, "TTL": 3600}),
            request("POST /v3/lease/revoke", {"ID": 77}),
        ],
        weights=[6, 4, 3, 1, 1, 1],
    )[0]
