"""Commands that erase or undo, and commands that a script may repeat."""

from collections.abc import Iterator

from .columns import DROPS, USES, N
from .commands import watched
from .steps import Scene, command, put_rows, request, token
from .subjects import PEOPLE, ROWS, TABLE


def scenes() -> Iterator[Scene]:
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
