# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy, and caches each result by the content of the file and of everything that it includes.

The compile commands come from build/lint, a tree that is configured without precompiled headers and is never compiled.
Sources that the build compiles as one unit are checked as one, because the libraries' headers take half of the time.
"""
import functools
import hashlib
import json
import os
import re
import shlex
import subprocess
import tempfile
from pathlib import Path

from lint_files import BUILD, CACHE, ROOT, Job, exempt_files, output_of, run_tool

TIDY = "clang-tidy-22"
SCAN = "clang-scan-deps-22"
HEADER_SUFFIXES = (".h", ".hpp")
DIAGNOSTIC = re.compile(r"^(?=\S+:\d+:\d+: (?:warning|error): )", re.M)
PLAIN_COMMENT = re.compile(rb"^ *//(?!.*NOLINT)[ -[\]-~]*$", re.M)
#: The analyzer needs about five seconds for each test, and a job must end well within the tools' timeout.
TESTS_PER_JOB_MAX = 150


def relative(path: str) -> str:
    """Paths inside the checkout become relative, so that all checkouts share one cache."""
    return os.path.normpath(path).removeprefix(f"{ROOT}/")


def configured_sources() -> tuple[dict[str, list[str]], dict[str, str]]:
    """Maps each source that CMake knows to its preprocessor and language flags, and to the unit that compiles it."""
    if not (BUILD / "build.ninja").exists():
        output_of("cmake", "-S", ROOT, "-B", BUILD, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
                  "-DCMAKE_UNITY_BUILD=ON", "-DCMAKE_UNITY_BUILD_BATCH_SIZE=32", "-DALMANAC_PRECOMPILE=OFF")
    output_of("ninja", "-C", BUILD, "build.ninja")
    generated = re.findall(r"^(gen/\S+\.h): CUSTOM_COMMAND", output_of("ninja", "-C", BUILD, "-t", "targets", "all"),
                           re.M)
    if generated:
        output_of("ninja", "-C", BUILD, *generated)
    flags: dict[str, list[str]] = {}
    units: dict[str, str] = {}
    for entry in json.loads((BUILD / "compile_commands.json").read_text("utf-8")):
        words = shlex.split(entry["command"].replace(" -isystem ", " -isystem"))
        unit = entry["file"]
        sources = re.findall(r'^#include "(.+)"', Path(unit).read_text("utf-8"), re.M) if "/Unity/" in unit else [unit]
        for source in map(relative, sources):
            flags.setdefault(source, [word for word in words if word.startswith(("-I", "-isystem", "-D", "-std"))])
            units.setdefault(source, unit)
    return flags, units


@functools.cache
def included_names(path: str) -> set[str]:
    file = ROOT / path
    text = file.read_text("utf-8", "replace") if file.is_file() else ""
    return set(re.findall(r'^#include ["<](?:.*/)?(.+?)[">]', text, re.M))


@functools.cache
def gcc_headers() -> str:
    """By itself, clang would take the standard library of Debian's older GCC."""
    return f"--gcc-install-dir={Path(output_of('g++', '-print-libgcc-file-name').strip()).resolve().parent}"


def flags_for(path: str, known: dict[str, list[str]]) -> list[str]:
    """A file without a compile command borrows that of the nearest source, preferably one that includes it."""
    def closeness(source: str) -> tuple[bool, int]:
        return Path(path).name in included_names(source), len(os.path.commonprefix([source, path]))

    flags = known[path] if path in known else [*known[max(known, key=closeness)], f"-I{ROOT}/include"]
    return [*flags, gcc_headers(), "-w", "-xc++"]   # Warnings are the compiler's job.


def scan_includes(flags: dict[str, list[str]]) -> dict[str, list[str]]:
    """Maps each file to all files that it reads. A file that cannot be preprocessed is left out."""
    with tempfile.NamedTemporaryFile("w", suffix=".json") as database:
        json.dump([{"directory": str(ROOT), "file": path, "arguments": ["c++", *words, "-c", path, "-o", path]}
                   for path, words in flags.items()], database)
        database.flush()
        rules = run_tool(SCAN, f"-compilation-database={database.name}").stdout.replace("\\\n", " ")
    return {words[0].rstrip(":"): [relative(os.path.realpath(word)) for word in words[1:]]
            for words in map(str.split, rules.splitlines()) if words}


