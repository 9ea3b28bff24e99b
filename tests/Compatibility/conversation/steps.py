"""The steps of a conversation, as a recording stores them.

A scene is a list of steps that begins on an empty node. `<name>` in a step stands for a value that an earlier step of
the scene has kept, and `<scene>` for a word that no other scene has.
"""

import json
import shlex
from typing import Any

from cluster import PORTS_OF_SITES

Step = dict[str, Any]
Scene = tuple[str, list[Step]]

# The ports of the nodes that a scene can start. Its requests go to n1.
NODES = {f"n{number}": ports for number, ports in enumerate(PORTS_OF_SITES.values(), 1)}
# Lists the members of such a scene, once no promotion is pending.
MEMBERS: Step = {"members": True, "label": "the members"}


def request(line: str, body: Any = None, headers: Any = None, **options: Any) -> Step:
    """Describes an HTTP request. A body that is no text is sent as JSON.

    Options:
        keep: names for parts of the response, such as {"lease": "body.id"}
        token: the name of a kept token, which replaces the administrator's
        only: the members of the body that count, for a report of measurements
        until: members that the body must reach; the player repeats the request until then
        encoding: that of the body, if not UTF-8
    """
    method, path = line.split(" ", 1)
    text = body if body is None or isinstance(body, str) else json.dumps(body, ensure_ascii=False)
    return {"method": method, "path": path, "body": text, "headers": headers or {}} | options


def command(line: str, **options: Any) -> Step:
    """Describes a call of raftctl.

    Options:
        prints: its output counts, as it does with --json
        files: the names and texts of the files that it reads
        retries: an exit code that means "not yet"; the player repeats the call until it gets another
    """
    return {"command": shlex.split(line)} | options


def start(node: str, options: str = "") -> Step:
    """Starts a node, and waits until it is ready. A scene that begins with this has a new cluster of its own."""
    return {"start": node, "options": options.split(), "label": f"start {node}"}


def stop(node: str) -> Step:
    return {"stop": node, "label": f"stop {node}"}


def drain(subscription: str) -> Step:
    """Takes and settles events, up to that of the key `end`. The subscription needs the order `total`."""
    return {"drain": f"/v1/subscriptions/{subscription}"}


def token(name: str, role: str, **members: Any) -> Step:
    return request(f"PUT /v1/tokens/{name}", {"role": role} | members, keep={name: "body.token"})


def put_rows(table: str, rows: dict[str, Any]) -> Step:
    puts = [{"op": "put", "table": table, "key": key, "value": value} for key, value in rows.items()]
    return request(
        "POST /v1/txn", {"then": puts}, keep={"revision": "body.revision", "session": "headers.Raft-Session"}
    )


def column(name: str, kind: str, **members: Any) -> dict[str, Any]:
    return {"name": name, "type": kind} | members


def title(step: Step) -> str:
    if "command" in step:
        return shlex.join(["raftctl", *step["command"]])
    return f"drain {step['drain']}" if "drain" in step else f"{step['method']} {step['path']}"
