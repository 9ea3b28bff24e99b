#!/usr/bin/env -S python3 -B
"""Records a release's conversation, or shows that a replay finds the breaks between 0.4.0 and 0.5.0.

Exit code: 0 done, 1 the release responds differently in a second run, or a break was not found.
"""

import argparse
import signal
import sys
import tempfile
from pathlib import Path

from cluster import RELEASES, Programs, claim_ports
from conversation import recording

# The scene that shows each break, and the end of its difference.
BREAKS = {
    "an older definition after a nullable and a new column": "status is 200 instead of 409",
    "dashboard uses a queue of billing": "status is 200 instead of 403",
    "a feed with format=debezium": r'\"key\": \"a/1\", \"n\": 2, \"name\": \"Ada\", \"note\": null}"',
    "raftctl subscription create after an operator's change": "exit is 0 instead of 3",
    'a lock\'s renewal with "<grant>"': "status is 400 instead of 200",
    'a lease\'s renewal with {"ttl": 3600}': "status is 400 instead of 200",
    "defaults in a body": "status is 400 instead of 200",
    "the filter a.b:eq:null": "body.items has 1 items instead of 3",
}


def record(programs: Programs, release: Path, folder: Path) -> bool:
    recorded = recording.record(programs, folder / "first")
    if unstable := list(recording.replay(recorded, programs, folder / "second")):
        print("Nothing was saved, because a second run differs:", *unstable, sep="\n  ")
        return False
    recording.save(recorded, release)
    print(f"{len(recorded)} scenes with {sum(len(scene['steps']) for scene in recorded)} steps")
    return True


def prove(older: Programs, newer: Programs, folder: Path) -> bool:
    found = list(recording.replay(recording.record(older, folder / "older"), newer, folder / "newer"))
    missed = [
        scene
        for scene, end in BREAKS.items()
        if not any(line.startswith(f"{scene} | ") and line.endswith(end) for line in found)
    ]
    print(*found, *(f"{'NOT FOUND' if scene in missed else 'found'}: {scene}" for scene in BREAKS), sep="\n")
    return not missed


def built(folder: str) -> Programs:
    programs = Programs(Path(folder).resolve())
    if not programs.raftctl.exists():
        raise argparse.ArgumentTypeError(f"{programs.raftctl} is missing")
    return programs


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    actions = parser.add_subparsers(dest="action", required=True)
    recorder, prover = actions.add_parser("record"), actions.add_parser("prove")
    recorder.add_argument("release", choices=RELEASES)
    recorder.add_argument("programs", type=built, help="the folder of that release's raftctl")
    prover.add_argument("older", type=built, help="the folder of raftctl 0.4.0")
    prover.add_argument("newer", type=built, help="the folder of raftctl 0.5.0")
    options = parser.parse_args()
    claim_ports()
    # An exit unwinds, and so ends the node.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="raftcluster-conversation-") as folder:
        if options.action == "record":
            return record(options.programs, RELEASES[options.release], Path(folder))
        return prove(options.older, options.newer, Path(folder))


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
