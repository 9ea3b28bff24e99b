"""Plays scenes a step at a time, at one shared node or at the nodes that a scene starts."""

import contextlib
import json
import re
import select
import zlib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from email.message import Message
from pathlib import Path
from typing import Any

from cluster import ADMIN_TOKEN, Cluster, Failed, Programs, Transport, ask, run, wait
from features import WEBHOOKS, receiving
from stored import quote

from . import answers, nodes
from .steps import NODES, Scene, Step, request

# The collections that the player empties after a scene that has one of the words, with the paths of their items.
COLLECTIONS = [
    ("subscription", "/v1/subscriptions", "{name}"),
    ("lock", "/v1/locks", "{name}?force=true&guard=drop"),
    ("table", "/v1/tables", "{name}"),
    ("lease|ttl", "/v1/leases", "{id}"),
    ("token", "/v1/tokens", "{name}"),
    ("issuer", "/v1/issuers", "{name}"),
]


class Player:
    def __init__(self, cluster: Cluster, port: int) -> None:
        self.cluster, self.programs, self.folder, self.port = cluster, cluster.programs, cluster.folder, port
        self.connection = Transport.connect(port)
        self.kept: dict[str, Any] = {}

    def play_all(self, scenes: list[Scene]) -> Iterator[list[dict[str, Any]]]:
        """Yields the answers of each scene. Those with their own clusters often wait, so they run beside the others."""
        pool = ThreadPoolExecutor(1)
        try:
            apart = {name: pool.submit(self.play_apart, name, steps) for name, steps in scenes if "start" in steps[0]}
            for name, steps in scenes:
                yield apart[name].result() if name in apart else self.play(name, steps)
        finally:
            pool.shutdown(cancel_futures=True)

    def play(self, name: str, steps: list[Step]) -> list[dict[str, Any]]:
        """Returns an answer for each step. The node is empty afterwards, so a difference stays within its scene."""
        self.kept = {"scene": f"{zlib.crc32(name.encode()):08x}", "admin": ADMIN_TOKEN}
        try:
            played = [self.answer(step) for step in steps]
            self.clear(json.dumps(steps))
        except (OSError, Failed) as failure:
            raise Failed(f"{name}: {failure}") from failure
        return played

    def play_apart(self, name: str, steps: list[Step]) -> list[dict[str, Any]]:
        with Cluster(self.programs, self.folder / name, []) as cluster:
            player = Player(cluster, NODES["n1"][0])
            with contextlib.closing(player.connection):
                return player.play(name, steps)

    def answer(self, step: Step) -> dict[str, Any]:
        if "start" in step:
            nodes.start(self.cluster, step["start"], step["options"])
            return {}
        if "stop" in step:
            return {"exit": self.cluster.stop(step["stop"])[step["stop"]]}
        if "members" in step:
            return {"body": nodes.settled_members(self.cluster)}
        if "retries" in step:
            return dict(wait(step["command"], lambda: (done := self.call(step))["exit"] != step["retries"] and done))
        if "command" in step:
            return self.call(step)
        if "drain" in step:
            return {"body": answers.stable(list(self.drain(step["drain"])))}
        if "until" in step:
            wait(step["until"], lambda: self.has_reached(step))
        status, headers, text = self.send(step)
        if step.get("narrows") and status == 409 and "would drop or narrow" in text:
            tag = self.send(request(f"GET {step['path'].partition('?')[0]}"))[1]["ETag"]
            status, headers, text = self.send(step | {"headers": step["headers"] | {"If-Match": tag}})
        return answers.of_response(step, status, headers, text)

    def has_reached(self, step: Step) -> bool:
        status, _, text = self.send(step)
        return status != 200 or step["until"].items() <= json.loads(text).items()

    def send(self, step: Step) -> tuple[int, Message, str]:
        headers = {"Authorization": f"Bearer <{step.get('token', 'admin')}>", "Accept": "application/json"}
        body = step["body"]
        if body is not None:
            headers["Content-Type"] = "application/json"
            body = re.sub(r'"<(\w+)>"', lambda found: json.dumps(self.kept.get(found[1])), body)
            body = body.encode(step.get("encoding", "utf-8"))
        # An idle connection is readable only when the node has closed it.
        if self.connection.sock and select.select([self.connection.sock], [], [], 0)[0]:
            self.connection.close()
        filled = {name: self.fill(value) for name, value in (headers | step["headers"]).items() if value is not None}
        self.connection.request(step["method"], self.fill(step["path"]), body, filled)
        response = self.connection.getresponse()
        text = response.read().decode(errors="backslashreplace")
        self.keep(step, text, dict(response.headers))
        return response.status, response.headers, text

    def call(self, step: Step) -> dict[str, Any]:
        for name, text in step.get("files", {}).items():
            (self.folder / name).write_bytes(text.encode(errors="surrogateescape"))
        settings = {
            "RAFT_TOKEN": self.fill(f"<{step.get('token', 'admin')}>"),
            "RAFT_ENDPOINTS": Transport.url(self.port),
        }
        done = run(
            self.programs.raftctl,
            "--timeout",
            "2m",
            *map(self.fill, step["command"]),
            environment=settings,
            folder=self.folder,
        )
        self.keep(step, done.stdout, {})
        return answers.of_command(step, done.returncode, done.stdout)

    def drain(self, path: str) -> Iterator[Any]:
        while events := (claim := self.read(f"POST {path}/take?worker=w&wait=1m")).get("events"):
            yield from events
            self.send(request(f"POST {path}/settle", {"claim": claim["claim"], "done": [one["id"] for one in events]}))
            if events[-1]["key"] == "end":
                return

    def read(self, line: str) -> Any:
        return json.loads(self.send(request(line))[2])

    def fill(self, text: str) -> str:
        return re.sub(r"<(\w+)>", lambda found: str(self.kept.get(found[1], "absent")), text)

    def keep(self, step: Step, text: str, headers: dict[str, str]) -> None:
        for name, path in step.get("keep", {}).items():
            value: Any = {"body": answers.parse(text), "headers": headers}
            # A response that lacks the part is reported as a difference.
            with contextlib.suppress(LookupError, TypeError):
                for part in path.split("."):
                    value = value[int(part) if part.isdigit() else part]
                self.kept[name] = value

    def clear(self, scene: str) -> None:
        for words, path, item_path in COLLECTIONS:
            for item in self.read(f"GET {path}")["items"] if re.search(words, scene) else []:
                if item.get("name") != "kv":
                    self.delete(f"{path}/{item_path.format(name=quote(item.get('name', '')), id=item.get('id'))}")
        self.delete("/v1/kv?all=true")

    def delete(self, path: str) -> None:
        status, _, text = self.send(request(f"DELETE {path}"))
        if status not in (200, 404):
            raise Failed(f"DELETE {path} was answered {status}: {text}")


@contextlib.contextmanager
def playing(programs: Programs, folder: Path) -> Iterator[Player]:
    with receiving(), Cluster(programs, folder) as cluster:
        port = cluster.start("n1", *WEBHOOKS)
        wait("a ready node", lambda: ask(port, "GET", "/readyz")[0] == 200)
        player = Player(cluster, port)
        with contextlib.closing(player.connection):
            yield player
