"""Lets a difference from the last release pass if it quotes its upgrade step in the changelog."""

import re
from collections.abc import Iterable, Iterator

from cluster import NEWEST, RELEASES, ROOT

FILE, CHANGELOG = RELEASES[NEWEST] / "differences.txt", ROOT / "CHANGELOG.md"
CHECKS = [
    "conversation",
    "commands",
    "api",
    "settings",
    "packages",
    "typescript",
    "chart",
    "image",
    "clients",
    "writes",
]
STEP = "step: "
# A shorter quotation would be found in steps that it does not mean.
FEWEST_WORDS = 3


def upgrade_steps(changelog: str) -> str:
    """Returns the upgrade steps of the coming release in one line, or nothing if the changelog has no such release."""
    above = re.split(rf"^## {re.escape(NEWEST)}\s*$", changelog, flags=re.M)[0]
    return " ".join(" ".join(re.findall(r"^### Upgrade steps\s*$(.*?)(?=^##|\Z)", above, re.M | re.S)).split())


def judge(check: str, found: Iterable[str], permitted: str, changelog: str) -> Iterator[str]:
    """Yields the differences that no line permits, and the lines that have no upgrade step or permit nothing."""
    steps, patterns, has_step = upgrade_steps(changelog), {}, False
    for line in map(str.rstrip, permitted.splitlines()):
        if line.startswith(STEP):
            words = line.removeprefix(STEP).split()
            if not (has_step := len(words) >= FEWEST_WORDS and " ".join(words) in steps):
                yield f"{FILE.name} does not quote an upgrade step of the coming release in {CHANGELOG.name}: {line}"
        elif not line or line.startswith("#"):
            has_step = False
        elif not has_step or not line[0].isspace():
            yield f"{FILE.name} has no upgrade step for: {line.strip()}"
        elif (owner := line.strip().partition(" | ")[0]) not in CHECKS:
            yield f"{FILE.name} names no check in: {line.strip()}"
        elif owner == check:
            patterns[line.strip()] = re.compile(".*".join(map(re.escape, line.strip().split("…"))))
    used = set()
    for difference in (f"{check} | {one}" for one in found):
        matches = {line for line, pattern in patterns.items() if pattern.fullmatch(difference)}
        used |= matches
        if not matches:
            yield difference
    yield from (f"{FILE.name} permits a difference that is gone: {line}" for line in patterns if line not in used)


def unexplained(check: str, found: Iterable[str]) -> Iterator[str]:
    return judge(check, found, FILE.read_text(encoding="utf-8-sig"), CHANGELOG.read_text(encoding="utf-8-sig"))


def is_permitted(check: str, difference: str) -> bool:
    return f"{check} | {difference}" not in unexplained(check, [difference])
