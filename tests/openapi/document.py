# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""An OpenAPI document as the tests use it: its operations, what differs from a route table, and whether an answer is
one that it describes."""
import json
import re
import urllib.parse

import yaml

METHODS = ("get", "put", "post", "delete", "options", "head", "patch", "trace")
#: Schema keywords that do not constrain what we look at.
NOTES = {"description", "default", "format", "example"}


class Problem(Exception):
    """The document is wrong in itself."""


class UniqueKeys(yaml.SafeLoader):
    """A key that stands twice in one mapping would silently be the last one."""

    def construct_mapping(self, node, deep=False):
        keys = [k.value for k, _ in node.value if k.tag != "tag:yaml.org,2002:merge"]
        if len(keys) != len(set(keys)):
            raise Problem("a key stands twice near %s" % node.start_mark)
        return super().construct_mapping(node, deep)


class Document:
    def __init__(self, tree):
        self.tree = tree
        if not str(tree.get("openapi")).startswith("3.1."):
            raise Problem("not OpenAPI 3.1")
        ids = [o.get("operationId") for _, _, o in self.operations()]
        if len(ids) != len(set(ids)) or None in ids:
            raise Problem("operationIds are missing or not unique")
        self.check_references(tree)

    @classmethod
    def read(cls, path):
        with open(path, encoding="utf-8") as f:
            return cls(yaml.load(f, Loader=UniqueKeys))

    def operations(self):
        for path, item in self.tree["paths"].items():
            for method, operation in item.items():
                if method not in METHODS:
                    raise Problem("%s: %r is no method" % (path, method))
                yield method.upper(), path, operation

    def resolve(self, node):
        while isinstance(node, dict) and "$ref" in node:
            at = self.tree
            if not node["$ref"].startswith("#/"):
                raise Problem("%s leads elsewhere" % node["$ref"])
            for part in node["$ref"][2:].split("/"):
                if part not in at:
                    raise Problem("%s leads nowhere" % node["$ref"])
                at = at[part]
            node = at
        return node

    def check_references(self, node):
        if isinstance(node, dict):
            self.resolve(node)
            for child in node.values():
                self.check_references(child)
        elif isinstance(node, list):
            for child in node:
                self.check_references(child)

    # -- against a route table
    def differences(self, routes):
        """What differs from routes {(method, path): right}, in words; empty: nothing."""
        ours = {(m, p): o for m, p, o in self.operations()}
        out = ["%s %s is not in the document" % r for r in routes if r not in ours]
        out += ["%s %s is no route" % r for r in ours if r not in routes]
        for route in sorted(set(routes) & set(ours)):
            right = ours[route].get("x-right")
            if right != routes[route]:
                out.append("%s %s takes %s, not %s" % (*route, routes[route], right))
            security = ours[route].get("security", self.tree["security"])
            if ({} in security) != (right == "none"):
                out.append("%s %s: security does not fit x-right %s" % (*route, right))
        return out

    # -- against an answer
    def target(self, path, operation, all_parameters):
        """The path with the query that the document shows by example."""
        query = {}
        for parameter in map(self.resolve, operation.get("parameters", [])):
            if parameter["in"] != "query" or not (parameter.get("required") or all_parameters):
                continue
            if "example" in parameter:
                query[parameter["name"]] = parameter["example"]
            elif parameter.get("required"):
                raise Problem("%s: parameter %s has no example" % (path, parameter["name"]))
        text = {k: str(v).lower() if isinstance(v, bool) else v for k, v in query.items()}
        return path + ("?" + urllib.parse.urlencode(text) if text else "")

    def faults(self, operation, status, headers, body):
        """Why this answer is not one that the document describes; empty: it is one."""
        if str(status) not in operation["responses"]:
            return ["status %d is not documented" % status]
        response = self.resolve(operation["responses"][str(status)])
        out = []
        for name, header in response.get("headers", {}).items():
            header = self.resolve(header)
            value = headers.get(name)
            if value is None:
                out += ["no header %s" % name] if header.get("required") else []
            else:
                kind = self.resolve(header["schema"]).get("type")
                out += self.mismatches(header["schema"], int(value) if kind == "integer" else value, name)
        documented = {name.lower() for name in response.get("headers", {})}
        ours = re.compile("almanac-|x-influxdb-|influxdb-|www-|location$|x-request-id$", re.I)
        out += ["header %s is not documented" % n for n in headers if ours.match(n) and n.lower() not in documented]
        content = response.get("content", {})
        kind = (headers.get("Content-Type") or "").split(";")[0]
        if not content or not body:
            return out + (["a body that is not documented: %r" % body[:80]] if body and not content else [])
        if kind not in content:
            return out + ["Content-Type %r is not documented" % kind]
        schema = content[kind]["schema"]
        if kind == "application/json":
            return out + self.mismatches(schema, json.loads(body), "body")
        if kind == "text/plain":
            return out + self.mismatches(schema, body.decode(), "body")
        return out

    def mismatches(self, schema, value, at):
        """Where `value` breaks the schema. A keyword that is not known here is a Problem: it would check nothing."""
        schema = self.resolve(schema)
        known = NOTES | {"type", "enum", "const", "pattern", "minimum", "maxLength", "maxItems", "items", "required",
                         "properties", "additionalProperties", "anyOf", "contentMediaType", "contentSchema"}
        if set(schema) - known:
            raise Problem("%s: keywords that this test does not know: %s" % (at, set(schema) - known))
        out = []
        kinds = schema.get("type", [])
        kinds = kinds if isinstance(kinds, list) else [kinds]
        if kinds and not any(is_of(value, kind) for kind in kinds):
            return ["%s: %r is no %s" % (at, value, " or ".join(kinds))]
        if "const" in schema and value != schema["const"]:
            out.append("%s: %r is not %r" % (at, value, schema["const"]))
        if "enum" in schema and value not in schema["enum"]:
            out.append("%s: %r is none of %s" % (at, value, schema["enum"]))
        if "anyOf" in schema and all(self.mismatches(s, value, at) for s in schema["anyOf"]):
            out.append("%s: %r fits nothing of anyOf" % (at, value))
        if isinstance(value, str):
            out += self.text_mismatches(schema, value, at)
        elif isinstance(value, list):
            for i, item in enumerate(value):
                out += self.mismatches(schema.get("items", {}), item, "%s[%d]" % (at, i))
        elif isinstance(value, dict):
            out += self.object_mismatches(schema, value, at)
        elif isinstance(value, int) and value < schema.get("minimum", value):
            out.append("%s: %d is too small" % (at, value))
        return out

    def text_mismatches(self, schema, value, at):
        out = []
        if "pattern" in schema and not re.search(schema["pattern"], value):
            out.append("%s: %r does not match %s" % (at, value, schema["pattern"]))
        if "contentSchema" in schema:
            out += self.mismatches(schema["contentSchema"], json.loads(value), at)
        return out

    def object_mismatches(self, schema, value, at):
        properties = schema.get("properties", {})
        out = ["%s: no %s" % (at, key) for key in schema.get("required", []) if key not in value]
        for key, item in value.items():
            more = schema.get("additionalProperties", True)
            if key in properties:
                out += self.mismatches(properties[key], item, "%s.%s" % (at, key))
            elif more is False:
                out.append("%s: %s is not documented" % (at, key))
            elif isinstance(more, dict):
                out += self.mismatches(more, item, "%s.%s" % (at, key))
        return out


def is_of(value, kind):
    return {"null": value is None, "boolean": isinstance(value, bool), "string": isinstance(value, str),
            "array": isinstance(value, list), "object": isinstance(value, dict),
            "number": isinstance(value, (int, float)) and not isinstance(value, bool),
            "integer": isinstance(value, int) and not isinstance(value, bool)}[kind]
