# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs almanac-firewall, which closes a data node's port 8088. `files` are the texts of playbooks/files/firewall."""
import re
import shutil
import tempfile
from pathlib import Path

from .common import Failure, attempt, install_packages, read, write

_RULES = "/etc/almanac-firewall.nft"


def admitted() -> list[str] | None:
    """The callers in this host's rules, or None if it has none."""
    return re.findall(r"saddr (\S+) return", read(_RULES)) if Path(_RULES).exists() else None


def perform(files: dict[str, str], *arguments: str) -> str:
    """Returns the script's report of a change."""
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            write(Path(folder, name), text)
        done = attempt("bash", Path(folder, "almanac-firewall"), *arguments)
    if done.returncode != 0:
        raise Failure(*done.stderr.splitlines()[::-1][:10])
    return done.stdout.strip()


def require_support(files: dict[str, str], may_install: bool) -> None:
    try:
        if may_install and not shutil.which("nft"):
            install_packages("nftables")
        if shutil.which("nft"):
            perform(files, "try")
    except Failure as error:
        raise Failure("it cannot load the rules that close port 8088; upgrade it, or close that port with your own "
                      "firewall, and set almanac_firewall: false", *error.args) from error
