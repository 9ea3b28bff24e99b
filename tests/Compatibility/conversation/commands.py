"""The manual's raftctl commands as scripts use them. A request after each shows its effect."""

import json
from collections.abc import Iterator

from .steps import Scene, Step, command, request, token
from .subjects import ISSUER, KEYS, LOCK, PEOPLE, PUSH, QUEUE, ROWS, TABLE, WEBHOOK

TRANSACTION = '{"if": [{"key": "a/1", "exists": false}], "else": [{"op": "add", "key": "a/1"},]} // a comment'
TOWNS = "\ufeffid;name;zip;people\r\n1;Sant Julià;00600;\r\n2;'=Oslo;0150;709037\r\n"


def watched(path: str, *commands: Step) -> list[Step]:
    return [step for one in commands for step in (one, request(f"GET {path}"))]


def scenes() -> Iterator[Scene]:
    yield (
        "raftctl reads",
        [
            KEYS,
            command("get a/2", prints=True),
            command("get a/1 --json"),
            command("get a/2 --read-from nearest", prints=True),
            command("top"),
            command("get none"),
            command("get"),
            command("list --prefix a/ --json"),
            command("list --desc --limit 2 --keys", prints=True),
        ],
    )
    yield (
        "raftctl writes",
        [
            KEYS,
            *watched(
                "/v1/kv",
                command("put c 1 --ttl 1h --json"),
                command("put c 2 --if-none-match *"),
                command("put -- -k -1"),
                *[command("add c 2 --idempotency-key <scene>", prints=True)] * 2,
                command("add a/2 1"),
                command("append c 0"),
                command("row touch kv a/1 --ttl 1h"),
                command("txn txn.json --json", files={"txn.json": TRANSACTION}),
                command("delete none"),
                command("delete --prefix a/ --json"),
            ),
        ],
    )
    yield (
        "raftctl row",
        [
            *PEOPLE,
            *watched(
                ROWS,
                command("""row insert t '{"name":"Eve"}' --json"""),
                command("""row put t a/1 '{"nme":"Ada"}'"""),
                command("""row patch t a/2 '{"note":null}'"""),
                command("row add t a/1 n 1.10", prints=True),
                command("row list t --where n:ge:1 --json"),
                command("row delete t --prefix b"),
            ),
        ],
    )
    yield (
        "raftctl table",
        [
            *PEOPLE,
            *watched(
                TABLE,
                command("table create t -c name:string"),
                command("table create t --max-bytes 1000000 --or-change"),
                command("table add-column t seen:time?"),
                command("table drop-column t note"),
                command("table create t -c name:string --or-change --json"),
                command("index create t i name --unique"),
                command("index verify t i --json"),
                command("table list --json"),
                command("table drop t"),
            ),
        ],
    )
    yield (
        "raftctl table without a leader",
        watched(
            TABLE,
            command("table create t --leaderless w=1,sloppy"),
            command("table create t --leaderless r=1 --or-change"),
        ),
    )
    yield (
        "raftctl import",
        watched(
            ROWS,
            command("import towns.csv --table t --key id --create", files={"towns.csv": TOWNS}),
            command("import few.csv --table t", files={"few.csv": "key,name\n1,Rome\n"}),
            command(
                "import rows.json --table t --skip-refused",
                files={
                    "rows.json": '{"key":"3","value":{"name":"Bern","zip":"3000"}}\n{"key":"4","value":{"nme":1}}\n'
                },
            ),
            command("row list t --csv", prints=True),
        ),
    )
    for option in ("", " --or-change", " --no-replace"):
        yield (
            f"raftctl subscription create{option} after an operator's change",
            [
                PEOPLE[0],
                request(f"PUT {QUEUE}", PUSH),
                *watched(QUEUE, command(f"subscription create q --table t --url {WEBHOOK}{option}")),
            ],
        )
    yield (
        "raftctl subscription",
        watched(
            QUEUE,
            *[command("subscription create q --prefix a/ --on insert --retries 1m,1h --json")] * 2,
            command("subscription pause q"),
            command("subscription delete q"),
        ),
    )
    yield (
        "raftctl lease",
        watched(
            "/v1/leases",
            command("lease grant 1h", keep={"lease": "body"}),
            command("lease keep-alive <lease> --once"),
            *[command("lease revoke <lease>")] * 2,
        ),
    )
    yield (
        "raftctl lock",
        [
            LOCK,
            *watched(
                "/v1/locks",
                command("lock status a/job --json"),
                command("lock a/job --wait 0s -- true"),
                command("lock free --ttl 1h -- sh -c 'exit 42'"),
                command("lock release a/job --force"),
            ),
        ],
    )
    yield (
        "raftctl token",
        [
            token("reader", "read"),
            command("put a 1", token="reader"),
            *watched(
                "/v1/tokens",
                command("token create web --role write --on kv/a/ --json"),
                command("token set web --without leases"),
                command("token create web --role read"),
                command("token revoke web"),
            ),
        ],
    )
    yield (
        "raftctl issuer",
        watched("/v1/issuers", command("issuer create shop --file shop.json", files={"shop.json": json.dumps(ISSUER)})),
    )
    undo = "undo --table t --to-revision <revision> --until-revision <mistake>"
    yield (
        "raftctl undo of one mistake",
        [
            *PEOPLE,
            request(f"PATCH {ROWS}/a/1", {"n": 0}, keep={"mistake": "body.revision"}),
            request(f"PATCH {ROWS}/a/1", {"name": "Eve"}),
            *watched(ROWS, command(undo), command(f"{undo} --yes")),
        ],
    )
    yield "raftctl watch", [KEYS, command("watch --from <revision> --table kv --limit 1 --json")]
