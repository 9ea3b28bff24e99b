"""Changes one thing at a time in each subject's requests, by what the release's openapi.json says of the operation."""

import json
import random
import re
from collections.abc import Iterator
from typing import Any

from .steps import Scene, Step, title, token
from .subjects import SUBJECTS

Variation = tuple[str, Step]

# A write needs a scene for each variation, so the seed draws at most this many of a kind. A read gets them all.
DRAWN = {"parameters": 8, "headers": 3, "members": 30, "bodies": 4, "callers": 3}
CALLERS = {
    "reader": token("reader", "read"),
    "writer": token("writer", "write"),
    "monitor": token("monitor", "monitor"),
    "insider": token("insider", "write", on=["kv/a/", "t/a/"]),
    "outsider": token("outsider", "write", on=["kv/z/"], without=["leases", "subscriptions", "monitor"]),
}
# No value may let the clock decide: times are long, and no write is acknowledged before it is applied.
VALUES: dict[str, list[Any]] = {
    **{name: ["2h", "never", "0s", "2H"] for name in ("ttl", "hold", "claimFor", "Raft-Max-Staleness")},
    **{name: ["a/", "a/2", ""] for name in ("prefix", "start", "end", "guard", "key")},
    **{name: ['"<revision>"', "<revision>", '"1"', "*"] for name in ("If-Match", "If-None-Match")},
    "wait": ["soon"],
    "Raft-Wait": ["soon"],
    "Accept": [],
    "Raft-Durability": ["quorum", "all", "ALL", "x"],
    "rev": ["<revision>", -1, "x"],
    "fence": ["<fence>", 1, "x"],
    "Raft-Fence": ["a/job;1", "x"],
    "Raft-Session": ["<session>", "x"],
    "Idempotency-Key": [""],
    "where": ["n:gt:0", "note:eq:null", "x:eq:1", "n"],
}
BY_TYPE: dict[str, list[Any]] = {
    "boolean": [True, False, "True", 1],
    "integer": [1, 0, -1, "1", 1.5],
    "number": [1.5, "1"],
    "string": ["x", "", 7],
    "array": [[], ["x"], "x"],
    "object": [{}, []],
}


def scenes(document: Any, seed: int) -> Iterator[Scene]:
    for subject in SUBJECTS:
        for example in subject.examples:
            if not (operation := operation_of(document, example)):
                continue
            name = f"{subject.name}, {title(example).split('?')[0]}"
            kinds = {
                "parameters": dict(parameters(example, operation)),
                "headers": dict(headers(example, operation)),
                "members": dict(members(example, operation)),
                "bodies": dict(bodies(example, operation)),
                "callers": {f"by {caller}": example | {"token": caller} for caller in [*CALLERS, "stranger"]},
            }
            if example["method"] in ("GET", "HEAD"):
                reads = [step | {"label": label} for kind in kinds.values() for label, step in kind.items()]
                yield name, [*subject.setup, *CALLERS.values(), example, *reads]
                continue
            for label, step in ("twice", example), ("twice under one key", with_header(example, "Idempotency-Key")):
                yield f"{name} {label}", [*subject.setup, *[step] * (1 if "once" in step else 2), *subject.effects]
            for kind, found in kinds.items():
                for label in random.Random(f"{seed} {name}").sample(list(found), min(len(found), DRAWN[kind])):
                    caller = [step for who, step in CALLERS.items() if who == found[label].get("token")]
                    yield f"{name} {label}", [*subject.setup, *caller, found[label], *subject.effects]


def operation_of(document: Any, example: Step) -> Any:
    """Returns the parameters and the body's schema without references; None if the release lacks the operation."""

    def resolved(node: Any) -> Any:
        if isinstance(node, list):
            return [resolved(item) for item in node]
        if isinstance(node, dict) and "$ref" in node:
            *_, section, name = node["$ref"].split("/")
            return resolved(document["components"][section][name])
        return {name: resolved(member) for name, member in node.items()} if isinstance(node, dict) else node

    for template, item in document["paths"].items():
        pattern = re.sub(r"{\w+}", "[^/]+", re.sub(r"{key}|(?<=locks/){name}", ".+", template))
        if re.fullmatch(pattern, example["path"].split("?")[0]) and (found := item.get(example["method"].lower())):
            declared = resolved(found.get("parameters", []))
            content = resolved(found.get("requestBody", {})).get("content", {})
            return {
                "parameters": [one for one in declared if one["name"] not in example.get("fixed", [])],
                "schema": content.get("application/json", {}).get("schema", {}),
            }
    return None


