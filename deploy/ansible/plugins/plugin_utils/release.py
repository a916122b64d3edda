# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The systems that the playbooks serve, and the packages of a release that can fit each."""
import re
from pathlib import Path

from ..module_utils.common import Failure, Json, run

#: A shell command, because the module cannot even start with the Python of some other systems.
SYSTEM_COMMAND = ("cat /etc/os-release; echo; echo ARCHITECTURE=$(dpkg --print-architecture); "
                  "echo DEBIAN_VERSION=$(cat /etc/debian_version)")
_OLDEST_VERSIONS = {"debian": 12, "ubuntu": 22}


def system_of(host: str, output: str) -> dict[str, str]:
    """Reads the output of SYSTEM_COMMAND, and refuses an unsupported system."""
    fields = {key: value.strip("\"' \r") for key, value in re.findall(r"(?m)^(\w+)=(.*)", output)}
    name, major = fields.get("ID", ""), fields.get("VERSION_ID", "").partition(".")[0]
    if name not in _OLDEST_VERSIONS and "debian" in fields.get("ID_LIKE", "").split():
        # A derivative of a stable Debian has that release's libraries.
        name, major = "debian", fields.get("DEBIAN_VERSION", "").partition(".")[0]
    if name not in _OLDEST_VERSIONS or not major.isdecimal() or int(major) < _OLDEST_VERSIONS[name]:
        raise Failure(f"{host}: it runs {fields.get('PRETTY_NAME', 'an unknown system')}, but the playbooks need "
                      "Debian 12, Ubuntu 22.04 or a later release of those; for other systems, follow the shell steps "
                      "of production_shell.md in the manual")
    return {"name": name, "architecture": fields["ARCHITECTURE"]}


def admin_system() -> dict[str, str]:
    return system_of("the admin host", run("sh", "-c", SYSTEM_COMMAND))


def package(file: str | Path) -> Json:
    fields = run("dpkg-deb", "--show", "--showformat=${Package};${Version};${Architecture};${Depends}", file)
    return {**dict(zip(("name", "version", "architecture", "depends"), fields.split(";"))), "path": str(file),
            "sums": run("dpkg-deb", "--info", file, "md5sums")}


def builds(release: Path, name: str, system: dict[str, str]) -> list[Json]:
    """The builds of a package for the system's architecture, with the preferred one first."""
    static = release / "static" / system["architecture"]
    found = [package(file) for folder in ((release, static) if system["name"] == "debian" else (static, release))
             for file in folder.glob(f"{name}_*.deb")]
    if len(versions := {build["version"] for build in found}) > 1:
        raise Failure(f"{release} has the versions {', '.join(sorted(versions))} of {name}; almanac_release must name "
                      "the folder of one release")
    if not (fitting := [build for build in found if build["architecture"] == system["architecture"]]):
        raise Failure(f"neither {release} nor {static} has a file {name}_*.deb for {system['architecture']}; "
                      "almanac_release must name the folder of one release")
    return fitting
