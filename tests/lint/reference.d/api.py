"""The REST API reference, from the OpenAPI document."""
import json
from collections.abc import Iterator
from typing import Any

from markup import escape, prose, table

Object = dict[str, Any]


def type_of(schema: Object) -> str:
    if "$ref" in schema:
        name = schema["$ref"].rpartition("/")[2]
        return f"[{name}](#{name.lower()})"
    if "allOf" in schema:
        envelope, narrowed = schema["allOf"]
        return f"{type_of(envelope)} with {type_of(narrowed['properties']['payload']['properties']['command'])}"
    if "items" in schema:
        return f"array of {type_of(schema['items'])}"
    if "const" in schema or "enum" in schema:
        return ", ".join(f"`{json.dumps(value)}`" for value in schema.get("enum") or [schema["const"]])
    if "oneOf" in schema or "anyOf" in schema:
        return " or ".join(map(type_of, schema.get("oneOf") or schema["anyOf"]))
    kind = schema.get("format", schema.get("type", "any"))
    return " or ".join(kind) if isinstance(kind, list) else str(kind)


def fields(schema: Object, prefix: str = "") -> Iterator[list[str]]:
    for name, field in schema.get("properties", {}).items():
        required = "yes" if name in schema.get("required", []) else "no"
        yield [f"`{prefix}{name}`", type_of(field), required, escape(field.get("description", ""))]
        yield from fields(field, f"{prefix}{name}.")
        yield from fields(field.get("items", {}), f"{prefix}{name}[].")


def field_table(schema: Object) -> str:
    return table(["Field", "Type", "Required", "Description"], fields(schema))


def body(title: str, message: Object) -> Iterator[str]:
    for media_type, content in message.get("content", {}).items():
        schema = content.get("schema", {})
        yield f"{title} (`{media_type}`): {type_of(schema)}"
        yield field_table(schema)


def operation(method: str, path: str, details: Object) -> Iterator[str]:
    yield f"### {method.upper()} {path}"
    yield prose(" ".join(dict.fromkeys([details["summary"] + ".", details.get("description", "")])).strip())
    yield table(["Parameter", "Location", "Type", "Required", "Description"], [
        [f"`{one['name']}`", one["in"], type_of(one["schema"]), "yes" if one.get("required") else "no",
         escape(one.get("description", ""))] for one in details.get("parameters", [])])
    yield from body("Request", details.get("requestBody", {}))
    yield from body("Response", details["responses"]["200"])


def page(text: str) -> list[str]:
    document = json.loads(text)
    blocks = [prose(document["info"]["description"]),
              "A request that fails returns an [Error](#error) with a matching HTTP status."]
    for tag in document["tags"]:
        blocks += [f"## {tag['description'].rstrip('.')}"]
        for path, methods in sorted(document["paths"].items()):
            for method, details in methods.items():
                if details["tags"][0] == tag["name"]:
                    blocks += operation(method, path, details)
    blocks.append("## Schemas")
    for name, schema in sorted(document["components"]["schemas"].items()):
        if name.endswith("Command"):  # the envelope describes the members that all commands have
            del schema["properties"]["cluster"], schema["properties"]["reason"]
        blocks += [f"### {name}", prose(schema.get("description", "")), field_table(schema) or type_of(schema)]
    return blocks
