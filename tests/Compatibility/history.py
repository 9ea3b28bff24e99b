"""Takes the last release's files from the repository's history, builds them, and runs its xUnit tests.

As a program, it builds the node and raftctl of that release, and prints that checkout's directory.
"""

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NoReturn
from xml.etree import ElementTree

from cluster import NEWEST, NEWEST_COMMIT, ROOT

# The outcome of each case of each test: PASS, SKIP or the message of a failure.
Results = dict[str, list[str]]
PASS, SKIP = "Pass", "Skip"
FRAMEWORK = "net11.0"
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "raftcluster/releases" / FRAMEWORK


def unavailable(reason: str) -> NoReturn:
    """Exits with the code by which CI skips a step."""
    print(reason)
    sys.exit(3)


def extract(directory: Path, *paths: str) -> None:
    if subprocess.run(["git", "cat-file", "-e", NEWEST_COMMIT], cwd=ROOT, capture_output=True).returncode:
        unavailable(f"The history lacks {NEWEST_COMMIT}: run 'git fetch --unshallow'.")
    archive = subprocess.check_output(["git", "archive", NEWEST_COMMIT, *paths], cwd=ROOT)
    directory.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "-C", directory], input=archive, check=True)


def build_project(project: Path, directory: Path) -> None:
    off = [f"-p:{name}=false" for name in ("RunAnalyzers", "TreatWarningsAsErrors", "NuGetAudit", "CompileAhead")]
    command = ["dotnet", "build", str(project), "-c", "Release", "-v", "q", "-clp:ErrorsOnly", *off]
    subprocess.run(command, cwd=directory, check=True, stdout=sys.stderr)


def build(project: str) -> Path:
    """Returns a checkout of the release in which a project of src is built. That happens once, in the user's cache."""
    directory = CACHE / f"{NEWEST}-{project.lower()}"
    if not (directory / "built").exists():
        extract(directory)
        build_project(directory / "src" / project, directory)
        (directory / "built").touch()
    return directory


def build_node() -> Path:
    return build("Node") / f"src/Node/bin/Release/{FRAMEWORK}/raftcluster-node"


def each(option: str, values: Iterable[str]) -> list[str]:
    return [word for value in values for word in (option, value)]


def run_xunit(command: list[Any], directory: Path, environment: dict[str, str]) -> Results:
    with tempfile.TemporaryDirectory(prefix="raftcluster-xunit-") as scratch:
        report = Path(scratch) / "report.xml"
        done = subprocess.run(
            [*command, "-result-xml", report], env=os.environ | environment, cwd=directory, stdout=subprocess.PIPE
        )
        if not report.exists():
            sys.exit(f"{command[0]} exited without a report: {done.stdout[-2000:].decode(errors='replace')}")
        results: Results = {}
        for test in ElementTree.parse(report).iter("test"):
            outcome = test.findtext("failure/message") or test.attrib["result"]
            results.setdefault(f"{test.get('type')}.{test.get('method')}", []).append(outcome)
        # A fixture that fails during its cleanup, as after a node's internal error, belongs to no test.
        if done.returncode and not failures(results):
            sys.exit(f"{command[0]} failed outside its tests: {done.stdout[-2000:].decode(errors='replace')}")
        return results


def failures(results: Results) -> dict[str, str]:
    return {name: outcome for name, found in results.items() for outcome in found if outcome not in (PASS, SKIP)}


if __name__ == "__main__":
    print(build("Cli"))
