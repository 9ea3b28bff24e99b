"""Lists this checkout's .NET and TypeScript types, the values of its Helm chart, and the settings of its image."""
import json
import re

import openapi
import packages
from cluster import HERE, ROOT, Failed, run

PACKAGE = HERE.parents[1] / "clients/typescript"
CHART = HERE.parents[1] / "deploy/helm/raftcluster"
ASSEMBLIES = [*packages.PACKAGES, "RaftCluster.Testing", "RaftCluster.Aspire.Hosting"]
# These have the assemblies together with their dependencies. The tests do not reference Aspire's many packages.
BUILT = [ROOT / project / "bin/Release/net11.0" for project in ("tests/Clients", "src/Integrations/Aspire")]


def list_packages(_programs, folder):
    program, lists = packages.build(HERE / "libraries/surface.cs.txt", folder / "program", names=[]), {}
    for name in ASSEMBLIES:
        if (done := run(*program, name, *BUILT)).returncode:
            raise Failed(f"the members of {name} can't be listed: {done.stderr[:1500]}")
        lists[name] = done.stdout.splitlines()
    return lists


def list_typescript(programs, folder):
    if not (PACKAGE / "node_modules/typescript").exists():
        print("typescript: skipped, until 'npm ci' has run in clients/typescript")
        return {}
    description = folder / "openapi.json"
    description.write_text(run(programs.node, "openapi").stdout, encoding="utf-8")
    for arguments in (["generate.js"], ["node_modules/typescript/bin/tsc", "--noCheck", "--emitDeclarationOnly"],
                      [HERE / "types.mjs"]):
        done = run("node", *arguments, environment={"RAFTCLUSTER_OPENAPI": str(description)}, folder=PACKAGE)
        if done.returncode:
            raise Failed(f"{arguments[0]} ended with {done.returncode}: {(done.stdout + done.stderr)[-1500:]}")
    return {"typescript": done.stdout.splitlines()}


def list_chart(_programs, _folder):
    return {"chart": [*accepted_values(), *default_values()]}


def list_image(_programs, _folder):
    """Reads the last stage of the image."""
    text = (HERE.parents[1] / "deploy/node.dockerfile").read_text(encoding="utf-8")
    stage = text.rpartition("\nFROM ")[2].replace("\\\n", " ")
    settings = re.findall(r"^(USER|VOLUME|EXPOSE|ENV|ENTRYPOINT) (.*)$", stage, re.M)
    return {"image": [f"{word} {value}" for word, values in settings for value in values.split()]}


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
