"""Compares a build's interfaces with the lists of the last release. More of each is fine."""

from collections.abc import Callable, Collection, Iterator
from pathlib import Path

import declarations
import surface
from cluster import Programs
from permitted import unexplained

# Each function returns the lines that a build has, by the name of the release's list.
LISTS: dict[str, Callable[[Programs, Path], dict[str, Collection[str]]]] = {
    "commands": surface.list_commands,
    "api": surface.list_api,
    "settings": surface.list_settings,
    "packages": declarations.list_packages,
    "typescript": declarations.list_typescript,
    "chart": declarations.list_chart,
    "image": declarations.list_image,
}


def check(name: str, programs: Programs, folder: Path) -> Iterator[str]:
    # A check that this machine can't run has no lists, and must not report its permitted differences as gone.
    if lists := LISTS[name](programs, folder):
        yield from unexplained(name, (line for kind, found in lists.items() for line in surface.missing(kind, found)))
