# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Builds the libraries for which Debian has no usable static archive, each with its own build system."""
import hashlib
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

PROCESSORS = {"amd64": "x86_64", "arm64": "aarch64"}
FLAGS = "-O2 -fPIE -fstack-protector-strong -D_FORTIFY_SOURCE=2 -ffunction-sections -fdata-sections"
JOBS = f"-j{len(os.sched_getaffinity(0))}"

# The first line keeps OpenSSL from reading the host's configuration and from loading its modules. The rest is unused.
OPENSSL_WITHOUT = """shared module dso engine autoload-config legacy
    apps docs tests ui-console quic dtls comp cms cmp ct ts ocsp srp srtp nextprotoneg ec2m slh-dsa
    argon2 aria bf blake2 camellia cast idea md4 mdc2 ocb rc2 rc4 rmd160 seed siv sm2 sm3 sm4 whirlpool""".split()

CMAKE_OPTIONS = {
    # A cross build cannot try poll(), and would use select(), which fails with more than 1,024 descriptors.
    "curl": """HTTP_ONLY=ON BUILD_CURL_EXE=OFF BUILD_LIBCURL_DOCS=OFF ENABLE_MANUAL=OFF CURL_USE_OPENSSL=ON
        CURL_DISABLE_OPENSSL_AUTO_LOAD_CONFIG=ON CURL_CA_BUNDLE=none CURL_CA_PATH=none ENABLE_THREADED_RESOLVER=ON
        ENABLE_IPV6=ON ENABLE_UNIX_SOCKETS=OFF CURL_ZLIB=OFF CURL_BROTLI=OFF CURL_ZSTD=OFF USE_NGHTTP2=OFF
        USE_LIBIDN2=OFF CURL_USE_LIBPSL=OFF CURL_USE_LIBSSH2=OFF CURL_DISABLE_ALTSVC=ON CURL_DISABLE_COOKIES=ON
        CURL_DISABLE_DOH=ON CURL_DISABLE_HSTS=ON CURL_DISABLE_NETRC=ON CURL_DISABLE_NTLM=ON HAVE_POLL_FINE=1""",
    "fmt": "FMT_DOC=OFF FMT_TEST=OFF",
    "spdlog": "SPDLOG_FMT_EXTERNAL=ON SPDLOG_BUILD_EXAMPLE=OFF SPDLOG_BUILD_TESTS=OFF",
    "mimalloc": "MI_BUILD_SHARED=OFF MI_BUILD_OBJECT=OFF MI_BUILD_TESTS=OFF MI_INSTALL_TOPLEVEL=ON MI_NO_OPT_ARCH=ON",
    "prometheus-cpp": """ENABLE_PULL=OFF ENABLE_PUSH=OFF ENABLE_COMPRESSION=OFF ENABLE_TESTING=OFF
        USE_THIRDPARTY_LIBRARIES=OFF""",
}


@dataclass(frozen=True)
class Target:
    architecture: str
    root: Path   # Debian's packages are unpacked here.

    @property
    def processor(self) -> str:
        return PROCESSORS[self.architecture]

    @property
    def triplet(self) -> str:
        return f"{self.processor}-linux-gnu"

    @property
    def prefix(self) -> Path:
        return self.root / "built"


def openssl_commands(source: Path, target: Target) -> list[list[str]]:
    # The program contains its prefix, so the real one is given only to the installation.
    return [["perl", f"{source}/Configure", f"linux-{target.processor}", f"--cross-compile-prefix={target.triplet}-",
             "--prefix=/", "--libdir=lib", "--openssldir=/usr/lib/ssl", "enable-ec_nistp_64_gcc_128",
             *(f"no-{part}" for part in OPENSSL_WITHOUT), f"CFLAGS={FLAGS}"],
            ["make", JOBS, "build_libs"], ["make", f"DESTDIR={target.prefix}", "install_dev"]]


def cmake_commands(name: str, source: Path, target: Target) -> list[list[str]]:
    options = ["CMAKE_BUILD_TYPE=Release", "BUILD_SHARED_LIBS=OFF", "BUILD_TESTING=OFF", "CMAKE_SYSTEM_NAME=Linux",
               f"CMAKE_SYSTEM_PROCESSOR={target.processor}", f"CMAKE_C_COMPILER={target.triplet}-gcc",
               f"CMAKE_CXX_COMPILER={target.triplet}-g++", f"CMAKE_INSTALL_PREFIX={target.prefix}",
               f"CMAKE_PREFIX_PATH={target.prefix}", "CMAKE_INSTALL_LIBDIR=lib",
               *(f"CMAKE_{language}_FLAGS_RELEASE={FLAGS} -DNDEBUG" for language in ("C", "CXX")),
               *CMAKE_OPTIONS[name].split()]
    commands = [["cmake", "-GNinja", str(source), *(f"-D{option}" for option in options)], ["ninja", JOBS, "install"]]
    if name == "mimalloc":
        # apps/influxd_meta/allocator.cc replaces this form of operator new.
        commands.append([f"{target.triplet}-objcopy", "--weaken-symbol=_Znwm", f"{target.prefix}/lib/libmimalloc.a"])
    return commands


def build(name: str, source: Path, target: Target) -> None:
    """Installs a library below the target's prefix, unless it is there. An interrupted build continues."""
    commands = openssl_commands(source, target) if name == "openssl" else cmake_commands(name, source, target)
    # The name of the source's folder contains its version.
    recipe = hashlib.sha256(repr(commands).replace(JOBS, "").encode()).hexdigest()[:16]
    stamp, work = target.root / "stamps" / name, target.root / "work" / f"{name}-{recipe}"
    if stamp.exists() and stamp.read_text() == recipe:
        return
    print(f"building {name} for {target.architecture}", file=sys.stderr)
    stamp.unlink(missing_ok=True)
    work.mkdir(parents=True, exist_ok=True)
    with (work / "log").open("w") as log:
        for step, command in enumerate(commands):
            # OpenSSL would compile everything again after a second Configure.
            if step == 0 and (work / "configured").exists():
                continue
            if subprocess.run(command, cwd=work, stdout=log, stderr=log, check=False).returncode != 0:
                raise SystemExit(f"cannot build {name} for {target.architecture}; see {log.name}")
            (work / "configured").touch()
    stamp.write_text(recipe)
    shutil.rmtree(work)
