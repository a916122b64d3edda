# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Builds the manual's site, follows its links, and searches it in Chromium from the files."""
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts/lib"))
from browser import Browser  # noqa: E402

#: What an operator types, and the start of the first result.
SEARCHES = {
    "backup": "Back up",
    "restore": "Restore databases",
    "no leader": "Troubleshooting: There is no leader",
    "lost quorum": "Recover the meta servers: Recover from a lost quorum",
    "forgot admin password": "Routine tasks: Reset a forgotten admin password",
    "replication factor": "Routine tasks: Change the replication factor",
    "rollback": "Routine tasks: Roll back an upgrade",
    "uninstall": "Routine tasks: Uninstall",
    "grafana": "Routine tasks: Connect Grafana",
    "prometheus": "Set up a production cluster: Set up Prometheus",
    "upgrade": "Upgrade",
    "install": "Install",
    "add data node": "Move shards and change data nodes: Add a data node",
    "remove meta server": "Run the meta servers: Remove a server",
    "replace dead node": "Replace a dead host",
    "disk full": "Troubleshooting: The disk is full",
    "renew cert": "Security: Renew a certificate",
    "enable ssl": "Security: Turn on TLS",
    "enable authentication": "Security: Turn on authentication",
    "s3 backup": "Backups in a bucket",
    "slow query": "Troubleshooting: A query fails or is slow",
    "ports": "Overview: Ports",
    "alerts": "Monitoring: Alerts and dashboard",
    "how do I move a shard": "Move shards and change data nodes: Move one shard",
    "server does not start": "Troubleshooting: A server does not start",
}


class Site(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = Path(cls.enterClassContext(tempfile.TemporaryDirectory())).resolve() / "site"
        subprocess.run([ROOT / "scripts/build_site", cls.site], check=True)
        cls.browser = cls.enterClassContext(Browser())

    def search(self, text):
        self.browser.driver.get((self.site / "docs/overview.html").as_uri())
        self.browser.script("document.querySelector('input').focus()")
        self.browser.press(text, "\n")
        self.browser.wait("the results", lambda: any(self.browser.texts("#results")))
        self.assertEqual(self.browser.errors(), [])
        return self.browser.texts("#results a")

    def test_every_link_has_its_target_and_no_page_needs_the_network(self):
        pages = {path: path.read_text() for path in self.site.rglob("*.html")}
        self.assertGreater(len(pages), len(list(ROOT.glob("docs/*.md"))))
        broken = []
        for path, html in pages.items():
            for tag, name, anchor in re.findall(r'<(\w+) [^>]*?(?:href|src)="([^"#]*)#?([^"]*)"', html):
                if tag == "a" and name.startswith("https://"):
                    continue
                target = (path.parent / name).resolve() if name else path
                if not target.is_file() or anchor and f'id="{anchor}"' not in pages[target]:
                    broken.append((path.name, name, anchor))
        self.assertEqual(broken, [])

    def test_operators_and_contributors_each_have_their_own_menu(self):
        def menu(page):
            self.browser.driver.get((self.site / page).as_uri())
            return self.browser.texts("nav summary"), self.browser.texts("nav .other")

        for page in ("docs/internals/index.html", "docs/internals/decisions/0002-immutable-state.html",
                     "CONTRIBUTING.html"):
            self.assertEqual(menu(page), (["Internals", "Develop"], ["Almanac manual"]), page)
        for page in ("docs/index.html", "docs/backup.html", "search.html"):
            parts, other = menu(page)
            self.assertEqual((parts[0], parts[-1], other), ("Essentials", "Reference", ["Notes for contributors"]),
                             page)

    def test_the_page_of_the_api_has_every_route(self):
        page = (self.site / "docs/http_api.html").read_text()
        self.assertEqual(page.count("<h4"),
                         sum(path.read_text().count("operationId:") for path in ROOT.glob("docs/openapi*.yaml")))
        self.assertRegex(page, r"POST /drain</h4>\n.*\n<ul>\n.*Rebalance.*\n(<li>.*\n)*<li><code>node</code>.*required")

    def test_a_block_of_code_stays_in_its_numbered_step(self):
        self.browser.driver.get((self.site / "docs/production.html").as_uri())
        self.assertIn("ansible-playbook", self.browser.texts("#steps ~ ol > li:nth-child(3) pre")[0])

    def test_search_finds_words_and_exact_names(self):
        self.assertIn("Data nodes: A DELETE can deadlock a shard", self.search("deadlocked deletes")[:3])
        self.assertIn("Configuration: Shard jobs", self.search("merge-write-rate")[:2])

    def test_an_operators_search_puts_the_task_first(self):
        for text, expected in SEARCHES.items():
            with self.subTest(text):
                self.assertRegex(self.search(text)[0], f"^{expected}(:|$)")

    def test_search_takes_any_text(self):
        for text in ("zzzz: ^~ <qqqq>", "*"):
            self.assertEqual(self.search(text), [])


if __name__ == "__main__":
    unittest.main()
