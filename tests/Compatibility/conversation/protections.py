"""The options that protect data from mistakes, and commands that a script may repeat."""

from collections.abc import Iterator

from .columns import DROPS, MIGRATIONS, USES, N
from .commands import watched
from .steps import Scene, command, put_rows, request, start, token
from .subjects import COLUMNS, KEYS, PEOPLE, ROWS, TABLE


def scenes() -> Iterator[Scene]:
    ensure = request(f"POST {TABLE}/ensure", {"columns": COLUMNS})
    migrations = [*MIGRATIONS.values(), *([*PEOPLE, *steps, ensure, *USES] for steps in DROPS.values())]
    yield (
        "column changes with --protect-columns",
        [
            start("n1", "--protect-columns"),
            KEYS,
            *(step for steps in migrations for step in (*steps, request(f"DELETE {TABLE}"))),
        ],
    )
    erase = request(f"PUT {TABLE}/columns/n?erase=true", N)
    for drop, steps in DROPS.items():
        yield f"a column is {drop} and erased", [*PEOPLE, *watched(ROWS, erase, *steps, erase), *USES]
    mistake = request(f"PATCH {ROWS}/a/1", {"name": "Eve", "n": 9})
    yield (
        "raftctl undo of one column",
        [
            *PEOPLE,
            mistake,
            *watched(ROWS, command("undo --table t --column n --to-revision <revision> --overwrite --yes")),
        ],
    )
    yield (
        "raftctl repeats a provisioning script",
        [
            token("app", "read"),
            put_rows("kv", {"a": "1"}),
            command("token create app --role write --if-missing", prints=True),
            request("GET /v1/kv/a", token="app"),
            *[command("token revoke app --if-exists")] * 2,
            request("GET /v1/kv/a", token="app"),
            command("member remove n9 --if-exists"),
        ],
    )
