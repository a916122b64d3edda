# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Adds the cluster to a host's HAProxy, which can have other sites and options, and checks its backends."""
import csv
import itertools
import re
import shlex
import shutil
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from . import configs
from . import haproxy_helper as helper
from .common import (BALANCER_CONFIG, PENDING, Failure, Json, attempt, erase, fail_on, install_packages,
                     installed_version, journal, read, run, wait_until, write)
from .survey import UNITS, is_running, unit_property

HELPER = "/usr/local/libexec/almanac-haproxy"
AUTHORITY, CERTIFICATE = "/etc/haproxy/authority.pem", "/etc/haproxy/host.pem"
#: While this variable of HAProxy is set, each response closes its connection. A reload clears it.
CLOSING = "proc.almanac_closing"
_UNIT = UNITS["balancer"]
_DEFAULTS = "/etc/default/haproxy"
_DROP_IN = "/etc/systemd/system/haproxy.service.d/almanac.conf"
_VARIABLES = "/run/almanac-haproxy.env"
_STATES_OF_0_12 = "/run/almanac-haproxy"
_TIMEOUT_SECONDS = 30
_BUFFER_SIZE = re.compile(r"(?m)^[ \t]*tune\.bufsize\s+(\d+)(k?)")
_DROP_IN_START = f"""\
[Service]
EnvironmentFile=-{_VARIABLES}
ExecStartPre=/bin/sh -c '{{ [ ! -e /proc/net/if_inet6 ] || echo ALMANAC_IPV6=1; }} >{_VARIABLES}'
ExecStartPost=-{HELPER} watch
# Finishes the open requests at a stop.
KillSignal=SIGUSR1
"""
#: Debian's own command needs the package procps.
_RELOAD = """\
ExecReload=
ExecReload=/usr/sbin/haproxy -Ws -f $CONFIG -c -q $EXTRAOPTS{}
ExecReload=/bin/sh -c 'kill -USR2 $MAINPID'
"""
#: Our file comes last, so that its section `defaults` applies to no other site.
_LOAD_BY_COMMAND = f"""\
ExecStart=
ExecStart=/usr/sbin/haproxy -Ws -f $CONFIG -p $PIDFILE $EXTRAOPTS -f {BALANCER_CONFIG}
{_RELOAD.format(f" -f {BALANCER_CONFIG}")}"""
_LOAD_BY_VARIABLE = f'Environment="EXTRAOPTS=-S /run/haproxy-master.sock -f {BALANCER_CONFIG}"\n'


def _files_in(arguments: list[str]) -> list[str]:
    """The configuration files that HAProxy loads with these arguments."""
    paths = [Path(path) for option, path in itertools.pairwise(arguments) if option == "-f"]
    return [str(file) for path in paths for file in (sorted(path.glob("[!.]*.cfg")) if path.is_dir() else [path])]


def _loaded_files() -> list[str]:
    return _files_in(read(f"/proc/{unit_property(_UNIT, 'MainPID')}/cmdline").split("\0"))


def _operators_unit() -> str:
    """The operator's replacement of the unit, and the operator's drop-ins."""
    paths = [unit_property(_UNIT, "FragmentPath"), *unit_property(_UNIT, "DropInPaths").split()]
    return "\n".join(read(path) for path in paths if path.startswith("/etc/") and path != _DROP_IN)


def named_files(unit: str, defaults: str) -> list[str]:
    """The files in the variables of the unit's text, and of /etc/default/haproxy, which takes precedence."""
    unit, defaults = unit.replace("\\\n", " "), defaults.replace("\\\n", "")
    words = [word for line in re.findall(r"(?m)^\s*Environment=(.*)", unit) for word in shlex.split(line)]
    pairs = re.findall(r"(?m)^\s*(CONFIG|EXTRAOPTS) *=(.*)", "\n".join([*words, defaults]))
    values = {"CONFIG": "/etc/haproxy/haproxy.cfg", "EXTRAOPTS": "", **dict(pairs)}
    return _files_in(re.findall(r"""[^\s"']+""", f"-f {values['CONFIG']} {values['EXTRAOPTS']}"))


def drop_in(unit: str, defaults: str) -> str:
    """Loads our file exactly once, and keeps a command that the operator has set."""
    reload = "" if re.search(r"(?m)^\s*ExecReload=", unit) else _RELOAD.format("")
    if BALANCER_CONFIG in named_files(unit, defaults):
        return _DROP_IN_START + reload
    return _DROP_IN_START + (_LOAD_BY_VARIABLE + reload if re.search(r"(?m)^\s*ExecStart=", unit) else _LOAD_BY_COMMAND)


def _other_files() -> list[str]:
    return [file for file in named_files(_operators_unit(), read(_DEFAULTS)) if file != BALANCER_CONFIG]


def _check_command(files: list[str]) -> list[str]:
    return ["haproxy", "-c", *(word for file in files for word in ("-f", file))]


def _with_largest_buffer(text: str) -> str:
    """The size applies to all sites, and our file has the last word."""
    size = max(int(number) * (1024 if unit else 1)
               for each in (text, *map(read, _other_files())) for number, unit in _BUFFER_SIZE.findall(each))
    return configs.stamped(_BUFFER_SIZE.sub(f"  tune.bufsize {size}", text.partition("\n")[2]))


def _backends() -> list[Json]:
    return [{**row, "name": f"{row['# pxname']}/{row['svname']}"}
            for row in csv.DictReader(helper.ask("show stat -1 4 -1").splitlines())]


