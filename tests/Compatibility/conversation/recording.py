"""Makes and stores a recording, and compares a build's answers with it."""

import json
import lzma
import re
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path
from typing import Any

from cluster import Programs
from stored import differences

from . import columns, commands, imports, members, patches, protections, stories, variations, walks
from .player import playing
from .steps import title

SEED = 1
RECORDING, PERMITTED = "conversation.jsonl.xz", "conversation-differences.txt"
REASONS = ("wrong result: ", "security hole: ")
# Each item has a scene's name, steps and answers.
Recording = list[dict[str, Any]]


def record(programs: Programs, folder: Path, only: Collection[str] = ()) -> Recording:
    with playing(programs, folder) as player:
        document = player.read("GET /openapi.json")
        scenes = [*variations.scenes(document, SEED), *walks.scenes(SEED)]
        parts = (commands, imports, columns, members, patches, protections, stories)
        scenes += [scene for part in parts for scene in part.scenes()]
        chosen = [(name, steps) for name, steps in scenes if not only or name in only]
        return [
            {"name": name, "steps": steps, "answers": answers}
            for (name, steps), answers in zip(chosen, player.play_all(chosen))
        ]


def save(recording: Recording, release: Path) -> None:
    (release / RECORDING).write_bytes(lzma.compress("".join(json.dumps(scene) + "\n" for scene in recording).encode()))


def load(release: Path) -> Recording:
    return [json.loads(line) for line in lzma.decompress((release / RECORDING).read_bytes()).splitlines()]


def replay(recording: Recording, programs: Programs, folder: Path) -> Iterator[str]:
    """Yields each difference, as SCENE | STEP | DIFFERENCE."""
    with playing(programs, folder) as player:
        scenes = [(scene["name"], scene["steps"]) for scene in recording]
        for scene, answers in zip(recording, player.play_all(scenes)):
            played = zip(scene["steps"], scene["answers"], answers)
            for number, (step, expected, actual) in enumerate(played, 1):
                place = f"{scene['name']} | {number}. {step.get('label') or title(step)[:60]}"
                # Another status brings another body, whose differences would say nothing more.
                outcome = [part for part in ("status", "exit") if expected.get(part) != actual.get(part)]
                for part in outcome or expected:
                    yield from differences(f"{place} | {part}", expected[part], actual[part])


def unexplained(found: Iterable[str], permitted: str, file: str = PERMITTED) -> Iterator[str]:
    """Yields the differences that no line permits, and the lines that lack a reason or permit nothing."""
    patterns, has_reason = {}, False
    for line in map(str.rstrip, permitted.splitlines()):
        if has_reason and line[:1].isspace():
            patterns[line.strip()] = re.compile(".*".join(map(re.escape, line.strip().split("…"))))
            continue
        has_reason = line.startswith(REASONS)
        if line and not has_reason and not line.startswith("#"):
            yield f"{file} names neither a wrong result nor a security hole for: {line.strip()}"
    used = set()
    for difference in found:
        matches = {line for line, pattern in patterns.items() if pattern.fullmatch(difference)}
        used |= matches
        if not matches:
            yield difference
    yield from (f"{file} permits a difference that is gone: {line}" for line in patterns if line not in used)


def check(release: Path, programs: Programs, folder: Path) -> Iterator[str]:
    return unexplained(replay(load(release), programs, folder), (release / PERMITTED).read_text(encoding="utf-8-sig"))
