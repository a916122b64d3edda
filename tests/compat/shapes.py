# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Reduces an output to what a script relies on, and compares the outputs of two versions.

A shape maps "status" to the exit or HTTP status, and each path in the output to the set of types found there.
"""
import json
import re

TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer", float: "fraction",
         type(None): "null"}


def add_paths(value, path, shape):
    """The elements of an array share one path, and so do keys that are ids or addresses."""
    shape.setdefault(path, set()).add(TYPES[type(value)])
    if isinstance(value, dict):
        for key, item in value.items():
            add_paths(item, f"{path}.{'*' if re.fullmatch(r'[0-9.:]+', key) else key}", shape)
    elif isinstance(value, list):
        for item in value:
            add_paths(item, path + "[]", shape)
    elif path.endswith("reasons[].code"):
        shape[f"{path}={value}"] = {"string"}


def of_json(status, **streams):
    """Each line of a stream is a JSON value, or a text that is ignored."""
    shape = {"status": status}
    for name, text in streams.items():
        for line in text.splitlines():
            try:
                add_paths(json.loads(line), name, shape)
            except json.JSONDecodeError:
                pass
    return shape


def of_metrics(status, text):
    """The paths are the metrics and their labels."""
    shape = {"status": status}
    for name, kind in re.findall(r"^# TYPE (\w+) (\w+)", text, re.M):
        shape[name] = {kind}
    for name, labels in re.findall(r"^(\w+)\{(.*)\} ", text, re.M):
        shape.update({f"{name}.{label}": {"label"} for label in re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', labels)})
    return shape


def is_kept(path, old, new):
    if path == "status" or new is None:
        return new == old
    return new <= old or old == {"null"}   # Where a release gave only null, the type of a value is unknown.


def breaks(released, current):
    """Compares two maps from steps to shapes. Further keys are no break."""
    def text(types):
        return " or ".join(sorted(types)) if isinstance(types, set) else "missing" if types is None else types
    return [f"{step}: {path} was {text(old)}, and is {text(new)}"
            for step, shape in released.items() for path, old in shape.items()
            if not is_kept(path, old, new := current.get(step, {}).get(path))]
