"""Looks for the releases' TypeScript types, the values of their Helm chart, and the settings of their image."""
import json
import re

import openapi
from cluster import HERE, Failed, run
from surface import missing

PACKAGE = HERE.parents[1] / "clients/typescript"
CHART = HERE.parents[1] / "deploy/helm/raftcluster"


def check_typescript(programs, folder):
    """Yields the lines of the releases that the package's declarations lack."""
    if not (PACKAGE / "node_modules/typescript").exists():
        print("typescript: skipped, until 'npm ci' has run in clients/typescript")
        return
    description = folder / "openapi.json"
    description.write_text(run(programs.node, "openapi").stdout, encoding="utf-8")
    for arguments in (["generate.js"], ["node_modules/typescript/bin/tsc", "--noCheck", "--emitDeclarationOnly"],
                      [HERE / "types.mjs"]):
        done = run("node", *arguments, environment={"RAFTCLUSTER_OPENAPI": str(description)}, folder=PACKAGE)
        if done.returncode:
            raise Failed(f"{arguments[0]} ended with {done.returncode}: {(done.stdout + done.stderr)[-1500:]}")
    yield from missing("typescript", done.stdout.splitlines())


def check_chart(_programs, _folder):
    """Yields the lines of the releases that the chart's schema and defaults lack."""
    return missing("chart", [*accepted_values(), *default_values()])


def check_image(_programs, _folder):
    """Yields the lines of the releases that the last stage of the image lacks."""
    text = (HERE.parents[1] / "deploy/node.dockerfile").read_text(encoding="utf-8")
    stage = text.rpartition("\nFROM ")[2].replace("\\\n", " ")
    settings = re.findall(r"^(USER|VOLUME|EXPOSE|ENV|ENTRYPOINT) (.*)$", stage, re.M)
    return missing("image", [f"{word} {value}" for word, values in settings for value in values.split()])


def accepted_values():
    """Reads the schema as the body of a request."""
    schema = json.loads((CHART / "values.schema.json").read_text(encoding="utf-8"))
    request = {"put": {"requestBody": {"content": {"values": {"schema": schema}}}, "responses": {}}}
    lines = openapi.promises(schema | {"paths": {"chart": request}, "components": {"schemas": {}}})
    return [line.split(" takes ", 1)[1] for line in lines if " takes values." in line]


def default_values():
    text, path = (CHART / "values.yaml").read_text(encoding="utf-8"), []
    for indent, name, value in re.findall(r"^( *)(?:- )?(\w[\w.-]*):(.*)$", text, re.M):
        path = [(depth, outer) for depth, outer in path if depth < len(indent)] + [(len(indent), name)]
        if value.strip():
            yield f"values.{'.'.join(part for _, part in path)} is by default {value.strip()}"
