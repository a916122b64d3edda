# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy, and caches each result by the content of the file and of everything that it includes.

The compile commands come from build/lint, a tree that is configured without unity builds and precompiled headers
and is never compiled.
"""
import functools
import hashlib
import json
import os
import re
import shlex
import tempfile
from pathlib import Path

from lint_files import BUILD, CACHE, ROOT, Job, exempt_files, output_of, run_tool

TIDY = "clang-tidy-19"
SCAN = "clang-scan-deps-19"
HEADER_SUFFIXES = (".h", ".hpp")
DIAGNOSTIC = re.compile(r"^(?=\S+:\d+:\d+: (?:warning|error): )", re.M)


def relative(path: str) -> str:
    """Paths inside the checkout become relative, so that all checkouts share one cache."""
    return os.path.normpath(path).removeprefix(f"{ROOT}/")


def configured_flags() -> dict[str, list[str]]:
    """Maps each source that CMake knows to its preprocessor and language flags."""
    if not (BUILD / "build.ninja").exists():
        output_of("cmake", "-S", ROOT, "-B", BUILD, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
                  "-DCMAKE_UNITY_BUILD=OFF", "-DALMANAC_PRECOMPILE=OFF")
    output_of("ninja", "-C", BUILD, "build.ninja")
    generated = re.findall(r"^(gen/\S+\.h): CUSTOM_COMMAND", output_of("ninja", "-C", BUILD, "-t", "targets", "all"),
                           re.M)
    if generated:
        output_of("ninja", "-C", BUILD, *generated)
    flags: dict[str, list[str]] = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_text("utf-8")):
        words = shlex.split(entry["command"].replace(" -isystem ", " -isystem"))
        flags.setdefault(relative(entry["file"]), [w for w in words if w.startswith(("-I", "-isystem", "-D", "-std"))])
    return flags


@functools.cache
def included_names(path: str) -> set[str]:
    file = ROOT / path
    text = file.read_text("utf-8", "replace") if file.is_file() else ""
    return set(re.findall(r'^#include ["<](?:.*/)?(.+?)[">]', text, re.M))


def flags_for(path: str, known: dict[str, list[str]]) -> list[str]:
    """A file without a compile command borrows that of the nearest source, preferably one that includes it."""
    def closeness(source: str) -> tuple[bool, int]:
        return Path(path).name in included_names(source), len(os.path.commonprefix([source, path]))

    flags = known[path] if path in known else [*known[max(known, key=closeness)], f"-I{ROOT}/include"]
    return [*flags, "-w", "-xc++"]   # Warnings are the compiler's job.


def scan_includes(flags: dict[str, list[str]]) -> dict[str, list[str]]:
    """Maps each file to all files that it reads. A file that cannot be preprocessed is left out."""
    with tempfile.NamedTemporaryFile("w", suffix=".json") as database:
        json.dump([{"directory": str(ROOT), "file": path, "arguments": ["c++", *words, "-c", path, "-o", path]}
                   for path, words in flags.items()], database)
        database.flush()
        rules = run_tool(SCAN, f"-compilation-database={database.name}").stdout.replace("\\\n", " ")
    return {words[0].rstrip(":"): [relative(os.path.realpath(word)) for word in words[1:]]
            for words in map(str.split, rules.splitlines()) if words}


@functools.cache
def digest_of(path: str) -> str:
    return hashlib.sha256((ROOT / path).read_bytes()).hexdigest()


def cache_file(path: str, flags: list[str], inputs: list[str], version: str) -> Path:
    settings = [str(file) for folder in Path(path).parents if (ROOT / (file := folder / ".clang-tidy")).is_file()]
    parts = [version, path, *(flag.replace(str(ROOT), "") for flag in flags),
             *(f"{file} {digest_of(file)}" for file in [relative(__file__), *settings, *inputs])]
    return CACHE / hashlib.sha256("\n".join(parts).encode()).hexdigest()


def tidy(path: str, flags: list[str], cached: Path | None, exempt: set[str]) -> list[str]:
    """The cache holds the diagnostics of exempt headers too, so it does not depend on the list of exempt files."""
    if cached and cached.exists():
        output = cached.read_text("utf-8")
    else:
        done = run_tool(TIDY, "--quiet", "--header-filter=.*", "--warnings-as-errors=-*", path, "--", *flags)
        output = done.stdout.replace(f"{ROOT}/", "")
        if done.returncode != 0:
            return [f"{output}{done.stderr}{path}: clang-tidy failed with status {done.returncode}"]
        if cached:
            CACHE.mkdir(parents=True, exist_ok=True)
            with tempfile.NamedTemporaryFile("w", encoding="utf-8", dir=CACHE, delete=False) as file:
                file.write(output)
            os.replace(file.name, cached)
    findings = []
    for diagnostic in filter(str.strip, DIAGNOSTIC.split(output)):
        place = relative(diagnostic.split(":")[0])
        if place not in exempt and not place.startswith(("/", "build/")):
            findings.append(diagnostic)
    return findings


def jobs(paths: list[str]) -> list[Job]:
    """One job per source, and one per header that none of these sources includes."""
    known = configured_flags()
    flags = {path: flags_for(path, known) for path in paths}
    inputs = scan_includes(flags)
    covered = {file for path in inputs if not path.endswith(HEADER_SUFFIXES) for file in inputs[path] if file != path}
    version = output_of(TIDY, "--version").splitlines()[0]
    exempt = exempt_files()
    return [functools.partial(tidy, path, flags[path],
                              cache_file(path, flags[path], inputs[path], version) if path in inputs else None, exempt)
            for path in paths if path not in covered]
