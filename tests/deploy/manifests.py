# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Reads the files of deploy/ and works out, as Compose would, how each meta container starts."""
import dataclasses
import os
import re

import yaml

DEPLOY = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))), "deploy")


@dataclasses.dataclass
class Container:
    name: str
    command: list
    environment: dict
    volume_path: str
    probe: list
    scripts_mount: str


def load(*path):
    with open(os.path.join(DEPLOY, *path), encoding="utf-8") as f:
        return list(yaml.safe_load_all(f))


def compose_containers(variables):
    def interpolate(match):
        name, operator, argument = match.groups()
        return variables[name] if operator == "?" else variables.get(name, argument)

    project = load("compose.yaml")[0]
    containers = []
    for name, service in project["services"].items():
        if not name.startswith("meta-"):   # compose_test.py runs the whole file.
            continue
        (volume, path), (scripts, scripts_path, _) = (entry.split(":") for entry in service["volumes"])
        assert volume == name and volume in project["volumes"], "each server needs a volume of its own"
        kind, *probe = service["healthcheck"]["test"]
        assert kind == "CMD"
        environment = {key: re.sub(r"\$\{(\w+):([?-])([^}]*)\}", interpolate, value)
                       for key, value in service["environment"].items()}
        containers.append(Container(name, service["entrypoint"], environment, path, probe,
                                    f"{os.path.join(DEPLOY, scripts)}:{scripts_path}:ro"))
    return containers


def merge(base, patch):
    """A strategic merge patch, for lists whose items have a name."""
    if isinstance(base, dict):
        return {**base, **{key: merge(base.get(key), value) for key, value in patch.items()}}
    if isinstance(base, list):
        items = {item["name"]: item for item in base}
        return list(merge(items, {item["name"]: item for item in patch}).values())
    return patch


def kustomize(directory):
    """The objects of a folder under deploy/kubernetes, by kind and name."""
    plan = load("kubernetes", directory, "kustomization.yaml")[0]
    objects = {}
    for resource in plan["resources"]:
        if resource.endswith(".yaml"):
            objects.update({(o["kind"], o["metadata"]["name"]): o for o in load("kubernetes", directory, resource)})
        else:
            objects.update(kustomize(os.path.join(directory, resource)))
    for entry in plan.get("patches", []):
        patch, = load("kubernetes", directory, entry["path"])
        key = (patch["kind"], patch["metadata"]["name"])
        objects[key] = merge(objects[key], patch)
    return objects
