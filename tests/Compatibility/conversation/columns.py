"""Column changes whose effect depends on the state version, and tables that services ensure."""

from collections.abc import Iterator

from .commands import watched
from .steps import Scene, Step, column, command, request
from .subjects import COLUMNS, PEOPLE, READY_INDEX, ROWS, TABLE

NAME, N, NOTE = COLUMNS
OMIT = request(f"PUT {TABLE}", {"columns": [NAME, NOTE]})
DROPS = {
    "omitted": [OMIT],
    "omitted with If-Match": [
        request(f"GET {TABLE}", keep={"tag": "headers.ETag"}),
        OMIT | {"headers": {"If-Match": "<tag>"}},
    ],
    "dropped": [request(f"DELETE {TABLE}/columns/n")],
}
RETURNS = {
    "added": request(f"PUT {TABLE}/columns/n", N),
    "added as text": request(f"PUT {TABLE}/columns/n", column("n", "string", nullable=True)),
    "defined": PEOPLE[0],
}
ADA = {"table": "t", "key": "a/1", "column": "n"}
# Each of these could see a hidden value.
USES = [
    request(f"GET {ROWS}"),
    request("POST /v1/txn", {"if": [ADA | {"value": 2}], "then": [ADA | {"op": "add"}]}),
    request(f"PATCH {ROWS}/a/1", {"note": 1}),
    request(f"PUT {TABLE}/columns/n", column("n", "any", nullable=True)),
    request(f"GET {ROWS}"),
]
MIGRATIONS: dict[str, list[Step]] = {
    f"a column is {drop} and {how} again": [*PEOPLE, *steps, back, *USES]
    for drop, steps in DROPS.items()
    for how, back in RETURNS.items()
} | {
    "an indexed column becomes nullable": [
        *PEOPLE,
        request(f"PUT {TABLE}/indexes/i", {"columns": ["n"]}, only=["columns"]),
        READY_INDEX,
        request(f"PUT {TABLE}/columns/n", N | {"nullable": True}),
        request(f"GET {ROWS}?index=i"),
    ]
}


def scenes() -> Iterator[Scene]:
    yield from MIGRATIONS.items()
    ensure = request(f"POST {TABLE}/ensure", {"columns": COLUMNS})
    for drop, steps in DROPS.items():
        yield f"a column is {drop} and ensured again", [*PEOPLE, *steps, ensure, *USES]
        yield f"an ensured column is {drop}", [*PEOPLE, ensure, *steps, request(f"GET {ROWS}")]
    yield (
        "raftctl omits a column and adds it again",
        [
            *PEOPLE,
            *watched(
                ROWS, command("table create t -c name:string --or-change"), command("table add-column t n:number=0")
            ),
        ],
    )
    yield (
        "raftctl table ensure",
        [
            *PEOPLE,
            *watched(
                TABLE,
                command("table ensure t -c name:string? --dry-run --json"),
                command("table ensure t -c paid:boolean=false --max-rows 5 --json"),
                command("table ensure t -c name:number"),
            ),
        ],
    )
