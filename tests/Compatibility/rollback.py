"""Checks that what today's node stores has the same effects after a rollback to an older release.

A site begins with the older node. Today's node, held at that state version, then stores each feature that it allows
there. Two rounds of requests follow. All this runs twice: once the older node serves the first round, and once
today's serves both. The effects must be equal, apart from new members. A second site always runs today's node.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import TIMEOUT, Cluster, Failed, Programs, get, wait
from features import WEBHOOKS, receiving
from record import write_site_tokens
from rollback_features import EU, FEATURES, US, Probe, TooNew, do

# These members differ between any two runs, or are texts for people.
CHANGING = {"revision", "created", "context", "detail", "title", "traceId", "ttlMs", "lease", "fence", "since"}


def check(programs: Programs, folder: Path, older: Path) -> Iterator[str]:
    expected = effects(programs, folder / "upgraded", older, first_round=programs.node)
    actual = effects(programs, folder / "rolled-back", older, first_round=older)
    print(f"rollback: {len(expected)} of {len(FEATURES)} features need no newer state version")
    for name, rounds in expected.items():
        for when, due, found in zip(("after the rollback", "after the second upgrade"), rounds, actual[name]):
            if not agrees(due, found):
                yield f"{name}, {when}: {json.dumps(found)}, and without a rollback {json.dumps(due)}"


def agrees(expected: Any, actual: Any) -> bool:
    if isinstance(expected, dict) and isinstance(actual, dict):
        # A response may gain members, but a row may not.
        return expected.get("value") == actual.get("value") and all(
            name in expected and agrees(expected[name], actual[name]) for name in actual.keys() - CHANGING
        )
    if isinstance(expected, list) and isinstance(actual, list):
        return len(expected) == len(actual) and all(map(agrees, expected, actual))
    return bool(expected == actual)


def effects(programs: Programs, folder: Path, older: Path, first_round: Path) -> dict[str, list[Any]]:
    """Returns the effects of both rounds, by feature."""
    with receiving(), Cluster(programs, folder) as cluster:

        def start(site: str, program: Path, *options: str) -> None:
            if process := cluster.processes.get(site):
                process.terminate()
                if process.wait(TIMEOUT) != 0:
                    raise Failed(f"{site} stopped with {process.returncode}")
            tokens = folder / f"{site[0]}-tokens"
            port = cluster.start(site, "--site", site, "--site-tokens", tokens, *WEBHOOKS, *options, program=program)
            wait("a leader", lambda: get(port, "/v1/kv?limit=1"))

        write_site_tokens(folder, {})
        start("eu", older)
        start("us", programs.node)
        write_site_tokens(
            folder,
            {
                site: do("PUT", f"tokens/{site}", {"role": "site"}, port)["token"]
                for site, port in (("eu", US), ("us", EU))
            },
        )
        version = get(EU, "/v1/cluster")["stateVersion"]
        start("eu", programs.node, "--state-version", str(version))
        wait(
            "linked sites",
            lambda: cluster.raftctl(
                "site",
                "add",
                "us",
                f"http://127.0.0.1:{US}",
                "--endpoints",
                f"http://127.0.0.1:{EU}",
                "--token-file",
                cluster.token_file,
                "--their-token-file",
                cluster.token_file,
            ),
        )
        probes = dict(store_features())

        found: dict[str, list[Any]] = {name: [] for name in probes}
        for key, program in (("first", first_round), ("second", programs.node)):
            start("eu", program)
            for name, probe in probes.items():
                found[name].append(probe(key))
        if get(EU, "/v1/cluster")["stateVersion"] != version:
            raise Failed(f"the state version rose from {version}")
        return found


def store_features() -> Iterator[tuple[str, Probe]]:
    for number, (name, feature) in enumerate(FEATURES.items()):
        try:
            yield name, feature(f"f{number}")
        except TooNew:
            continue
