# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The web console in a browser, against real servers. With --nodes real, the data nodes are real too."""
import base64
import contextlib
import json
import os
import ssl
import sys
import time
import unittest
from unittest import mock

from selenium.webdriver.common.keys import Keys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "data_nodes/kits"))

import scenario  # noqa: E402
import access_kit as kit  # noqa: E402
import wire  # noqa: E402
from browser import Browser  # noqa: E402
from scenario import DAY, START, data_node, harness, pc  # noqa: E402
from certificate_kit import self_signed  # noqa: E402
from tool_kit import on_terminal  # noqa: E402

MARKUP = "<img src=x onerror=alert(1)>"
META, DATA = '[aria-label="Meta servers"] tbody tr', '[aria-label="Data nodes"] tbody tr'


def with_consoles(size=3, **settings):
    cluster = scenario.Cluster(size, {"gossip-frequency": "250ms", **settings})
    for node in cluster.nodes:
        node.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
    return cluster


def fill(cluster, name, copies, days):
    cluster.create_database(name, copies)
    for day in range(days):
        cluster.data[0].write(name, data_node.points(40, START + day * DAY), consistency="all")


class Console(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.page = cls.enterClassContext(Browser())

    @contextlib.contextmanager
    def shown(self, node, scheme="http"):
        """Opens the node's console. It must get through the block without a reload of its own or a script error."""
        self.page.look()
        self.page.driver.get(f"{scheme}://{node.admin}/ui")
        self.page.script("window.neverReloaded = true")
        try:
            yield self.page
            self.assertTrue(self.page.script("return window.neverReloaded"))
            self.assertEqual(self.page.errors(), [])
        finally:
            self.page.driver.get("about:blank")

    def reload(self):
        self.page.driver.refresh()
        self.page.script("window.neverReloaded = true")

    def commands(self):
        """The commands of the reasons. Each must be complete, and stand on a line of its own."""
        self.assertEqual(self.page.script("return Array.from(document.querySelectorAll('.command'))"
                                          ".filter(e => getComputedStyle(e).display !== 'flex').length"), 0)
        commands = self.page.texts(".reason .command code")
        self.assertNotIn("<", "".join(commands))
        return commands

    def sign_in(self, user, password):
        self.page.wait_text("form", "Sign in")
        self.page.script("const form = document.forms[0]; form.reset(); form.elements.user.focus()")
        self.page.press(user, Keys.TAB, password, Keys.ENTER)

    def form(self):
        """The name and the password in the sign-in form, and the field that has the focus."""
        return self.page.script("const {user, password} = document.forms[0].elements;"
                                "return [user.value, password.value, document.activeElement.name]")

    def test_losing_the_leader_the_quorum_and_the_server(self):
        with with_consoles() as cluster:
            leader = cluster.form().leader()
            watched, third = [node for node in cluster.nodes if node is not leader]
            with self.shown(watched) as page:
                page.wait_text(".banner", "The cluster is empty")
                page.wait_text(META, leader.http, "leader", "up", "0")
                third.kill()
                page.wait_text(".reason", "warning", third.http)
                self.assertNotIn("remove-meta", page.driver.page_source)
                page.click(".danger button", "last resort")
                page.wait_text(".danger", "gives up the server", "remove-meta")
                self.assertIn(f"influxd-ctl -bind {watched.http} remove-meta -force -tcpAddr {third.raft} {third.http}",
                              self.commands())
                third.start()
                page.wait_text(".verdict", "ok")
                leader.kill()
                page.wait_text(META, leader.http, "follower", "down")
                page.wait_text(META, cluster.leader([watched, third]).http, "leader")
                page.wait_text(".reason", leader.http)
                third.kill()
                page.wait_text(".banner", "No quorum")
                page.wait_text(META, third.http, "down")
                page.wait_text(".verdict .bad", "critical")
                watched.kill()
                page.wait_text(".banner", "Stale data")
                page.wait_text(".verdict", "unknown")
                page.wait_text("section.stale", "Meta servers", third.http)
                cluster.start_all()
                page.wait_text(".verdict", "ok")
                page.wait("fresh data", lambda: not page.texts(".stale") and "down" not in str(page.texts(META)))

    def test_a_server_without_a_cluster_says_how_to_form_one(self):
        with with_consoles(1) as cluster, self.shown(cluster.nodes[0].start()) as page:
            page.wait_text(".banner", "No cluster yet")
            page.wait_text(".verdict", "unknown")
            page.wait_text('[aria-label="This server"]', "add-meta")

    def test_a_rebalance_and_a_stopped_data_node(self):
        with with_consoles() as cluster:
            for node in cluster.nodes:  # One move takes minutes, and the others stay queued.
                node.environment.update(INFLUXDB_SHARDS_CONCURRENT_SHARDS="1", INFLUXDB_SHARDS_MERGE_READ_RATE="10")
            first, second = cluster.form().spread().join_data(2)
            fill(cluster, "db", 2, 6)
            fill(cluster, "single", 1, 2)
            (third,) = cluster.join_data(1)
            watched = next(node for node in cluster.nodes if node is not cluster.leader())
            with self.shown(watched) as page:
                page.wait_text(DATA, third.tcp, "up")
                page.wait_text('[aria-label="Databases"] tbody tr', "single", "iB")
                self.assertEqual([row.split()[0] for row in page.texts('[aria-label="Databases"] tbody tr')],
                                 ["db", "single"])
                self.assertEqual(page.texts(DATA + " .gauge"), [])
                page.wait_text('[aria-label="Disks"] tbody tr', watched.http, "meta", "% of")
                page.wait_text('[aria-label="Disks"] tbody tr', first.tcp, "data, wal, handoff", "% of")
                cluster.must("node-labels", "set", "-nodeid", first.tcp, "-y", "-labels", '{"capacity":"1GiB"}')
                page.wait_text(DATA, first.tcp, "0% of 1.0 GiB")
                self.assertEqual(len(page.texts(DATA + " .gauge")), 1)
                cluster.must("node-labels", "delete", "-nodeid", first.tcp, "-y", "-labels", '["capacity"]')
                page.click(".tabs a", "Jobs")
                page.click("a.button", "Preview")
                page.wait_text('[aria-label="Rebalance preview"]', "A rebalance would change", f"→ {third.tcp}")
                self.assertEqual(cluster.leader().get_json("/jobs")["jobs"], [])
                cluster.must("rebalance", "-y")
                page.wait_text('[aria-label="Jobs"] tbody tr', "1 rebalance", "running", "0 of", "under way")
                page.wait_text('[aria-label="Jobs"] tbody tr', " B/s", "left for transfers")
                page.click(".tabs a", "Jobs")
                page.wait_text('[aria-label="Job 1"]', "jobs pause 1", third.tcp)
                self.assertEqual(page.texts("main")[0].count("1 rebalance"), 1)
                self.assertNotIn("queued", str(page.texts('[aria-label="Job 1"]')))
                self.assertEqual(page.texts("a.chip[aria-current]"), ["Active"])
                page.click("a.chip", "All")
                page.wait_text('[aria-label="Job 1"] tbody tr', "queued")
                page.click("a.chip", "Failures")
                page.wait_text('[aria-label="Job 1"]', "No task has failed")

                page.click(".tabs a", "Shard map")
                page.wait_text("a.cell.queued", "…")
                page.wait_text("a.cell.sending", "↑")
                page.click("a.cell.receiving", "↓")
                self.assertIn(third.tcp, page.script("return document.querySelector('a.cell.receiving').title"))
                page.wait_text('[aria-label="Selected shards"] tbody tr', "jobs show 1", "↑ sending", "↓ receiving")
                cluster.must("jobs", "pause", "-y", "1")
                second.kill()
                page.click("a.chip", "db / rp")
                page.click("a.cell.warn", "▲")
                page.wait_text('[aria-label="Selected shards"] tbody tr', "under-replicated", first.tcp,
                               second.tcp, "✕ down", " heal")
                page.click("a.chip", "single / rp")
                page.wait_text("a.cell.bad", "✕")
                page.click(".tabs a", "Overview")
                page.wait_text(DATA, second.tcp, "down")
                page.wait_text(".verdict .bad", "critical")
                page.wait_text(".figure", "Healthy shards", "unavailable")
                heal = f"influxd-ctl -bind {watched.http} heal {second.tcp}"
                page.wait("the command", lambda: heal in self.commands())
                page.click(f'button[aria-label="Copy {heal}"]')
                self.assertEqual(page.script("return getSelection().toString()"), heal)

    def test_the_workload_and_an_outage_with_one_cause(self):
        with with_consoles(1) as cluster:
            (server,) = cluster.nodes
            server.environment["INFLUXDB_SHARDS_NODE_STATISTICS"] = "on"
            first, *lost = cluster.form().spread().join_data(3)
            fill(cluster, "db", 2, 3)
            with self.shown(server) as page:
                def has_rate():
                    first.write("db", data_node.points(100, START))
                    time.sleep(0.2)
                    cells = page.texts('[aria-label="Workload"] td[data-label="Points/s"]')
                    return cells and cells[0] not in ("–", "0")
                page.wait("a rate of points", has_rate, 100)
                self.assertRegex(cluster.ctl("status", "-v").stdout,
                                 r"Workload +[\d.]+ points/s \([\d.]+ on all replicas\)")
                page.wait("its chart", lambda: page.script("return !!document.querySelector('.chart [d^=M]')"))

                for node in lost:
                    node.kill()
                page.wait_text(".reason", "critical", "have not responded", "no readable replica", "fewer replicas")
                self.assertEqual(len(page.texts(".reason:not(.idle)")), 1)
                self.assertEqual(page.texts('[aria-label="Notes"]'), [])
                page.click(".notes button", "Show 2 notes")
                page.wait_text('[aria-label="Notes"]', "only 1 meta server", "database db have different owners",
                               "placement together")
                self.assertNotIn("-force", page.driver.page_source)
                page.click(".danger button", "last resort")
                page.wait_text(".danger", f"gives up {lost[0].tcp} and the points of", f"-force {lost[1].tcp}")
                page.click(".tabs a", "Jobs")
                page.wait_text("main", "No jobs")
                page.click(".tabs a", "Overview")
                page.wait_text(".danger button", "Show the last resort")

    def test_a_dead_host_is_one_message(self):
        with with_consoles() as cluster:
            server, _, dead = cluster.nodes
            host = "127.0.0.3"
            dead.http, dead.raft = (address.replace(pc.LOOPBACK, host) for address in (dead.http, dead.raft))
            dead.settings = {**dead.settings, "tie-breaker": True}
            (first,) = cluster.form().join_data(1)
            (second,) = cluster.join_data(1, data_node.Settings(host=host))
            fill(cluster, "few", 2, 1)
            fill(cluster, "many", 2, 3)
            with self.shown(server) as page:
                cluster.let_the_leader_see()
                page.click(".tabs a", "Shard map")
                page.wait("the largest first", lambda: page.texts("a.chip") == ["many / rp", "few / rp"])
                page.click(".tabs a", "Overview")
                page.wait_text(META, dead.http, "follower, tie-breaker")
                self.assertRegex(cluster.ctl("status").stdout, rf"{dead.http} +up +follower, tie-breaker")
                dead.pause()
                second.pause()
                page.wait_text(".reason", f"Host {host} has not responded for", "can still query", dead.http,
                               f"Last error of data node {second.tcp}")
                page.wait("one message", lambda: len(page.texts(".reason")) == 1, 60)
                self.assertEqual(page.texts(".reason a"), ["Shard map"])
                self.assertNotIn("heal", str(self.commands()))
                page.wait_text(".reason .advice", "first add a data node")
                page.wait_text('[aria-label="Disks"] tbody tr', dead.http, "meta", "unknown")
                self.assertRegex(" ".join(page.texts('[aria-label="Status"] .content')[0].split()),
                                 "^Data nodes 1 of 2 up . 1 down Meta servers 2 of 3 up . 1 down")
                shown = on_terminal("-bind", server.http, "status")
                self.assertRegex(shown[0], rf"^WARNING: host {host} has not responded for \d+ \w+ \[data-node-down\]$")
                self.assertEqual([line for line in shown if len(line) > 80 or line.startswith("warning")], [])
                self.assertEqual({reason["code"] for reason in cluster.leader(cluster.nodes[:2]).get_json(
                    "/cluster-status")["reasons"]} - {"data-nodes-waiting"},  # That one ends after 30 s.
                                 {"data-node-down", "peer-down", "shards-under-replicated"})
                first.write("few", f"m v=1 {START + 1}")
                self.assertEqual(first.count("few"), 41)
                dead.resume()
                page.wait_text(".reason", f"Data node {second.tcp} has not responded for")

    def test_a_move_that_waits_for_its_grace(self):
        with with_consoles(1) as cluster:
            cluster.nodes[0].environment["INFLUXDB_SHARDS_MOVE_GRACE"] = "100s"
            (source,) = cluster.form().join_data(1)
            fill(cluster, "db", 1, 1)
            cluster.must("move-shard", source.tcp, cluster.join_data(1)[0].tcp, "1", "-y")
            with self.shown(cluster.nodes[0]) as page:
                page.wait_text('[aria-label="Active jobs"]', "waiting for move-grace", " s left")
                page.wait_text('[aria-label="Notes"] .command', 'ALTER RETENTION POLICY "rp" ON "db" REPLICATION 2')

    def test_the_placement_of_databases(self):
        with with_consoles(1) as cluster:
            first, second, third = cluster.form().spread().join_data(3)
            fill(cluster, "wide", 2, 3)
            cluster.create_database("whole", 2)
            cluster.must("placement", "together", "-db", "whole", "-on", f"{third.tcp},{second.tcp}")
            first.write("whole", data_node.points(40, START), consistency="all")
            with self.shown(cluster.nodes[0]) as page:
                def placements():
                    names = [text.split()[0] for text in page.texts('td[data-label="Database"]')]
                    cells = [" ".join(text.split()) for text in page.texts('td[data-label="Placement"]')]
                    return dict(zip(names, cells, strict=False))
                page.click(".tabs a", "Databases")
                page.wait("both rules", lambda: placements() == {
                    "whole": f"together {third.tcp} {second.tcp}", "wide": "spread ▲ split"})
                cluster.must("placement", "together", "-db", "whole", "-on", f"{first.tcp},{second.tcp}")
                page.wait_text('td[data-label="Placement"]', "together", "not on its homes", first.tcp)

    def test_a_replica_that_lacks_points(self):
        with with_consoles(1) as cluster:
            cluster.nodes[0].environment["INFLUXDB_SHARDS_VERIFY_INTERVAL"] = "1s"
            cluster.nodes[0].environment["INFLUXDB_SHARDS_AUTO_REPAIR"] = "false"  # A fill would end the finding.
            first, second = cluster.form().join_data(2)
            fill(cluster, "db", 2, 2)
            shard = min(cluster.shards("db"))
            with self.shown(cluster.nodes[0]) as page:
                page.wait_text(".figure", "Replicas verified", "2 of 2", "100% of the 2 shards at rest")
                first.write_shard("db", shard, data_node.points(500, START + DAY // 2))
                page.wait("the finding", lambda: "1 incomplete" in str(page.texts(".figure")), 120)
                page.wait_text(".verdict", "warning")
                page.click(".tabs a", "Shard map")
                page.click("a.cell.warn")
                page.wait_text('[aria-label="Selected shards"] td div.nowrap', second.tcp, "incomplete")

    def test_the_map_shows_every_fault_that_the_tool_lists(self):
        with with_consoles(1) as cluster:
            (server,) = cluster.nodes
            server.environment |= {"INFLUXDB_SHARDS_VERIFY_INTERVAL": "1s", "INFLUXDB_SHARDS_AUTO_REPAIR": "false"}
            first, second, third = cluster.form().join_data(3)
            homes = {"healthy": [first, second], "incomplete": [first, second], "conflicting": [first, second],
                     "under-replicated": [first, third], "unavailable": [third], "lost": [second]}
            for name, nodes in homes.items():
                cluster.create_database(name, len(nodes))
                cluster.must("placement", "together", "-db", name, "-on", ",".join(node.tcp for node in nodes))
                first.write(name, data_node.points(40, START), consistency="all")
            shards = {name: min(cluster.shards(name)) for name in homes}
            cluster.let_the_leader_see()
            first.write_shard("incomplete", shards["incomplete"], data_node.points(500, START + DAY // 2))
            first.write_shard("conflicting", shards["conflicting"],
                              [data_node.points(1, START)[0].replace("v=", "v=9")])
            second.kill()
            second.lose_shards("lost")
            second.start()
            pc.wait_for("the loss", lambda: server.get_json("/shard-health?refresh=true")["lost"], 60, 0.5)
            second.write("lost", data_node.points(1, START))
            pc.wait_for("the comparisons", lambda: [server.get_json("/cluster-status")["shards"][key] > 0 for key in (
                "conflicting", "incomplete")] == [True, True] and "catching-up" not in cluster.ctl("status").stdout, 90,
                        0.5)
            third.kill()
            with self.shown(server) as page:
                page.click(".tabs a", "Databases")
                for name in sorted(homes.keys() - {"healthy"}):
                    page.wait(name, lambda: f"1 {name}" in str(page.texts("tbody .badge")), 120)
                listed = json.loads(cluster.ctl("show-shards", "-m", "-o", "json").stdout)
                self.assertEqual({each["database"] for each in listed["shards"]}, homes.keys() - {"healthy"})
                for name in homes:
                    page.script(f"location.hash = '#shards?database={name}&policy=rp'")
                    page.wait_text('[aria-label="Shard map"] strong', name)
                    page.click("a.cell")
                    page.wait_text('td[data-label="Health"]', name)
                    self.assertEqual("None needed" in page.texts('td[data-label="Next step"]')[0], name == "healthy")
                    self.assertEqual(page.texts("a.cell.ok") != [], name == "healthy")

    def test_a_dead_or_restarted_server_shows_neither_ok_nor_an_empty_cluster(self):
        with with_consoles(1) as cluster:
            (server,) = cluster.nodes
            cluster.form().join_data(1)
            with self.shown(server) as page:
                page.wait_text(".reason", "reports no problem")
                server.kill()
                page.wait_text(".reason", "unknown", "no current one")
                self.assertEqual(page.texts(".reason .ok, .reason.ok"), [])
                server.start(wait=False)

                def is_listed():
                    found = server.get_json("/data-nodes")
                    self.assertEqual(found["complete"] and not found["nodes"], False)
                    return found["complete"]
                pc.wait_for("the server knows its data node", is_listed, 30, 0.002)
                page.wait_text(".reason", "reports no problem")

    def test_searches_and_the_order_of_events(self):
        with with_consoles(1) as cluster:
            server = cluster.form().leader()
            for name in ("Ärger über Öl", "other", *(f"db{number}" for number in range(1100))):
                cluster.write_command("CreateDatabase", Name=name)
            newest = server.get_json(f"/events?limit=2&before={2**53}")
            self.assertEqual(([event["object"] for event in newest["events"]], newest["more"]),
                             (["db1098", "db1099"], True))
            with self.shown(server) as page:
                for tab in ("Databases", "Events"):
                    page.click(".tabs a", tab)
                    page.wait_text("tbody tr", "db1099" if tab == "Events" else "db0")
                    page.script("document.querySelector('.search').focus()")
                    page.press(" öL  äRGER ")
                    page.wait("one row", lambda: len(page.texts("tbody tr")) == 1)
                    page.wait_text("tbody tr", "Ärger über Öl")
                page.wait_text("main", "HTTP log")

    def test_names_stay_text_and_the_keyboard_is_enough(self):
        with with_consoles() as cluster:
            cluster.form().spread().join_data(2)
            with self.shown(cluster.nodes[1]) as page:
                page.click(".tabs a", "Databases")
                page.wait_text("main", "no databases yet")
                fill(cluster, MARKUP, 1, 3)
                cluster.write_one("u" + MARKUP)
                cluster.write_one("plain\x1b\u202e")
                page.wait_text("tbody tr", "plain\\u001b\\u202e")
                for width, scheme in ((1280, "light"), (360, "dark")):
                    page.look(width, 700, scheme)
                    for tab in ("Databases", "Users and roles", "Events", "Shard map"):
                        page.click(".tabs a", tab)
                        page.wait_text("main", MARKUP)
                        self.assertEqual(page.script("return document.images.length"), 0)
                        self.assertLessEqual(page.script("return document.documentElement.scrollWidth"), width)
                page.look()
                page.wait_text(".map", "2023-11-16")

                def focused():
                    return page.script("return document.activeElement.getAttribute('aria-label')") or ""
                page.wait("a focused cell", lambda: page.press(Keys.TAB) or "from 2023-11-14" in focused())
                page.press(Keys.ARROW_RIGHT, Keys.ARROW_DOWN, Keys.ENTER)
                page.wait_text('[aria-label="Selected shards"] tbody tr', "2023-11-15", "move-shard")
                self.assertIn(f"{cluster.data[1].tcp}, from 2023-11-15", focused())

                page.click(".tabs a", "Events")
                page.wait_text("tbody tr", "plain")
                page.script("document.querySelector('.search').focus()")
                page.press("PLAIN")
                page.wait("one event", lambda: len(page.texts("tbody tr")) == 1)

    def test_sign_in_over_tls(self):
        cluster = with_consoles(**kit.SETTINGS)
        certificate, key = self_signed(cluster.root)
        for node in cluster.nodes:
            node.settings = {**node.settings, "https-enabled": True, "https-certificate": certificate,
                             "https-private-key": key, "https-ca-certificate": certificate}
        self.enterContext(mock.patch.multiple(pc, TLS_CONTEXT=ssl.create_default_context(cafile=certificate),
                                              CTL_FLAGS=["-bind-tls", "-k"]))
        with kit.formed(cluster), self.shown(cluster.nodes[2], "https") as page:
            token = kit.Caller(cluster.leader())
            token.must("user", "create", "ann", password="päss word", admin=False)
            self.sign_in("ann", "wrong")
            page.wait_text("form", "not signed in")
            self.assertEqual(self.form(), ["ann", "", "password"])
            self.sign_in("ann", "päss word")
            page.wait_text(".gate", "No access", "ViewAdmin")
            self.assertNotIn(cluster.nodes[0].http, page.driver.page_source)

            cluster.must(*page.texts(".gate code")[0].split()[2:])  # The words after "influxd-ctl -bind-tls".
            page.wait_text(META, "leader")
            page.click(".tabs a", "Events")
            page.wait_text("main", "no permission")
            page.click(".tabs a", "Users and roles")
            page.wait_text("tbody tr", "ann", "cluster-wide: ViewAdmin")
            for secret in ("$2a$", "päss word"):
                self.assertNotIn(secret, page.driver.page_source + page.driver.current_url)
            page.click(".tabs a", "Overview")
            page.wait_text('[aria-label="Meta servers"]', "Certificate expires", " in ")
            self.check_the_saved_login(cluster.nodes[2], token)
            self.check_the_end_of_a_login_that_has_the_password(token)

    def check_the_end_of_a_login_that_has_the_password(self, admin):
        page, driver = self.page, self.page.driver
        self.sign_in("ann", "another")
        page.wait_text(META, "leader")
        original = driver.current_window_handle
        page.script("window.open(location.href)")  # The new tab gets a copy of sessionStorage.
        (copy,) = set(driver.window_handles) - {original}
        driver.switch_to.window(copy)
        page.wait_text("header", "ann", "Sign out")
        page.click("header button", "Sign out")
        driver.close()
        driver.switch_to.window(original)
        page.wait_text("form", "Your sign-in has ended")
        self.assertEqual(page.script("return sessionStorage.length"), 0)

        self.sign_in("ann", "another")
        page.wait_text(META, "leader")
        admin.must("user", "change-password", "ann", password="a third")
        page.wait_text("form", "Your sign-in has ended")
        self.assertEqual(self.form(), ["", "", "user"])

        self.sign_in("ann", "a third")
        page.wait_text(META, "leader")
        page.script("const now = Date.now; Date.now = () => now() + 12 * 3600 * 1000")
        page.wait_text("form", "Your sign-in has ended")

    def check_the_saved_login(self, server, admin):
        """Continues with the user ann signed in."""
        page = self.page
        self.assertEqual(page.script("return [document.cookie, localStorage.length, sessionStorage.length]"),
                         ["", 0, 1])
        saved = json.loads(page.script("return Object.values(sessionStorage)[0]"))
        self.assertEqual(sorted(saved), ["since", "token", "user"])
        self.assertNotIn(base64.b64encode("ann:päss word".encode()).decode()[:12], saved["token"])
        headers = {"Authorization": "Console " + saved["token"]}
        for address, target, status in ((server.admin, "/ui/api?view=user", 200), (server.admin, "/show", 401),
                                        (server.http, "/user", 401)):
            self.assertEqual(pc.request(address, "GET", target, headers=headers)[0], status, target)
        for _ in range(2):
            self.reload()
            page.wait_text(META, "leader")
            page.wait_text("header", "ann")

        admin.must("user", "change-password", "ann", password="another")
        page.wait_text("form", "Your sign-in has ended")
        self.sign_in("ann", "another")
        page.wait_text(META, "leader")
        copied = page.script("return JSON.stringify(sessionStorage)")
        headers = {"Authorization": "Console " + json.loads(json.loads(copied)["almanac-login"])["token"]}
        elsewhere = pc.request(server.admin, "GET", "/ui/api?view=user", headers={
            "Authorization": "Basic " + base64.b64encode(b"ann:another").decode(), "Almanac-Console-Login": "7"})[1]
        page.click("header button", "Sign out")
        pc.wait_for("the token ends",
                    lambda: pc.request(server.admin, "GET", "/ui/api?view=user", headers=headers)[0] == 401)
        self.reload()
        page.wait_text("form", "Sign in")
        self.assertEqual(page.script("return sessionStorage.length"), 0)
        page.script(f"Object.assign(sessionStorage, {copied})")
        self.reload()
        page.wait_text("form", "Your sign-in has ended")
        token, = (value for name, value in elsewhere.items() if name.lower() == "almanac-console-token")
        self.assertEqual(pc.request(server.admin, "GET", "/ui/api?view=user",
                                    headers={"Authorization": "Console " + token})[0], 200)

    def test_100000_groups_are_aggregated(self):
        with with_consoles(1) as cluster:
            server = cluster.form().leader()
            ids = [cluster.node_id(node) for node in cluster.join_data(2)]
            cluster.create_database("big", 1, "1h")
            state, hour = harness.state_of(server), DAY // 24
            state["Databases"][0]["RetentionPolicies"][0]["ShardGroups"] = [
                {"ID": i, "StartTime": i * hour, "EndTime": (i + 1) * hour, "DeletedAt": 0,
                 "Shards": [{"ID": i, "Owners": [{"NodeID": ids[i % 2]}] if i != 77777 else []}]}
                for i in range(1, 100001)]
            state.update(Term=0, MaxShardGroupID=100000, MaxShardID=100000)
            answer = server.execute(wire.encode_command(wire.command("SetData", Data=state)), timeout=120)
            self.assertEqual(answer[0], 200, answer)
            began = time.monotonic()
            with self.shown(server) as page:
                page.click(".tabs a", "Shard map")
                page.wait_text("main", "100,000 shard groups")
                print(f"console opened and shard map drawn in {time.monotonic() - began:.2f} s")
                self.assertLess(page.script("return document.querySelectorAll('*').length"), 500)
                page.click("a.cell.bad")
                page.wait_text('[aria-label="Selected shards"] tbody tr', "77777", "ownerless")
                page.click("main a", "Zoom in")
                page.wait_text("main", "2,778 shard groups")

    def test_the_gateway_only_reads(self):
        with with_consoles(1) as cluster:
            server = cluster.form().leader()

            def ask(method, target, **headers):
                return pc.request(server.admin, method, target, headers=headers)
            self.assertIn("default-src 'none'", ask("GET", "/ui/")[1]["Content-Security-Policy"])
            for view in ("", "lease", "remove-meta", "health/../lease", "metrics"):
                self.assertEqual(ask("GET", f"/ui/api?view={view}")[0], 400, view)
            self.assertEqual(ask("POST", "/ui/api?view=user")[0], 404)
            self.assertEqual(ask("GET", "/ui/../show")[0], 404)
            self.assertEqual(ask("GET", "/ui/api?view=health", Origin="http://other.invalid")[0], 403)
            self.assertTrue(json.loads(ask("GET", "/ui/api?view=rebalance&dry-run=false")[2])["dry-run"])
            for query in ("columns=0", "columns=201", "first=x", "offset=-1", "order=x"):
                self.assertEqual(ask("GET", f"/ui/api?view=shard-map&{query}")[0], 400, query)


if __name__ == "__main__":
    scenario.main()
