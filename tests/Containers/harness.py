"""A shell that runs the commands of pages, and a client that records which writes were acknowledged."""
import contextlib
import http.client
import itertools
import json
import os
import re
import ssl
import subprocess
import tempfile
import threading
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# Only a test that fails waits this long.
TIMEOUT = 180


def wait_until(what, condition):
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out: {what}"
        time.sleep(0.2)
    return result


def read_commands(page):
    """Returns the commands that a page leaves to these tests, by the heading above them."""
    sections = (section.split("\n", 1) for section in re.split(r"^##+ ", (ROOT / page).read_text(), flags=re.M))
    blocks = {heading: re.findall(r"^```sh run by: \.ci/containers\n(.*?)^```", text, re.S | re.M)
              for heading, text in sections}
    return {(page, heading): "".join(found) for heading, found in blocks.items() if found}


class Shell:
    """Keeps its folder and variables from one script to the next, as a user's terminal does."""

    def __init__(self, folder, variables):
        inherited = {name: value for name, value in os.environ.items() if not name.startswith("RAFT_")}
        self.variables = inherited | variables | {"PWD": str(folder), "PATH": f"{HERE}:{os.environ['PATH']}"}

    def attempt(self, script):
        """Returns the exit code, and both outputs as one."""
        with tempfile.NamedTemporaryFile("r") as saved:
            # 'set -e' overlooks a failure before '&&'.
            lines = script.replace("\\\n", "").strip().splitlines()
            checked = "".join(f"{{ {line}\n}} || exit\n" for line in lines)
            result = subprocess.run(["bash", "-o", "pipefail", "-c", f"{checked}env -0 >{saved.name}"],
                                    cwd=self.variables["PWD"], env=self.variables, text=True, timeout=3 * TIMEOUT,
                                    stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            if result.returncode == 0:
                self.variables = dict(entry.split("=", 1) for entry in saved.read().split("\0") if entry)
        return result.returncode, result.stdout.strip()

    def run(self, script):
        code, output = self.attempt(script)
        assert code == 0, f"exit code {code} of\n{script}\n{output}"
        return output


class Client:
    """Talks to the cluster that the shell's variables name, as raftctl would."""

    def __init__(self, shell):
        self.shell = shell
        self.acknowledged = []
        self.revision = 0
        self.read_settings()

    def read_settings(self):
        variables = self.shell.variables
        self.hosts = [url.removeprefix("https://") for url in variables["RAFT_ENDPOINTS"].split(",")]
        self.tls = ssl.create_default_context(cafile=variables["RAFT_CA"])
        self.token = Path(variables["RAFT_TOKEN_FILE"]).read_text().strip()

    def send(self, host, method, path, body=None, anonymous=False):
        """Returns the status and the body. The status is 0 if no response came."""
        with contextlib.closing(http.client.HTTPSConnection(host, context=self.tls, timeout=30)) as connection:
            try:
                connection.request(method, path, body, {} if anonymous else {"Authorization": f"Bearer {self.token}"})
                response = connection.getresponse()
                return response.status, response.read().decode()
            except (OSError, http.client.HTTPException) as failure:
                return 0, str(failure)

    def get(self, host, path):
        """Returns an empty object while the node can't respond."""
        status, body = self.send(host, "GET", path)
        return json.loads(body) if status == 200 else {}

    @contextlib.contextmanager
    def load(self):
        """Writes new keys to all nodes in turn. Writes must succeed before and after the block."""
        stop = threading.Event()

        def write():
            for host in itertools.cycle(self.hosts):
                key = f"load/{time.time_ns()}"
                status, body = self.send(host, "PUT", f"/v1/kv/{key}", key)
                if status in (200, 201):
                    self.revision = json.loads(body)["revision"]
                    self.acknowledged.append(key)
                if stop.wait(0.05):
                    return

        writer = threading.Thread(target=write)
        writer.start()
        try:
            self.wait_for_writes()
            yield
            self.wait_for_writes()
        finally:
            stop.set()
            writer.join()

    def wait_for_writes(self):
        target = len(self.acknowledged) + 30
        wait_until("writes are acknowledged", lambda: len(self.acknowledged) >= target)

    def assert_nothing_lost(self):
        for host in self.hosts:
            wait_until(f"{host} is ready", lambda: self.send(host, "GET", "/readyz")[0] == 200)
            rows = wait_until(f"{host} lists the rows", lambda: self.get(host, "/v1/kv?prefix=load/&keys=true"))
            lost = set(self.acknowledged) - {row["key"] for row in rows["items"]}
            assert not lost, f"{host} has lost {sorted(lost)}"