def code_of(text: bytes) -> bytes:
    """The text with its plain comment lines emptied. No enabled check reads those."""
    return PLAIN_COMMENT.sub(b"", text)


@functools.cache
def digest_of(path: str) -> str:
    return hashlib.sha256(code_of((ROOT / path).read_bytes())).hexdigest()


def cache_file(path: str, flags: list[str], inputs: list[str], tool: str) -> Path:
    settings = [str(file) for folder in Path(path).parents if (ROOT / (file := folder / ".clang-tidy")).is_file()]
    parts = [tool, path, *(flag.replace(str(ROOT), "") for flag in flags),
             *(f"{file} {digest_of(file)}" for file in [relative(__file__), *settings, *inputs])]
    return CACHE / hashlib.sha256("\n".join(parts).encode()).hexdigest()


def run_tidy(command: list[str], paths: list[str], flags: list[str]) -> subprocess.CompletedProcess[str]:
    if len(paths) == 1:
        return run_tool(*command, paths[0], "--", *flags)
    # With this name, the analyzer treats the included sources like the main file.
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", dir=BUILD, prefix="UnifiedSource", suffix=".cc") as unit:
        unit.writelines(f'#include "{ROOT / path}"  // NOLINT(bugprone-suspicious-include)\n' for path in paths)
        unit.flush()
        return run_tool(*command, unit.name, "--", *flags)


def needs_own_run(path: str) -> bool:
    """clang-tidy looks for unused namespace aliases, and for a folder's own settings, only by the main file."""
    text = (ROOT / path).read_text("utf-8", "replace")
    has_unused_alias = any(f"{alias}::" not in text for alias in re.findall(r"\bnamespace (\w+) =", text))
    return has_unused_alias or any((ROOT / folder / ".clang-tidy").is_file() for folder in Path(path).parents[:-1])


def tidy(command: list[str], paths: list[str], flags: list[str], cached: Path | None, exempt: set[str]) -> list[str]:
    """The cache holds the diagnostics of exempt headers too, so it does not depend on the list of exempt files."""
    if cached and cached.exists():
        output = cached.read_text("utf-8")
    else:
        done = run_tidy(command, paths, flags)
        output = done.stdout.replace(f"{ROOT}/", "")
        if done.returncode != 0:
            return [f"{output}{done.stderr}{' '.join(paths)}: clang-tidy failed with status {done.returncode}"]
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


def split_by_tests(group: list[str]) -> list[list[str]]:
    parts: list[list[str]] = [[]]
    in_part = 0
    for path in group:
        tests = len(re.findall(r"^TEST", (ROOT / path).read_text("utf-8", "replace"), re.M))
        if parts[-1] and in_part + tests > TESTS_PER_JOB_MAX:
            parts.append([])
            in_part = 0
        parts[-1].append(path)
        in_part += tests
    return parts


def jobs(paths: list[str], analyzes: bool = False) -> list[Job]:
    """One job per unit of sources, and one per header that none of these sources includes."""
    known, units = configured_sources()
    flags = {path: flags_for(path, known) for path in paths}
    inputs = scan_includes(flags)
    covered = {file for path in inputs if not path.endswith(HEADER_SUFFIXES) for file in inputs[path] if file != path}
    command = [TIDY, "--quiet", "--header-filter=.*", "--warnings-as-errors=-*"]
    if not analyzes:
        command.append("--checks=-clang-analyzer-*")
    tool = " ".join([output_of(TIDY, "--version").splitlines()[0], *command])
    exempt = exempt_files()
    groups: dict[str, list[str]] = {}
    for path in paths:
        if path not in covered:
            groups.setdefault(path if needs_own_run(path) else units.get(path, path), []).append(path)

    def job(group: list[str]) -> Job:
        first, cached = group[0], None
        if all(path in inputs for path in group):
            cached = cache_file(first, flags[first], sorted({file for path in group for file in inputs[path]}), tool)
        return functools.partial(tidy, command, group, flags[first], cached, exempt)

    parts = [part for group in groups.values() for part in (split_by_tests(group) if analyzes else [group])]
    return [job(part) for part in sorted(parts, key=len, reverse=True)]
