"""Shows that the file of permitted differences can't hide a break."""

import unittest

from cluster import NEWEST
from permitted import judge, unexplained

FOUND = "a queue | 6. POST /take?w=[1] | status is 403 instead of 200"
REPORTED = f"conversation | {FOUND}"
STEP, LINE = "step: Give each reader a queue", "  conversation | a queue | 6. … | status is 403 instead of 200"
CHANGELOG = f"""# Changelog

## 99.0.0 (unreleased)

### Upgrade steps

- Give each reader
  a queue of its own.

### New

- Queues have an owner.

## {NEWEST}

### Upgrade steps

- Install the new runtime.
"""


def judged(permitted: str, *found: str, check: str = "conversation") -> list[str]:
    return list(judge(check, found, permitted, CHANGELOG))


class PermittedTests(unittest.TestCase):
    def test_line_permits_only_its_own_difference(self) -> None:
        other = FOUND.replace("403", "500")
        self.assertEqual([f"conversation | {other}"], judged(f"{STEP}\r\n{LINE}\r\n", FOUND, other))

    def test_line_of_another_check_neither_permits_nor_is_reported(self) -> None:
        self.assertEqual([f"api | {FOUND}"], judged(f"{STEP}\n{LINE}", FOUND, check="api"))

    def test_line_without_a_step_permits_nothing(self) -> None:
        for above in ("", "step: ", "step: queue", "wrong result: Give each reader a queue", f"{STEP}\n"):
            self.assertIn(REPORTED, judged(f"{above}\n{LINE}", FOUND))

    def test_step_must_be_an_upgrade_step_of_the_coming_release(self) -> None:
        for quoted in ("Give each writer a queue", "Queues have an owner", "Install the new runtime"):
            self.assertIn(REPORTED, judged(f"step: {quoted}\n{LINE}", FOUND))

    def test_line_that_permits_nothing_is_reported(self) -> None:
        [report] = judged(f"{STEP}\n{LINE}")
        self.assertIn("is gone", report)

    def test_line_that_no_check_would_read_is_reported(self) -> None:
        [report] = judged(f"{STEP}\n  converse | …")
        self.assertIn("names no check", report)

    def test_changelog_has_every_step_that_the_file_quotes(self) -> None:
        self.assertEqual([], list(unexplained("", [])))
