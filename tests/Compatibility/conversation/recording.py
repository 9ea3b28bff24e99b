"""Makes and stores a recording, and compares a build's answers with it."""

import json
import lzma
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from cluster import NEWEST, RELEASES, Programs
from permitted import unexplained
from stored import differences

from . import columns, commands, imports, members, patches, protections, stories, variations, walks
from .player import playing
from .steps import Step, title

SEED = 1
RECORDING = RELEASES[NEWEST] / "conversation.jsonl.xz"
# Each item has a scene's name, steps and answers.
Recording = list[dict[str, Any]]


def record(programs: Programs, folder: Path) -> Recording:
    with playing(programs, folder) as player:
        document = player.read("GET /openapi.json")
        scenes = [*variations.scenes(document, SEED), *walks.scenes(SEED)]
        parts = (commands, imports, columns, members, patches, protections, stories)
        scenes += [scene for part in parts for scene in part.scenes()]
        return [
            {"name": name, "steps": steps, "answers": answers}
            for (name, steps), answers in zip(scenes, player.play_all(scenes))
        ]


def save(recording: Recording) -> None:
    RECORDING.write_bytes(lzma.compress("".join(json.dumps(scene) + "\n" for scene in recording).encode()))


def load() -> Recording:
    return [json.loads(line) for line in lzma.decompress(RECORDING.read_bytes()).splitlines()]


def upgraded_import(words: list[str]) -> list[str]:
    # The parts of a combined key have always stayed columns.
    key = words[words.index("--key") + 1]
    added = [] if "," in key else ["--skip-column", key]
    added += [] if "--guard" in words else ["--guard", "formulas"]
    added += [] if "--unique-keys" in words else ["--last-wins"]
    return [word for word in words if word != "--unique-keys"] + added


def upgraded(step: Step, recorded: dict[str, Any]) -> Step:
    """Takes the upgrade steps for columns and imports, so that the later answers can be compared."""
    if {"import", "--create", "--key"} <= set(step.get("command", [])):
        return step | {"command": upgraded_import(step["command"])}
    if "--or-change" in step.get("command", []) and recorded.get("exit") == 0:
        return step | {"command": [*step["command"], "--yes"]}
    was_refused = recorded.get("status") == 409 and recorded["body"].get("field") == "columns"
    return step | {"narrows": not was_refused}


def replay(recording: Recording, programs: Programs, folder: Path) -> Iterator[str]:
    """Yields each difference, as SCENE | STEP | DIFFERENCE."""
    with playing(programs, folder) as player:
        scenes = [(scene["name"], list(map(upgraded, scene["steps"], scene["answers"]))) for scene in recording]
        for scene, answers in zip(recording, player.play_all(scenes)):
            played = zip(scene["steps"], scene["answers"], answers)
            for number, (step, expected, actual) in enumerate(played, 1):
                place = f"{scene['name']} | {number}. {step.get('label') or title(step)[:60]}"
                # Another status brings another body, whose differences would say nothing more.
                outcome = [part for part in ("status", "exit") if expected.get(part) != actual.get(part)]
                for part in outcome or expected:
                    yield from differences(f"{place} | {part}", expected[part], actual[part])


def check(programs: Programs, folder: Path) -> Iterator[str]:
    return unexplained("conversation", replay(load(), programs, folder))
