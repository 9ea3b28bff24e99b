"""Reduces a response to the part that is promised, and equal in every run."""

import json
import re
from email.message import Message
from typing import Any

from .steps import Step

# Texts for people, and the progress of background work.
DROPPED = {"title", "detail", "warnings", "message", "error", "reason", "traceId", "lag", "stalenessMs"}
# Only the types of these count. Background work takes revisions too, so scenes check a revision by using it.
MASKED = {
    "revision",
    "created",
    "oldestRevision",
    "term",
    "index",
    "lease",
    "fence",
    "from",
    "next",
    "context",
    "session",
    "token",
    "secret",
    "sha256",
    "hash",
    "ttlMs",
    "remainingMs",
    "ts_ms",
    "bytes",
    "deadBytes",
    "cluster_id",
    "member_id",
    "raft_term",
    "create_revision",
    "mod_revision",
}
EXACT_HEADERS = ["Content-Type", "Raft-Version", "Raft-Replayed", "Raft-Copies", "Raft-Conflicts", "Raft-Covers"]
PRESENT_HEADERS = [
    "ETag",
    "Location",
    "Allow",
    "Retry-After",
    "WWW-Authenticate",
    "Raft-Revision",
    "Raft-Session",
    "Raft-Lease",
    "Raft-Ttl",
    "Raft-Next",
    "Raft-Scanned",
    "Raft-Table-Absent",
]
GENERATED = {
    # Scenes write only times of the year 2001, so any other comes from the node's clock.
    "<time>": re.compile(r"\b(?!2001)\d{4}-\d\d-\d\dT[\d:.]+(Z|\+00:00)"),
    "<uuid>": re.compile(r"\b[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b"),
    "<event>": re.compile(r"^\d+-\d+-[0-9a-f]+$"),
    "<version>": re.compile(r"^\d+\.\d+\.\d+([-+].*)?$"),
    "/leases/<id>": re.compile(r"/leases/\d+"),
}
ONE_ROW = re.compile(r"/v1/(kv|tables/[^/]+/rows)/(?!.*conflicts=[Tt]rue)")


def parse(text: str) -> Any:
    """Reads JSON or lines of it, and keeps the digits of decimals. Other text stays as it is."""
    decoder = json.JSONDecoder(parse_float=lambda digits: {"decimal": digits})
    try:
        return decoder.decode(text)
    except ValueError:
        try:
            return [decoder.decode(line) for line in text.splitlines()]
        except ValueError:
            return text


def stable(value: Any, name: str = "") -> Any:
    # A new member of a response is no difference, but a new column in a user's row is. So rows compare as text.
    if name == "value" or name in ("before", "after") and isinstance(value, dict) and "value" not in value:
        return stable(json.dumps(value, ensure_ascii=False, sort_keys=True))
    if isinstance(value, dict):
        return {key: stable(member, key) for key, member in value.items() if key not in DROPPED}
    if isinstance(value, list):
        return [stable(item, name) for item in value]
    if type(value) in (int, str) and (name in MASKED or name == "id" and isinstance(value, int)):
        return f"<{type(value).__name__}>"
    if isinstance(value, str):
        for placeholder, pattern in GENERATED.items():
            value = pattern.sub(placeholder, value)
    return value


def of_response(step: Step, status: int, headers: Message, text: str) -> dict[str, Any]:
    body = text if status == 200 and step["method"] == "GET" and ONE_ROW.match(step["path"]) else parse(text)
    if "only" in step and status < 300:
        body = {name: body[name] for name in step["only"] if isinstance(body, dict) and name in body}
    shown = {name: headers[name] for name in EXACT_HEADERS if name in headers}
    present = {name: True for name in PRESENT_HEADERS if name in headers}
    return {"status": status, "headers": shown | present, "body": stable(body)}


def of_command(step: Step, code: int, output: str) -> dict[str, Any]:
    if "--json" in step["command"]:
        return {"exit": code, "body": stable(parse(output))}
    return {"exit": code} | ({"body": stable(output)} if step.get("prints") else {})
