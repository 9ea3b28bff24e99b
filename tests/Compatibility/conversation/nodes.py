"""Starts and stops the nodes of a scene, and lists their cluster's members."""

from typing import Any, Optional

from cluster import NODE_OPTIONS, Cluster, ask, get, wait, without_removed

from .steps import NODES

# The other fields of a member are measurements.
SETTINGS = ["role", "promote", "replica", "url", "peer", "priority", "zone", "weight"]


def start(cluster: Cluster, name: str, options: list[str]) -> None:
    if name not in cluster.processes:
        cluster.all_ports.append(NODES[name])
    options = without_removed(options)
    settings = list(NODE_OPTIONS)
    for option in (word for word in options if word.startswith("--") and word in NODE_OPTIONS):
        del settings[settings.index(option) : settings.index(option) + 2]
    port = cluster.start(name, *options, settings=settings)
    wait(f"{name} to be ready", lambda: ask(port, "GET", "/readyz")[0] == 200)


def settled_members(cluster: Cluster) -> dict[str, Any]:
    """Waits until each running learner that is due a vote has it. Returns the members' names and settings."""

    def settled() -> Optional[dict[str, Any]]:
        found = {member["id"]: member for member in get(NODES["n1"][0], "/v1/members")["members"]}
        due = {name for name, one in found.items() if (one["role"], one.get("promote")) == ("learner", "auto")}
        return None if due & cluster.processes.keys() else found

    found = wait("the promotions", settled)
    settings = {name: {field: one[field] for field in SETTINGS if field in one} for name, one in found.items()}
    return {"names": " ".join(sorted(found)), **settings}
