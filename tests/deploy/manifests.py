# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Reads the files of deploy/ and works out, as an orchestrator would, how each container starts."""
import dataclasses
import os
import re

import yaml

DEPLOY = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))), "deploy")


@dataclasses.dataclass
class Container:
    name: str
    dns_names: list       # The first is its own; the others are shared by all containers.
    command: list
    environment: dict
    user: int
    volume_path: str
    volume_owner: tuple   # User, group and mode of a new volume.
    secret_mounts: dict   # Name of the Secret by mount path.
    probes: list          # Each is a command, or (scheme, port, path).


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
        (volume, path), = (entry.split(":") for entry in service["volumes"])
        assert volume == name and volume in project["volumes"], "each server needs a volume of its own"
        kind, *probe = service["healthcheck"]["test"]
        assert kind == "CMD"
        environment = {key: re.sub(r"\$\{(\w+):([?-])([^}]*)\}", interpolate, value)
                       for key, value in service["environment"].items()}
        # A new named volume takes the owner and mode of the image's directory.
        containers.append(Container(name, [name], service["entrypoint"], environment, 999, path, (999, 999, 0o700),
                                    {}, [probe]))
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


def pod_environment(container, fields, secrets):
    environment = {}
    for variable in container["env"]:
        source = variable.get("valueFrom", {})
        if "fieldRef" in source:
            value = fields[source["fieldRef"]["fieldPath"]]
        elif "secretKeyRef" in source:
            reference = source["secretKeyRef"]
            if reference.get("optional") and reference["key"] not in secrets[reference["name"]]:
                continue
            value = secrets[reference["name"]][reference["key"]]
        else:   # A reference must name an earlier variable.
            value = re.sub(r"\$\((\w+)\)", lambda match: environment[match.group(1)], variable["value"])
        environment[variable["name"]] = value
    return environment


def pod_containers(objects, namespace, secrets):
    stateful_set = objects["StatefulSet", "meta"]
    spec = stateful_set["spec"]
    pod = spec["template"]["spec"]
    container, = pod["containers"]
    service = "%s.%s.svc" % (spec["serviceName"], namespace)
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    mounts = {mount["name"]: mount["mountPath"] for mount in container["volumeMounts"]}
    claim, = spec["volumeClaimTemplates"]
    gets = [container[kind + "Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")]
    security = pod["securityContext"]
    assert security["runAsUser"] == security["runAsGroup"] == security["fsGroup"]
    containers = []
    for ordinal in range(spec["replicas"]):
        name = "%s-%d" % (stateful_set["metadata"]["name"], ordinal)
        environment = pod_environment(container, {"metadata.name": name, "metadata.namespace": namespace}, secrets)
        containers.append(Container(
            name, [name + "." + service, service], container["command"], environment, security["runAsUser"],
            mounts[claim["metadata"]["name"]], (0, security["fsGroup"], 0o2775),
            {mounts[volume["name"]]: volume["secret"]["secretName"] for volume in pod.get("volumes", [])},
            [(get.get("scheme", "HTTP").lower(), ports[get["port"]], get["path"]) for get in gets]))
    return containers
