"""Patches that name their changes, as lists of set and remove steps."""

from collections.abc import Iterator
from typing import Any

from .commands import watched
from .steps import Scene, column, put_rows, request
from .subjects import ROWS, TABLE

ORDER = {"total": 5, "address": {"city": "Bonn", "zip": None}, "lines": [{"count": 1}, {"count": 2}]}
TABLES = {
    "without columns": {},
    "with columns": {
        "columns": [
            column("total", "number", default=0),
            column("address", "object", nullable=True),
            column("lines", "any", nullable=True),
        ]
    },
}


def put(path: list[Any], value: Any, **members: Any) -> dict[str, Any]:
    return {"op": "set", "path": path, "value": value} | members


def remove(*path: Any) -> dict[str, Any]:
    return {"op": "remove", "path": path}


PATCHES = {
    "replaces an object": [put(["address"], {"street": "Ring"})],
    "stores a nested null": [put(["address", "city"], None)],
    "changes an array element": [put(["lines", 1, "count"], 7)],
    "creates a parent": [put(["address", "geo", "lat"], 50)],
    "requires a parent": [put(["total"], 6), put(["address", "geo", "lat"], 50, requireParent=True)],
    "misses an array element": [put(["total"], 6), put(["lines", 2, "count"], 7)],
    "goes through a number": [put(["total", "net"], 4)],
    "has a name in another case": [put(["address", "City"], "Köln")],
    "checks the case of a name": [put(["address", "City"], "Köln", checkCase=[1])],
    "sets an unknown column": [put(["paid"], True)],
    "sets another type": [put(["total"], "six")],
    "removes fields": [remove("address", "city"), remove("address", "none"), remove("lines")],
    "removes a required column": [remove("total")],
    "removes array elements": [remove("lines", 0), put(["lines", 1, "count"], 7)],
    "has no steps": [],
    "has an empty path": [put([], 1)],
    "has an unknown step": [{"op": "move", "path": ["total"]}],
}


def scenes() -> Iterator[Scene]:
    for kind, definition in TABLES.items():
        rows = [request(f"PUT {TABLE}", definition), put_rows("t", {"a": ORDER, "b": ORDER})]
        for name, steps in PATCHES.items():
            writes = [
                *[request(f"PATCH {ROWS}/a", steps, {"Idempotency-Key": "<scene>"})] * 2,
                request("POST /v1/txn", {"then": [{"op": "patch", "table": "t", "key": "b", "value": steps}]}),
                request(f"PATCH {ROWS}/absent", steps),
            ]
            yield f"a patch {name}, {kind}", [*rows, *watched(ROWS, *writes)]
