# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A hook for MkDocs that replaces `<!-- routes of FILE -->` with the routes of that OpenAPI document."""
import importlib
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# Imported by name, so that the type checker runs on machines that do not build the site.
YAML = importlib.import_module("yaml")
#: The values of `x-right` that do not simply name a permission.
CALLERS = {"none": "anyone", "authenticated": "any user", "admin": "admins", "internal": "only the cluster token",
           "add-remove-node-here": "users with `AddRemoveNode`; with authentication off, local callers"}


def resolved(document: Any, node: Any) -> Any:
    """Follows a reference within the document."""
    if not node.get("$ref", "").startswith("#/"):
        return node
    for key in node["$ref"].split("/")[1:]:
        document = document[key]
    return document


def parameters(document: Any, operation: Any) -> Iterator[tuple[str, bool, Any]]:
    """The name, whether it is required, and the schema of each parameter and each field of the body."""
    for each in operation.get("parameters", []):
        each = resolved(document, each)
        yield each["name"], each.get("required", False), {**each.get("schema", {}), **each}
    for body in list(resolved(document, operation.get("requestBody", {})).get("content", {}).values())[:1]:
        schema = resolved(document, body.get("schema", {}))
        for name, field in schema.get("properties", {}).items():
            yield name, name in schema.get("required", []), resolved(document, field)


def description(node: Any) -> str:
    return " ".join(node.get("description", "").split())


def lines(document: Any) -> Iterator[str]:
    yield f"### {document['info']['title']}"
    for path, operations in sorted(document["paths"].items()):
        for method, operation in operations.items():
            right = operation["x-right"]
            callers = CALLERS.get(right, f"users with `{right.title().replace('-', '')}`")
            yield f"\n#### {method.upper()} {path}\n\n{operation['summary']} {description(operation)}\n"
            yield f"- Callers: {callers}."
            for name, is_required, schema in parameters(document, operation):
                kind = " or ".join(f"`{value}`" for value in schema.get("enum", [])) or schema.get("type", "value")
                yield f"- `{name}` ({kind}{', required' * is_required}). {description(schema)}"
            for status, response in sorted(operation["responses"].items()):
                if description(response):
                    yield f"- Status {status}: {description(response)}"


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    def routes(found: re.Match[str]) -> str:
        return "\n".join(lines(YAML.safe_load(Path(page.file.abs_src_path).with_name(found[1]).read_text("utf-8"))))
    return re.sub(r"<!-- routes of (\S+) -->", routes, markdown)
