# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Hooks for MkDocs: the menu, the rendering of pages, and the text for the search.

The pages are CommonMark, as on GitHub. The parser of MkDocs is not: it ends a numbered list at the first block of code.
These hooks therefore render them with markdown-it.
"""
import collections
import importlib
import json
import posixpath
import re
from pathlib import Path
from typing import Any

# Imported by name, so that the type checker runs on machines that do not build the site.
PARSER = importlib.import_module("markdown_it").MarkdownIt("commonmark").enable("table")
#: One entry for each heading of each page, as theme/search.js reads them.
SECTIONS: list[dict[str, Any]] = []
#: The search multiplies a section's score by the weight of its part of the menu. The parts with tasks have 1.
PART_WEIGHTS = {"Evaluate": 0.7, "Reference": 0.55, "Internals": 0.25, "Develop": 0.25}
#: For the changelog, and for pages outside the menu, such as the decisions.
BACKGROUND_WEIGHT = 0.2


def menu_of(pages: str, folder: str) -> dict[str, list[dict[str, str]]]:
    """Each heading of the folder's index becomes a part of its menu, with the links that begin its list items."""
    index = Path(pages, folder, "README.md").read_text(encoding="utf-8")
    return {part.splitlines()[0]: [{title: posixpath.normpath(f"{folder}/{path}")}
                                   for title, path in re.findall(r"(?m)^- \[(.+?)\]\((.+?)\)", part)]
            for part in index.split("\n## ")[1:]}


def on_config(config: Any) -> None:
    """MkDocs has one menu. The theme shows the operators' parts of it, or the contributors'."""
    manual, internals = (menu_of(config["docs_dir"], folder) for folder in ("docs", "docs/internals"))
    config["nav"] = [{title: pages} for title, pages in (manual | internals).items()]
    config["extra"]["internal_parts"] = list(internals)


def site_link(target: str) -> str:
    if re.match(r"[a-z]+:", target):
        return target
    path, mark, anchor = target.partition("#")
    path = re.sub(r"README\.md$|(?<=/)$", "index.md", path)
    return re.sub(r"\.md$", ".html", path) + mark + anchor


def plain_text(token: Any) -> str:
    if token.type == "inline":
        return "".join(" " if child.type == "softbreak" else child.content for child in token.children)
    return str(token.content) if token.type == "fence" else ""


def weight_of(page: Any) -> float:
    if page.parent is None or page.url.startswith("CHANGELOG"):
        return BACKGROUND_WEIGHT
    return PART_WEIGHTS.get(page.parent.title, 1)


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """Leaves the page's HTML and headings in `page.meta` for the theme, and gives MkDocs nothing to parse."""
    tokens = PARSER.parse(markdown)
    title = plain_text(tokens[1])
    headings = []
    uses: collections.Counter[str] = collections.Counter()
    for position, token in enumerate(tokens):
        if token.type == "heading_open":
            heading = plain_text(tokens[position + 1])
            # GitHub's rule, because the programs print these anchors.
            name = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
            anchor = f"{name}-{uses[name]}" if uses[name] else name
            uses[name] += 1
            token.attrSet("id", anchor)
            SECTIONS.append({"url": f"{page.url}#{anchor}", "page": title, "heading": heading, "text": "",
                             "names": [], "weight": weight_of(page)})
            if token.tag == "h2":
                headings.append((anchor, heading))
        elif tokens[position - 1].type != "heading_open" and (text := plain_text(token)):
            SECTIONS[-1]["text"] += text + " "
            # A table's row defines the key, flag or metric in its first cell.
            if tokens[position - 2].type == "tr_open":
                SECTIONS[-1]["names"] += [each.content.lower() for each in token.children if each.type == "code_inline"]
        for child in token.children or ():
            if child.type == "link_open":
                child.attrSet("href", site_link(child.attrGet("href")))
    page.meta.update(title=title, headings=headings, html=PARSER.renderer.render(tokens, PARSER.options, {}))
    return ""


def on_post_build(config: Any) -> None:
    """Writes a script, because a page that was opened from a file may not fetch JSON."""
    Path(config["site_dir"], "sections.js").write_text(f"const SECTIONS = {json.dumps(SECTIONS)};\n", encoding="utf-8")
