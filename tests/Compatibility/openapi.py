"""Turns an OpenAPI document into lines that two versions can be compared by."""
import json


def promises(document):
    """Returns a line for each thing that a program can send or find in an answer."""
    lines, kinds = set(), {}

    def resolved(node):
        while isinstance(node, dict) and "$ref" in node:
            target = document
            for part in node["$ref"][2:].split("/"):
                target = target[part.replace("~1", "/").replace("~0", "~")]
            node = target
        return node

    def members(schema, path, asked, seen):
        """In a request (asked), an optional member is a promise. In an answer, a required one is."""
        name = schema.get("$ref") if isinstance(schema, dict) else None
        if name in seen:
            lines.add(f"{path}: {name.rsplit('/', 1)[1]} again")
            return
        seen = seen | {name} if name else seen
        schema = resolved(schema)
        if not isinstance(schema, dict):
            return
        for kind in schema["type"] if isinstance(schema.get("type"), list) else [schema.get("type")]:
            if kind and (asked or kind != "null"):
                lines.add(f"{path}: {kind}")
                if not asked:
                    kinds.setdefault(path, set()).add(kind)
        for value in schema.get("enum", [schema["const"]] if "const" in schema else []):
            lines.add(f"{path} = {json.dumps(value)}")
        for part in [*schema.get("allOf", []), *schema.get("anyOf", []), *schema.get("oneOf", [])]:
            members(part, path, asked, seen)
        for member, inner in schema.get("properties", {}).items():
            members(inner, f"{path}.{member}", asked, seen)
            if asked and member not in schema.get("required", []):
                lines.add(f"{path}.{member} may be left out")
            elif not asked and member in schema.get("required", []):
                lines.add(f"{path}.{member} is always there")
        if isinstance(schema.get("items"), dict):
            members(schema["items"], path + "[]", asked, seen)
        if isinstance(schema.get("additionalProperties"), dict):
            members(schema["additionalProperties"], path + ".*", asked, seen)

    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            if method not in ("get", "head", "put", "post", "patch", "delete"):
                continue
            route = f"{method.upper()} {path}"
            lines.add(route)
            needed = []
            for parameter in map(resolved, [*methods.get("parameters", []), *operation.get("parameters", [])]):
                line = f"{route} {parameter['in']} {parameter['name']}"
                lines.add(line)
                members(parameter.get("schema", {}), line, True, frozenset())
                if parameter.get("required") and parameter["in"] != "path":
                    needed.append(parameter["name"])
            body = resolved(operation.get("requestBody", {}))
            lines.add(f"{route} must have {', '.join(sorted(needed)) or 'nothing'} beside its path, and {'a' if body.get('required') else 'no'} body")
            for kind, content in body.get("content", {}).items():
                lines.add(f"{route} takes {kind}")
                members(content.get("schema", {}), f"{route} takes {kind}", True, frozenset())
            for status, response in operation["responses"].items():
                response = resolved(response)
                if not status.startswith("2"):
                    lines.add(f"{route} {status}")
                    continue        # all refusals have one form, taken below
                for header in response.get("headers", {}):
                    lines.add(f"{route} {status} header {header}")
                for kind, content in response.get("content", {}).items():
                    members(content.get("schema", {}), f"{route} {status} {kind}", False, frozenset())
    for name in ("Problem", "ProblemType"):
        if name in document["components"]["schemas"]:
            members(document["components"]["schemas"][name], name, False, frozenset())
    # A member of an answer that gets one more type breaks whoever reads it into the old one.
    return lines | {f"{path} is nothing but {' or '.join(sorted(found))}" for path, found in kinds.items()}
