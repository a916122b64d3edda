# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The commands, flags and routes of a release, read from its help texts and its OpenAPI documents."""
import re
import subprocess
from pathlib import Path

import yaml

from compat_kit import HERE, released, run

FLAG_VALUES = {"duration": "1s", "host:port": "127.0.91.1:1", "time": "2026-01-02T00:00:00Z", "id": "1", "number": "1"}


def flags_of(*command):
    """The flags in a help text, each with a value if it takes one."""
    text = subprocess.run([*command, "-h"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
    flags = []
    for flag, kind in re.findall(r"^    (-[\w-]+)(?: <(.*?)>)?", text, re.M):
        values = ["{}"] if kind == "json" else [FLAG_VALUES.get(word, word) for word in kind.split("|")]
        flags += [f"{flag}={value}" for value in values] if kind else [flag]
    return flags


def by(release):
    def program(name):
        return Path(released.programs(release), name)
    interfaces = {}
    for name in ("influxd-meta", "influxd-ctl"):
        commands = re.findall(r"^    ([a-z][\w-]*)", run(program(name), "help").decode(), re.M)
        interfaces[name] = {command: flags_of(program(name), command) for command in commands if command != "help"}
    interfaces["influxd-ctl"][""] = flags_of(program("influxd-ctl"))
    for port, document in (("meta", "openapi.yaml"), ("admin", "openapi_admin.yaml")):
        paths = yaml.safe_load(run("git", "-C", HERE, "show", f"{release}:docs/{document}"))["paths"]
        interfaces[f"{port} routes"] = [f"{method.upper()} {path}" for path in paths for method in paths[path]
                                        if method in ("get", "post")]
    return interfaces
