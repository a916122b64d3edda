# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Finds the files that a test builds, runs and reads, without building it, and digests them into its result's key.

The search starts at the test's command. It follows Ninja's graph, includes, imports, and the paths that scripts name.
"""
import ast
import fnmatch
import functools
import hashlib
import itertools
import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

#: The product and its build. Unit tests and simulators count only where they are compiled.
PRODUCT = re.compile(r"(?!.*(_test\.cc|\.md)$|src/testing/sim/.*\.(cc|h)$)"
                     r"((src|apps|engine|include|proto|cmake)/|CMake|dev$)")
#: The product's files that the search can trace to a program. The others are inputs of every test.
TRACED = re.compile(r"(src|apps)/(.*\.(cc|h)$|.*/CMakeLists\.txt$|admin/ui/)")
#: Naming a folder does not name these files in it: a module path is a folder too, and packages only copy the pages.
NAMED_SINGLY = re.compile(r".*\.md$|scripts/|bench/|docs/(?!.*\.yaml$)"
                          r"|(src|tests)/.*(\.(py|cc|h)|/CMakeLists\.txt|/run)$")
#: Naming the top folder does not name these files. The containers' tests copy deploy/, but run no playbook.
NOT_BY_TOP_FOLDER = ("deploy/ansible/", "tests/")
#: These variables count by the content that they name, and the other ALMANAC_ variables by their value.
PATH_VARIABLES = re.compile(r"ALMANAC_(DATA_NODE|REFERENCE_\w+|PACKAGES|TELEGRAF)")
#: A path with an anchor, as in "page.md#heading", is a citation, and matches no file.
WORD = re.compile(r"[\w.*/#-]+")
INCLUDE = re.compile(r'(?m)^#include ["<](?:\.\./)*(.+?)[">]')


def _strings(node: ast.AST) -> Iterator[str]:
    """The strings outside docstrings. The pieces of join(x, "a", "b") and of x / "a" / "b" become one path."""
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
    elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
        return
    pieces = list(ast.iter_child_nodes(node))
    is_path = isinstance(node, ast.Call) and (
        getattr(node.func, "attr", getattr(node.func, "id", "")) in ("join", "joinpath", "Path"))
    while isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div):
        pieces = [node.left, node.right, *(pieces[1:] if is_path else [])]
        node, is_path = node.left, True
    for joins, group in itertools.groupby(pieces, lambda piece: is_path and isinstance(piece, ast.Constant)):
        texts = [text for piece in group for text in _strings(piece)]
        yield from ["/".join(texts)] if joins else texts


def _digest(path: Path) -> str:
    if path.is_dir():
        return repr([(each.name, _digest(each)) for each in sorted(path.iterdir())])
    if not path.is_file():
        return "missing"
    with path.open("rb") as file:
        return f"{hashlib.file_digest(file, 'sha256').hexdigest()} {path.stat().st_mode & 0o100}"


def _hash(lines: Iterable[str]) -> str:
    return hashlib.sha256("\n".join(lines).encode()).hexdigest()[:20]


class Checkout:
    """The files that Git does not ignore, committed or not, as they are now. Paths are relative to the root."""

    def __init__(self, root: Path) -> None:
        self.root = root
        listed = subprocess.check_output(["git", "ls-files", "-zco", "--exclude-standard"], cwd=root, text=True)
        self._stamps = {path: stamp for path in listed.split("\0")[:-1] if (stamp := self._stamp(path))}
        self.files = {path: _digest(root / path) for path in self._stamps}
        product = set(filter(PRODUCT.match, self.files))
        self._traced = set(filter(TRACED.match, product))
        self._common = product - self._traced
        self._common_key = _hash(f"{path} {self.files[path]}" for path in sorted(self._common))
        self._edges: dict[str, set[str]] = defaultdict(set)
        self._by_name: dict[str, set[str]] = defaultdict(set)
        self._folders: dict[str, set[str]] = defaultdict(set)
        self.modules: dict[str, set[str]] = defaultdict(set)
        for path in self.files:
            file = Path(path)
            self._by_name[file.name].add(path)
            if file.suffix == ".py":
                self.modules[file.parent.name if f"{file.parent}/__init__.py" in self.files else file.stem].add(path)
            if not NAMED_SINGLY.match(path):
                for folder in file.parents[:-2 if path.startswith(NOT_BY_TOP_FOLDER) else -1]:
                    self._folders[str(folder)].add(path)

    def _stamp(self, path: str) -> int:
        try:
            return os.stat(f"{self.root}/{path}").st_mtime_ns
        except OSError:
            return 0

    def has_changed(self, inputs: Iterable[str]) -> bool:
        return any(self._stamp(path) != self._stamps[path] for path in self._common.union(inputs))

    def has_changed_since(self, inputs: Iterable[str], nanoseconds: int) -> bool:
        return any(self._stamps[path] >= nanoseconds for path in self._common.union(inputs))

    @functools.cache
    def text(self, path: str) -> str:
        return (self.root / path).read_text("utf-8", "replace") if (self.root / path).is_file() else ""

    def add_build(self, build: str) -> None:
        """Learns what each file of a configured tree is made from, and the paths that are compiled into it."""
        def paths(words: str) -> list[str]:
            return [os.path.join(build, word).removeprefix(f"{self.root}/")
                    for word in words.replace("|", "").split()]

        for outputs, inputs, settings in re.findall(r"(?m)^build (.+?): \S+(.*)((?:\n .*)*)",
                                                    self.text(f"{build}/build.ninja")):
            defined = re.findall(rf'=\\"{re.escape(str(self.root))}/(.+?)\\"', settings)
            for output in paths(outputs):
                self._edges[output].update(paths(inputs), *map(self._at, defined))

    def _at(self, path: str) -> set[str]:
        path = os.path.normpath(path)
        if "*" in path:
            return set(fnmatch.filter(self.files, path)) if re.match(r"\w+/", path) else set()
        return {path} if path in self.files or path in self._edges else self._folders.get(path, set())

    def _named_by_python(self, path: str) -> Iterator[str]:
        tree = ast.parse(self.text(path), path)
        for node in ast.walk(tree):
            if isinstance(node, ast.Import | ast.ImportFrom):
                for name in [node.module or ""] if isinstance(node, ast.ImportFrom) else [n.name for n in node.names]:
                    yield from self.modules.get(name.split(".")[0], ())
        folders = [str(folder) for folder in Path(path).parents if folder.name != "scripts"]
        for word in {word.strip("/") for text in _strings(tree) for word in WORD.findall(text)
                     if word == text or "/" in word or "." in word}:
            name = os.path.basename(word)
            if re.fullmatch(r"\*?\.(md|cc|h|py|sh|json|txt|yaml)", word):  # As in f"{name}.cc".
                yield from self._at(f"{'docs' if word.endswith('.md') else os.path.dirname(path)}/*{word}")
            elif "*" in word:
                yield from self._at(word)
            elif re.search(r"\w", word):
                found = {file for folder in folders for file in self._at(f"{folder}/{word}")}
                # A page or a script whose folder is computed is known only by its name.
                yield from found or filter(NAMED_SINGLY.match, self._by_name.get(name if "." in name else "", ()))
                if re.search("[-_]", name):
                    yield f"program:{name}"

    def _named_by_commands(self, text: str, folder: str = ".") -> set[str]:
        words = WORD.findall(re.sub(r"(?m)^\s*#.*|\$\{?\w+\}?", "", text))
        return {path for word in words if "/" in word and re.search(r"\w", word)
                for path in self._at(word.strip("/")) | self._at(f"{folder}/{word}")}

    @functools.cache
    def _named_by(self, path: str) -> set[str]:
        if re.search(r"/Unity/.*\.cxx$|/cmake_pch\.hxx$", path) or path in self.files and path.endswith((".cc", ".h")):
            names = [os.path.normpath(name) for name in INCLUDE.findall(self.text(path))]
            included = {file for name in names for file in self._by_name.get(os.path.basename(name), ())
                        if f"{self.root}/{file}".endswith(name)}
            return included | {str(folder / "CMakeLists.txt") for folder in Path(path).parents}
        # Messages name dev and scripts/setup, which name everything. The files of deploy/ run without the checkout.
        if path not in self.files or path in ("dev", "scripts/setup") or path.startswith("deploy/"):
            return self._edges.get(path, set())
        text = self.text(path)
        if path.endswith(".py") or re.match(r"#!.*python", text):
            return set(self._named_by_python(path))
        if path.endswith(".md"):
            return self._named_by_commands("".join(re.findall(r"(?s)```(?:sh|bash)\b(.*?)```", text)))
        if path == "cmake/packages.cmake":
            packaged = self._named_by_commands(text) | self._at("packaging") | {"LICENSE", "NOTICE", ".dockerignore"}
            return {file for file in packaged if not file.endswith(".md")}
        return self._named_by_commands(text, os.path.dirname(path)) if text.startswith("#!") else set()

    @functools.cache
    def _reached_from(self, start: str, build: str) -> set[str]:
        seen, pending = set[str](), {start}
        while pending:
            seen |= pending
            pending = set().union(*(self._named_by(path.replace("program:", f"{build}/tests/"))
                                    for path in pending)) - seen
        return {path for path in seen if path in self.files and path != "scripts/setup"}

    def inputs(self, command: Iterable[str], build: str) -> set[str]:
        """The files that a command with relative paths needs, besides the common ones."""
        pending: set[str] = set()
        words = WORD.findall(" ".join(command))
        for word in words:
            pending.update(self._at(word), self.modules.get(word, ()) if word.endswith("_test") else ())
            if word.startswith(f"{build}/bundle/"):
                pending.add("cmake/packages.cmake")
        # A script can start any program of the build, also one that its command does not name.
        is_compiled = words[0].startswith(f"{build}/") and words[0] in self._edges
        return set().union(() if is_compiled else self._traced, *(self._reached_from(path, build) for path in pending))

    @functools.cache
    def _variable(self, name: str, value: str) -> tuple[set[str], str]:
        """The files that may read the variable, and what it stands for."""
        readers = {path for path in self.files if name in self.text(path) and not path.endswith((".md", ".txt"))}
        if not value or not PATH_VARIABLES.fullmatch(name):
            return readers, value
        # The migration test also runs the reference's other programs, if they are beside its data node.
        beside = sorted(Path(value).parent.glob("influxd-*")) if name == "ALMANAC_DATA_NODE" else []
        return readers, " ".join(map(_digest, [Path(value), *beside]))

    def key(self, definition: str, inputs: set[str], variables: Mapping[str, str]) -> str:
        lines = [definition, self._common_key,
                 *(f"{path} {self.files[path]}" for path in sorted(inputs - self._common))]
        for name, value in sorted(variables.items()):
            if name.startswith("ALMANAC_"):
                readers, meaning = self._variable(name, value)
                if name in definition or not readers.isdisjoint(inputs):
                    lines.append(f"{name}={meaning}")
            elif re.match(r"INFLUX|GTEST_|\w+SAN_OPTIONS$", name):
                lines.append(f"{name}={value}")
        return _hash(lines)
