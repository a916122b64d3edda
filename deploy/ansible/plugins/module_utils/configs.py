# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Reads, writes and compares configuration files. Messages name keys but no values, which can be secrets."""
import hashlib
import importlib
import importlib.util
import json
import re
from collections.abc import Iterator
from typing import Any

from .common import Failure, Json

PARSER_PACKAGE = "python3-tomli"
_STAMP = "# Written by almanac.cluster.site. Change the inventory, not this file. Checksum: "
#: Values of earlier releases' examples, which are therefore not an operator's edits.
_FORMER_VALUES = {"hinted-handoff.retry-max-interval": "10s", "meta.new-user-rights": "none",
                  "shards.auto-refill": True, "http.suppress-write-log": True,
                  "http.access-log-status-filters": ["200", "3xx", "4xx", "5xx"]}
#: With another value, a member would lose its identity or its files.
_PERMANENT_KEYS = ("hostname", "meta.dir", "data.dir", "data.wal-dir", "hinted-handoff.dir")


def stamped(body: str) -> str:
    return f"{_STAMP}{hashlib.sha256(body.encode()).hexdigest()[:16]}\n{body}"


def is_edited(text: str) -> bool:
    return bool(text) and text != stamped(text.partition("\n")[2])


def flatten(table: Json, prefix: str = "") -> Json:
    """Maps names such as `http.flux-enabled` to their values."""
    flat: Json = {}
    for key, value in table.items():
        flat |= flatten(value, f"{prefix}{key}.") if isinstance(value, dict) else {prefix + key: value}
    return flat


def parser_name() -> str:
    """Empty if there is no TOML parser. Python 3.10 lacks tomllib, but tomli is the same library."""
    importlib.invalidate_caches()
    return next(filter(importlib.util.find_spec, ("tomllib", "tomli")), "")


def parse(text: str, path: str) -> Json:
    if not text:
        return {}
    if not (name := parser_name()):
        raise Failure(f"Python 3.10 needs a parser to read {path}; run apt-get install {PARSER_PACKAGE}")
    try:
        return flatten(importlib.import_module(name).loads(text))
    except ValueError as error:
        raise Failure(f"{path} is not valid TOML: {error}") from error


def literal(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False)


def dump(settings: Json) -> str:
    """The inverse of `parse`."""
    tables: dict[str, str] = {"": ""}
    arrays = ""
    for name, value in sorted(settings.items()):
        table, _, key = name.rpartition(".")
        if isinstance(value, list) and value and all(isinstance(item, dict) for item in value):
            arrays += "".join(f"\n[[{name}]]\n{dump(item)}" for item in value)
        else:
            tables[table] = tables.get(table, f"\n[{table}]\n") + f"{key} = {literal(value)}\n"
    return "".join(tables.values()) + arrays


def certificates_in(text: str) -> set[str]:
    return {"".join(body.split()) for body in re.findall(r"BEGIN CERTIFICATE-+([^-]+)", text)}


def lost_edits(current: Json, wanted: Json, chosen: list[str]) -> list[str]:
    """The keys of an edited file that would change, although the inventory does not name them in `chosen`."""
    return [key for key, value in current.items()
            if key not in chosen and value not in (wanted.get(key), _FORMER_VALUES.get(key))]


def changed_permanent_keys(current: Json, wanted: Json) -> list[str]:
    return [key for key in _PERMANENT_KEYS if key in current and current[key] != wanted.get(key)]


def lost_directives(current: str, wanted: str) -> Iterator[str]:
    """The names of the directives of a systemd unit that would change."""
    for line in current.splitlines():
        if re.match(r"\s*\w+\s*=", line) and line not in wanted.splitlines():
            yield line.partition("=")[0].strip()
