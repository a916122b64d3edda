# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Follows docs/production.md until Prometheus runs, and then each of docs/routine_tasks.md, with real data nodes."""
import contextlib
import json
import re
import shutil
import sys
import urllib.parse
from pathlib import Path

import ansible_kit as kit
import port_kit
import production_test as production
from ansible_kit import ROOT, Traffic, pc, repeating

PAGE = "routine_tasks.md"
HOSTS = "db1 db2 db3"


class FirstWeek(kit.SiteTest):
    def test_from_the_download_to_the_removal(self):
        self.boot(self.enterContext(contextlib.ExitStack()), HOSTS.split(), admin="db1")
        for stage in (self.install, self.watch_the_cluster, self.reset_the_password, self.add_a_replica,
                      self.rebuild_an_index, self.query_as_grafana, self.roll_back, self.uninstall):
            print(stage.__name__, file=sys.stderr)
            stage()

    def install(self):
        """The units refuse clone3, as they do under the systemd of RHEL 8, which does not know that call."""
        for host in self.hosts.values():
            for unit in ("meta", "gateway", "backup"):
                host.shell("printf '[Service]\\nSystemCallFilter=~clone3\\n' | install -D -m 0644 /dev/stdin "
                           f"/run/systemd/system/influxd-{unit}.service.d/old.conf")
        self.supply_downloads()
        self.admin.shell("echo >>$(ls /root/cluster/release/almanac-ctl_*.deb)")
        with self.assertRaisesRegex(AssertionError, "deb: FAILED"):
            self.follow("Steps")
        self.supply_downloads()
        self.assertRegex(self.follow("Steps"), '"OK')
        self.assert_gateways(*HOSTS.split())
        for host in self.hosts.values():
            host.shell("rm /run/systemd/system/influxd-*.service.d/old.conf; systemctl daemon-reload")
        self.traffic = Traffic(self.admin, ["db1", "db2"], 9086, "reader")

    def watch_the_cluster(self):
        self.set_up_prometheus()
        pc.wait_for("Prometheus scrapes every server and load balancer", lambda: self.ask_prometheus("up") == 5 * [1],
                    120, 2)
        self.assertEqual(self.admin.shell("stat -c %U /proc/$(systemctl show --value -p MainPID prometheus)"),
                         "prometheus\n")
        self.assertIn("Permission denied",
                      self.admin.attempt("runuser -u nobody cat /etc/prometheus/prometheus.secret").stderr)
        panels = json.loads((ROOT / "deploy/monitoring/dashboard.json").read_text())["panels"]
        queries = {panel["title"]: panel["targets"][0]["expr"].replace("$job", "almanac")
                   for panel in panels if panel["gridPos"]["y"] == 1}
        self.admin.shell("""influxd-ctl node-labels set -nodeid db1:8088 -labels '{"capacity":"1GiB"}'""")
        for title, low, high in (("Status", 0, 0), ("Age of the backup", 1, 1800), ("Fullest disk", 1e-9, 100),
                                 ("Nodes with a gateway", 100, 100)):
            pc.wait_for(title, lambda: [low <= value <= high for value in self.ask_prometheus(queries[title])]
                        == [True], 120, 2)

    def reset_the_password(self):
        former = self.client("admin")
        (self.files / "admin.secret").unlink()
        self.follow("Reset a forgotten admin password", page=PAGE)
        for name in HOSTS.split():
            pc.wait_for("the old password fails", lambda: former.post(name, "/query", q="SHOW USERS")[0] == 401, 30, 1)
            self.assertTrue(self.client("admin").query("SHOW USERS", name))

    def add_a_replica(self):
        with repeating(self.traffic.count_and_write, 1):
            pc.wait_for("the shards exist", lambda: self.traffic.written, 60, 0.5)
            self.follow("Change the replication factor", page=PAGE)
        (shards,) = [each for each in self.client("admin").query("SHOW SHARDS", "db1") if each["name"] == "telegraf"]
        self.assertEqual({len(row[-1].split(",")) for row in shards["values"]}, {3})

    def rebuild_an_index(self):
        """Without influx_inspect, the steps change nothing. The playbook then installs it, and restarts no node."""
        host = self.hosts["db3"]
        index = max(host.root.glob("var/lib/influxdb/data/telegraf/autogen/*/index"))
        (block,) = kit.shell_blocks.extract((ROOT / "docs/power_cuts.md").read_text(), "Rebuild an index")
        steps = block.commands.replace("db=db rp=rp shard=12", f"db=telegraf rp=autogen shard={index.parent.name}")
        process = host.shell("systemctl show -p MainPID influxdb")
        self.assertIn("influx_inspect", host.attempt(steps).stderr)
        self.assertTrue((index / "0/MANIFEST").exists())
        shutil.copy(Path(kit.data_node.real_program().path).with_name("influx_inspect"), self.files)
        self.play()
        self.assertEqual(host.shell("systemctl show -p MainPID influxdb"), process)
        (index / "0/MANIFEST").write_text("")
        host.shell(steps)
        self.assertTrue((index / "0/MANIFEST").read_text())
        pc.wait_for("the node responds", lambda: self.client("admin").post("db3", "/ping"), 60, 1)
        self.assertEqual(Traffic(self.admin, ["db3"], 8086, "reader").count(), self.traffic.written)

    def query_as_grafana(self):
        """Grafana itself does not run. This sends a panel's query with the settings of the manual."""
        settings = dict(re.findall(r"(?m)^\| ([\w ]+) \|[^`\n]*`(.+?)`", (ROOT / "docs" / PAGE).read_text()))
        authority, password = (self.admin.shell(f"cat {settings[name]}") for name in ("With CA Cert", "Password"))
        url = urllib.parse.urlsplit(settings["URL"])
        _, body = kit.Client(authority, settings["User"], password.strip(), url.port).post(
            url.hostname, "/query", db=settings["Database"], epoch="ms",
            q="SELECT count(v) FROM counted WHERE time > now() - 1d GROUP BY time(1h)")
        self.assertEqual(sum(row[1] for row in json.loads(body)["results"][0]["series"][0]["values"]),
                         self.traffic.written)

    def roll_back(self):
        """The earlier version is made up, because a build between releases has the number of the last one."""
        self.supply_the_last_release("0.0.1")
        self.follow("Steps", slice(1))
        self.write_inventory(HOSTS, HOSTS, "db1 db2", almanac_trusted_networks=["10.99.0.0/29"])
        pc.wait_for("the status is OK", lambda: not self.admin.attempt("influxd-ctl status").returncode, 180, 2)
        self.assertRegex(self.follow("Roll back an upgrade", page=PAGE), '"OK')
        self.assertEqual((self.members(), self.ask("placement")["default"]), ([HOSTS, HOSTS], "together"))
        self.traffic.count_and_write()
        self.admin.shell("systemctl is-active influxd-backup.timer")
        earlier = self.admin.shell("dpkg-deb --fsys-tarfile /root/cluster/release/almanac-meta_*.deb | "
                                   "tar -xO ./usr/bin/influxd-meta | sha256sum")
        for name in HOSTS.split():
            self.assertEqual(earlier, self.hosts[name].shell(
                "sha256sum </proc/$(systemctl show --value -p MainPID influxd-meta)/exe"))
            self.hosts[name].shell("systemctl is-active influxd-gateway")
            self.assertFalse(port_kit.is_open(name))

    def uninstall(self):
        """Installs this build's packages first, because their removal is the subject."""
        for host in self.hosts.values():
            host.shell("dpkg --install /packages/*.deb")
        self.follow("Uninstall", page=PAGE)
        for host in self.hosts.values():
            self.assertNotRegex(host.shell("ss -Hltn"), r":(808\d|809\d|9086) ")
            self.assertEqual(host.shell("nft list ruleset; systemctl list-units -q --state=active 'influx*'\n"
                                        "find /usr/bin /usr/local/bin /{etc,usr/lib}/systemd -name 'influx*'"), "")
            host.shell("test -d /var/lib/influxdb/data/telegraf -a -d /var/lib/influxdb/meta/raft")
            self.assert_remains_are_listed(host)

    def assert_remains_are_listed(self, host):
        listed = re.findall(r"`(/[^`]+)`", (ROOT / "docs" / PAGE).read_text().partition("| what remains |")[2])
        found = host.shell(r"find /etc /root /usr/local /var/lib /var/backups -path /var/lib/systemd -prune -o "
                           r"\( -name '*almanac*' -o -name 'influx*' -o -name '*.secret' \) -prune -print").split()
        self.assertEqual([path for path in found if not path.startswith(tuple(listed))], [])


if __name__ == "__main__":
    production.main(kit.MINIMAL_SETUP)