def _worker() -> list[str]:
    return re.findall(r"(?m)^Pid: \d+", helper.ask("show info"))


def _load() -> None:
    """systemctl can report success for a reload that has failed, so this waits for the new process."""
    former = _worker()
    attempt("systemctl", "reset-failed", _UNIT)
    done = attempt("systemctl", "reload" if BALANCER_CONFIG in _loaded_files() else "restart", _UNIT)
    if done.returncode == 0 and BALANCER_CONFIG not in _loaded_files():
        raise Failure(f"your own ExecStart of {_UNIT} does not load the cluster's file; add -f {BALANCER_CONFIG} "
                      f"to EXTRAOPTS in {_DEFAULTS}, and $EXTRAOPTS to that command")
    if done.returncode != 0 or not wait_until(lambda: _worker() not in ([], former), _TIMEOUT_SECONDS):
        raise Failure(f"HAProxy has not loaded {BALANCER_CONFIG}:", *journal(_UNIT))


def configure(files: dict[str, str]) -> bool:
    """Returns whether anything has changed."""
    if not installed_version("haproxy"):
        install_packages("haproxy")
    pending, unit, defaults = PENDING / "balancer", _operators_unit(), read(_DEFAULTS)
    files = files | {BALANCER_CONFIG: _with_largest_buffer(files[BALANCER_CONFIG])}
    if (all(read(path) == text for path, text in {**files, _DROP_IN: drop_in(unit, defaults)}.items())
            and not pending.exists() and _worker() and unit_property(_UNIT, "UnitFileState") == "enabled"):
        return False
    write(pending, "")
    for path in (AUTHORITY, CERTIFICATE):
        write(path, files[path], 0o640)
    # A file that conflicts with the other sites must not be in place when HAProxy next starts.
    with tempfile.TemporaryDirectory() as folder:
        write(trial := f"{folder}/{Path(BALANCER_CONFIG).name}", files[BALANCER_CONFIG])
        run(*_check_command([*_other_files(), trial]))
    if configs.is_edited(read(BALANCER_CONFIG)):
        write(BALANCER_CONFIG + ".before-ansible", read(BALANCER_CONFIG))
    write(BALANCER_CONFIG, files[BALANCER_CONFIG], 0o640)
    write(_DROP_IN, drop_in(unit, defaults), 0o644)
    run("systemctl", "daemon-reload")
    write(HELPER, files[HELPER], 0o755)  # Only now, because the unit of 0.12.0 does not start with this helper.
    shutil.rmtree(_STATES_OF_0_12, ignore_errors=True)
    run("systemctl", "enable", _UNIT)
    _load()
    pending.unlink()
    return True


def close_connections() -> None:
    """Lets each connection end between two requests. The port stays open, so that keepalived keeps the address."""
    # A busy client could send a request just as HAProxy closes its connection, so first each response asks it to leave.
    reply = helper.ask(f"experimental-mode on; set var {CLOSING} int(1); get var {CLOSING}")
    if "value=<1>" not in reply:
        raise Failure(f"HAProxy has not set {CLOSING}, so a hand-over would cut requests; check {_UNIT}:",
                      reply.strip() or f"no reply at {helper.SOCKET}")
    time.sleep(1)
    _load()


def check_backends(names: list[str]) -> None:
    """The status 503 passes: the gateway has responded, and keeps clients away from its node on purpose."""
    def problems() -> Iterator[str]:
        backends = {backend["name"]: backend for backend in _backends()}
        for name in names:
            if not (found := backends.get(name.replace("data/", "data-fit/"))):
                yield f"HAProxy lacks the backend {name}; see journalctl -u haproxy"
            elif backends.get(name, found)["status"] == "MAINT":  # The operator has disabled it.
                continue
            elif not found["check_status"].endswith("L7OK") and found["check_code"] != "503":
                yield (f"HAProxy's check of {name} at {found['addr']} fails ({found['check_desc'] or found['status']})"
                       "; check that node, the firewalls, and the address of that name on this host")
    if not wait_until(lambda: not any(problems()), _TIMEOUT_SECONDS):
        fail_on(problems())


def retire(directory: str) -> Iterator[str]:
    """Takes the cluster out of HAProxy, and stops that unless it has other sites. Yields warnings."""
    if not Path(BALANCER_CONFIG).exists():
        return
    others = [file for file in _loaded_files() if file != BALANCER_CONFIG] or _other_files()
    has_sites = any(re.search(r"(?m)^\s*(frontend|listen|log-forward)\s", read(file)) for file in others)
    if not has_sites:
        run("systemctl", "disable", "--now", _UNIT)
    # The empty file stays, because a reload repeats the arguments of the running process.
    write(BALANCER_CONFIG, "", 0o640)
    Path(_DROP_IN).unlink(missing_ok=True)
    run("systemctl", "daemon-reload")
    Path(HELPER).unlink(missing_ok=True)
    if is_running(_UNIT):
        run("systemctl", "reload", _UNIT)
        if not wait_until(lambda: not _worker(), _TIMEOUT_SECONDS):
            raise Failure("HAProxy still serves the cluster after a reload:", *journal(_UNIT))
    for path in (AUTHORITY, CERTIFICATE):
        text = read(path)
        erase([path], directory)
        if text and has_sites and attempt(*_check_command(others)).returncode != 0:
            write(path, text, 0o640)
            yield f"{path} stays, because HAProxy's other sites do not load without it; give them their own file"
