#!/usr/bin/env -S python3 -B
"""Records a release's conversation, or shows that the checks find the known breaks of a release.

Exit code: 0 done, 1 the release responds differently in a second run, or a break was not found.
"""

import argparse
import signal
import sys
import tempfile
from pathlib import Path

from cluster import RELEASES, Programs, claim_ports
from conversation import recording
from history import failures
from libraries import typescript

RAFTCTL = "src/Cli/bin/Release/net11.0"
# For each release, the scene or client test that shows each break, and the end of its difference.
BREAKS = {
    "0.5.0": {
        "an older definition after a nullable and a new column": "status is 200 instead of 409",
        "dashboard uses a queue of billing": "status is 200 instead of 403",
        "a feed with format=debezium": r'\"key\": \"a/1\", \"n\": 2, \"name\": \"Ada\", \"note\": null}"',
        "raftctl subscription create after an operator's change": "exit is 0 instead of 3",
        'a lock\'s renewal with "<grant>"': "status is 400 instead of 200",
        'a lease\'s renewal with {"ttl": 3600}': "status is 400 instead of 200",
        "defaults in a body": "status is 400 instead of 200",
        "the filter a.b:eq:null": "body.items has 1 items instead of 3",
    },
    "0.6.0": {
        "users.test.js: currentToken runs once at a time, and a call never takes an answer from before it began": "",
        "a stated promotion and a node with another": 'n2.role is "learner" instead of "voter"',
        "a voter is replaced": 'n3.role is "learner" instead of "voter"',
        "a column is omitted with If-Match and added again": r'of "{\"n\": 0, \"name\": \"Ada\", \"note\": null}"',
        "a CSV file with article numbers": 'type is "number" instead of "string"',
        "a CSV file with lists of numbers": 'type is "number" instead of "string"',
        "a CSV file with quoted amounts": 'type is "string" instead of "number"',
        "a CSV file with a row like the header": "exit is 2 instead of 0",
        "a CSV file with a header inside a cell": "exit is 2 instead of 0",
    },
}


def record(programs: Programs, release: Path, folder: Path) -> bool:
    recorded = recording.record(programs, folder / "first")
    if unstable := list(recording.replay(recorded, programs, folder / "second")):
        print("Nothing was saved, because a second run differs:", *unstable, sep="\n  ")
        return False
    recording.save(recorded, release)
    print(f"{len(recorded)} scenes with {sum(len(scene['steps']) for scene in recorded)} steps")
    return True


def client_failures(release: str, checkout: Path, tree: Path) -> dict[str, str]:
    typescript.build(release, checkout, tree)
    return failures(typescript.run_scripted(tree))


def prove(release: str, older: Path, newer: Path, folder: Path) -> bool:
    breaks = BREAKS[release]
    recorded = recording.record(Programs(older / RAFTCTL), folder / "older", breaks)
    found = list(recording.replay(recorded, Programs(newer / RAFTCTL), folder / "newer"))
    if any(".test.js: " in name for name in breaks):
        previous = list(RELEASES)[list(RELEASES).index(release) - 1]
        before = client_failures(previous, older, folder / "older-client")
        after = client_failures(previous, newer, folder / "newer-client")
        found += [f"{name} | {message}" for name, message in after.items() if name not in before]
    missed = [
        scene
        for scene, end in breaks.items()
        if not any(line.startswith(f"{scene} | ") and line.endswith(end) for line in found)
    ]
    print(*found, *(f"{'NOT FOUND' if scene in missed else 'found'}: {scene}" for scene in breaks), sep="\n")
    return not missed


def built(directory: str) -> Path:
    checkout = Path(directory).resolve()
    if not (raftctl := checkout / RAFTCTL / "raftctl").exists():
        raise argparse.ArgumentTypeError(f"{raftctl} is missing")
    return checkout


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    actions = parser.add_subparsers(dest="action", required=True)
    recorder, prover = actions.add_parser("record"), actions.add_parser("prove")
    recorder.add_argument("release", choices=RELEASES)
    recorder.add_argument("checkout", type=built, help="a built checkout of that release")
    prover.add_argument("release", choices=BREAKS)
    prover.add_argument("older", type=built, help="a built checkout of the release before it")
    prover.add_argument("newer", type=built, help="a built checkout of that release")
    options = parser.parse_args()
    claim_ports()
    # An exit unwinds, and so ends the node.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="raftcluster-conversation-") as folder:
        if options.action == "record":
            return record(Programs(options.checkout / RAFTCTL), RELEASES[options.release], Path(folder))
        return prove(options.release, options.older, options.newer, Path(folder))


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
