"""Runs the last release's tests of the TypeScript package against the package of another checkout."""

import shutil
import subprocess
from pathlib import Path
from xml.etree import ElementTree

from cluster import ENVIRONMENT, ROOT, Failed, run
from history import PASS, SKIP, Results, extract, unavailable

PACKAGE = "clients/typescript"
# A test that times out may leave timers behind. Without isolation, a file that is killed leaves no process.
LIMITS = ["--test-timeout=20000", "--test-force-exit", "--test-isolation=none"]


def build(checkout: Path, tree: Path) -> None:
    """Fills `tree` with the release's tests and manual, and with the checkout's package, nodes and samples."""
    modules, package = ROOT / PACKAGE / "node_modules", tree / PACKAGE
    if not shutil.which("npm") or not (modules / "typescript").exists():
        unavailable(f"The tests need Node.js and their packages: run 'npm ci' in {PACKAGE}.")
    shutil.copytree(checkout / PACKAGE, package, ignore=shutil.ignore_patterns("node_modules", "dist", "test"))
    extract(tree, f"{PACKAGE}/test", "docs")
    (package / "node_modules").symlink_to(modules)
    for name in ("src", "samples"):
        (tree / name).symlink_to(checkout / name)
    # run.js would stop at the first of these files that fails, even for a permitted difference. So they run apart.
    shutil.copytree(package / "test/app", package / "test/scripted")
    for file in package.glob("test/app/*.test.js"):
        file.write_text("")
    for arguments in (["generate.js"], ["node_modules/typescript/bin/tsc", "--noCheck"]):
        if (done := run("node", *arguments, folder=package)).returncode:
            raise Failed(f"{arguments[0]} exited with {done.returncode}: {(done.stdout + done.stderr)[-1500:]}")


def run_scripted(tree: Path) -> Results:
    """Runs the tests that use scripted responses instead of nodes."""
    results: Results = {}
    for file in sorted((tree / PACKAGE).glob("test/scripted/*.test.js")):
        try:
            report = run("node", "--test", *LIMITS, "--test-reporter", "junit", file).stdout
        except subprocess.TimeoutExpired as expired:
            results[file.name] = [f"the file did not end within {expired.timeout} seconds"]
            continue
        for test in ElementTree.fromstring(report).iter("testcase"):
            outcome = PASS if test.find("skipped") is None else SKIP
            if (failure := test.find("failure")) is not None:
                outcome = failure.get("message", "failed")
            results.setdefault(f"{file.name}: {test.get('name')}", []).append(outcome)
    return results


def run_installed(tree: Path) -> Results:
    """Installs the package, compiles a program against its types, and runs the manual and scenarios on three nodes."""
    print("left out: the second run of the TypeScript scenarios, in Chromium")
    settings = ENVIRONMENT | {"CHROMIUM": "", "npm_config_ignore_scripts": "true"}
    done = subprocess.run(["node", "test/run.js"], cwd=tree / PACKAGE, env=settings, capture_output=True, text=True)
    passed = {f"run.js: {line[4:]}": [PASS] for line in done.stdout.splitlines() if line.startswith("ok: ")}
    return passed | {"run.js": [done.stdout[-500:] + done.stderr if done.returncode else PASS]}
