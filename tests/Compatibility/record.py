"""Asks the questions that a release has recorded together with its answers."""
import base64
import gzip
import json
import re
import time

from cluster import Failed, ask, wait
from stored import differences, without

# These members of an answer change by themselves.
CHANGING = {"header", "next", "detail", "title", "traceId", "leader", "instance"}
# These kinds of questions request pages between sites in formats that no supported site reads.
OLD_PAGES = ("page", "deltas")
SITE_CHANGES = {"Accept": "application/vnd.raftcluster.site-changes; format=7"}


def write_site_tokens(folder, tokens):
    """Without their stored tokens the sites refuse each other, so each keeps its backlog."""
    for site, other in (("eu", "us"), ("us", "eu")):
        new = folder / "new-tokens"
        new.write_text(f"{other} {tokens.get(site, site + '.' + 'x' * 43)}\n")
        new.replace(folder / f"{site[0]}-tokens")


def restore_arguments(recorded):
    """Every restore keeps the history, for which a release needed an option."""
    return [word for word in recorded if word != "--keep-revision"]


def without_swept_tokens(expected, actual):
    """A leader removes a token a day after its end, in a sweep that may come before or after the question."""
    if expected.get("status") != 200 or actual.get("status") != 200 or "items" not in expected.get("body", {}):
        return expected
    day_ago = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(time.time() - 86400))
    listed = {token["name"] for token in actual["body"]["items"]}
    items = [token for token in expected["body"]["items"]
             if token["name"] in listed or token.get("expires", day_ago) >= day_ago]
    return {**expected, "body": {**expected["body"], "items": items}}


def as_asked_today(question):
    """The stored state version has risen to the floor, which Cluster.compare_state_versions checks."""
    answer = without(question.get("answer", question.get("must", {})), "stateVersion")
    if question["path"] == "/v1/tables/notes/ensure":
        # Ensure no longer undoes a drop. A whole definition must still show the values.
        columns = [{"name": name, "type": "string", "nullable": True} for name in ("kept", "omitted", "dropped", "undone")]
        question = question | {"method": "PUT", "path": "/v1/tables/notes", "body": {"columns": columns}}
    if question["path"] == "/v1/members" and "body" in answer:
        answer["body"] = without(answer["body"], "stateVersion")
    is_of_a_site = re.match(r"/v1/sites/\w+/changes", question["path"])
    return question | {"answer": answer} | ({"headers": question.get("headers", {}) | SITE_CHANGES} if is_of_a_site else {})


class Record:
    """The questions of one release, in stages."""

    def __init__(self, release, ports):
        self.sample = json.loads(gzip.decompress((release / "answers.json.gz").read_bytes()))
        self.ports = ports

    def compare(self, stage):
        """Yields the differences of a stage's answers."""
        age = time.time() - self.sample["time"]
        for question in map(as_asked_today, self.sample["stages"][stage]):
            if question.get("kind") in OLD_PAGES:
                continue
            # Lost versions, rows with a ttl and former secrets are meant to go.
            if not question.get("after", age) <= age <= question.get("lasts", age):
                continue
            place = f"{stage}: {question['node']} {question['path'][:90]}"
            expected = question["answer"]
            found, status = [], [None]

            def is_equal():
                actual = self.answer(question)
                wanted = without_swept_tokens(expected, actual) if question["path"] == "/v1/tokens" else expected
                found[:], status[0] = differences(place, wanted, actual), actual.get("status")
                return not found

            if not is_equal() and (question.get("soon") or status[0] == 503):
                try:
                    wait("an answer that takes time", is_equal)
                except Failed:
                    # Each of the other questions would wait as long.
                    yield from found
                    return
            yield from found

    def changing(self, status):
        """The members that are left out of an answer with this status."""
        return CHANGING | ({"revision"} if status >= 400 else set())

    def read(self, question, content, status=200, more=()):
        dropped = self.changing(status) | {*question.get("drop", []), *more}
        try:
            return json.loads(content, parse_float=str, object_hook=lambda members: {
                name: value for name, value in members.items() if name not in dropped})
        except ValueError:
            return base64.b64encode(content).decode()

    def answer(self, question):
        body = question.get("body")
        status, headers, content = ask(
            self.ports[question["node"]][0], question.get("method", "GET"), question["path"],
            None if body is None else json.dumps(body).encode(),
            {"Accept": "application/json"} | question.get("headers", {}))
        if question.get("brief") and status < 300:
            return {"done": True}
        content = self.read(question, content, status)
        if "last" in question and status == 200:
            events = content["events"] = [one for one in content["events"] if one["revision"] <= question["last"]]
            if events[-1]["revision"] < question["last"]:
                rest = re.sub(r"from=\d+", f"from={events[-1]['revision'] + 1}", question["path"])
                events += self.answer(question | {"path": rest})["body"]["events"]
        answer = {"status": status, "body": content} | {name: headers[name] for name in question.get("show", [])}
        if "ends" in question:
            answer["endsOnTime"] = abs(time.time() + int(headers["Raft-Ttl"] or 0) / 1000 - question["ends"]) < 30
        return answer