def values(name: str, schema: Any) -> list[Any]:
    if name in VALUES and not (name == "key" and "enum" in schema):
        return [[value] for value in VALUES[name]] if schema.get("type") == "array" else VALUES[name]
    if words := schema.get("enum"):
        return [*words, str(words[0]).upper(), "x"]
    if choices := schema.get("oneOf", schema.get("anyOf")):
        return [value for choice in choices for value in values(name, choice)]
    if "enum" in schema.get("items", {}):
        return [[], *([value] for value in values(name, schema["items"]))]
    kind = schema.get("type", "string")
    return BY_TYPE.get(kind[0] if isinstance(kind, list) else kind, [])


def settings(operation: Any, place: str) -> Iterator[tuple[str, str]]:
    for parameter in operation["parameters"]:
        if parameter["in"] == place:
            for value in values(parameter["name"], parameter["schema"].get("items", parameter["schema"])):
                yield parameter["name"], value if isinstance(value, str) else json.dumps(value)


def parameters(example: Step, operation: Any) -> Iterator[Variation]:
    path, _, query = example["path"].partition("?")
    for name, value in [*settings(operation, "query"), ("nonsense", "1")]:
        others = [pair for pair in query.split("&") if pair and not pair.startswith(f"{name}=")]
        yield f"with ?{name}={value}", example | {"path": f"{path}?{'&'.join([*others, f'{name}={value}'])}"}


def with_header(example: Step, name: str, value: Any = "<scene>") -> Step:
    return example | {"headers": example["headers"] | {name: value}}


def headers(example: Step, operation: Any) -> Iterator[Variation]:
    for name, value in [*settings(operation, "header"), ("Raft-Nonsense", "1")]:
        # The staleness of a paused node has no bound.
        if value != "bounded":
            yield f"with {name} {value}", with_header(example, name, value)


def members(example: Step, operation: Any) -> Iterator[Variation]:
    def changes(body: Any, schema: Any, path: str) -> Iterator[tuple[str, Any]]:
        if isinstance(body, list) and body:
            yield from ((label, [item, *body[1:]]) for label, item in changes(body[0], schema.get("items", {}), path))
        if not isinstance(body, dict):
            return
        yield f"with {path}nonsense", body | {"nonsense": 1}
        for name, inner in ({name: {} for name in body} | schema.get("properties", {})).items():
            if name in example.get("fixed", []):
                continue
            for value in [*values(name, inner), None]:
                yield f"with {path}{name}={json.dumps(value)}", body | {name: value}
            if name in body:
                yield f"without {path}{name}", {other: value for other, value in body.items() if other != name}
                if "properties" in inner or "items" in inner:
                    yield from (
                        (label, body | {name: new}) for label, new in changes(body[name], inner, f"{path}{name}.")
                    )

    if operation["schema"]:
        for label, body in changes(json.loads(example["body"] or "{}"), operation["schema"], ""):
            yield label, example | {"body": json.dumps(body)}


def bodies(example: Step, operation: Any) -> Iterator[Variation]:
    """Yields bodies as tools write them, and settings in the body of a request that reads none."""
    texts = ["{}", "null", "[]", "text"]
    if body := example["body"]:
        for encoding in ("utf-8-sig", "utf-16"):
            yield f"in {encoding}", example | {"encoding": encoding}
        for kind in ("application/x-www-form-urlencoded", "text/plain", None):
            yield f"as {kind}", with_header(example, "Content-Type", kind)
        for label, text in {
            "empty": "",
            "cut off": body[:-1],
            "ending in CRLF": body + "\r\n",
            "with a trailing comma": body[:-1] + ",}",
        }.items():
            yield label, example | {"body": text}
    else:
        first = dict(reversed(list(settings(operation, "query"))))
        texts += ['{"host": "web1"}', "ttl=2h", *(json.dumps({name: value}) for name, value in first.items())]
    yield from ((f"with the body {text}", example | {"body": text}) for text in texts)
