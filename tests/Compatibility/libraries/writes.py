"""Runs the typed writes of writes.cs.txt with a checkout's .NET client, and compares two such runs."""

import json
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import packages
from cluster import ADMIN_TOKEN, ENVIRONMENT, Cluster, Failed, Programs, Transport, ask, wait

# For each case: what the call returned or threw, the stored JSON, and how the type reads it.
Cases = dict[str, dict[str, Any]]
RANDOM_ID = re.compile(r"(?!0{8}-)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
ABSENT = object()


class Number(str):
    """A JSON number with its digits, so that 2.0 differs from 2."""


def run(checkout: Path, programs: Programs, folder: Path) -> Cases:
    with Cluster(programs, folder) as cluster:
        source = Path(__file__).with_name("writes.cs.txt")
        program = packages.build(source, folder / "program", checkout, ["RaftCluster.Client"])
        port = cluster.start("n1")
        wait("a ready node", lambda: ask(port, "GET", "/readyz")[0] == 200)
        command = [*program, Transport.url(port), ADMIN_TOKEN]
        done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, encoding="utf-8")
    if done.returncode or not done.stdout:
        raise Failed(f"the writes with {checkout} ended with {done.returncode}: {done.stderr[-1500:]}")
    return {case.pop("name"): case for case in map(parse, done.stdout.splitlines())}


def parse(line: str) -> Any:
    """Numbers the random ids of a case, which shows whether the caller got the id that was stored."""
    ids: dict[str, int] = {}
    line = RANDOM_ID.sub(lambda found: f"<id {ids.setdefault(found[0], len(ids) + 1)}>", line)
    return json.loads(line, parse_int=Number, parse_float=Number)


def differences(before: Cases, now: Cases) -> Iterator[str]:
    """Yields each difference, as CASE | DIFFERENCE. Unlike in a response, a new field is one too."""
    for name in sorted(before):
        for part, expected in before[name].items():
            yield from compare(f"{name} | {part}", expected, now[name][part])


def compare(path: str, expected: Any, actual: Any) -> Iterator[str]:
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name in expected | actual:
            yield from compare(f"{path}.{name}", expected.get(name, ABSENT), actual.get(name, ABSENT))
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for index, (one, other) in enumerate(zip(expected, actual)):
            yield from compare(f"{path}[{index}]", one, other)
    elif expected != actual or type(expected) is not type(actual):
        yield f"{path} is {show(actual)} instead of {show(expected)}"


def show(value: Any) -> str:
    if isinstance(value, dict):
        return "{" + ",".join(f'"{name}":{show(member)}' for name, member in value.items()) + "}"
    if isinstance(value, list):
        return f"[{','.join(map(show, value))}]"
    return "absent" if value is ABSENT else value if isinstance(value, Number) else json.dumps(value)
