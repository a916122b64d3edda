# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Runs the Ansible collection as docs/production.md says, on hosts with systemd and SSH, and with real data nodes."""
import contextlib
import re
import subprocess
import sys
import time

import ansible_kit as kit
import port_kit as ports
import production_test as production
from ansible_kit import Traffic, repeating, run, shell_blocks, stopped

import released  # isort: skip

THREE, FOUR, BALANCERS = "db1 db2 db3", "db1 db2 db3 db4", "db1 db2"
SETTINGS = {"almanac_data_settings": {"http": {"flux-enabled": True}}}
#: A request of Prometheus's remote read with one query, in Snappy's format.
EMPTY_READ = b"\x04\x0c\x0a\x02\x10\x01"
#: Replaces each certificate in the cluster's directory with one that was issued 250 days ago.
AGE_CERTIFICATES = """PYTHONPATH=/root/.ansible/collections python3 -c '
import datetime, pathlib
from ansible_collections.almanac.cluster.plugins.plugin_utils.certificates import ensure_certificate
for file in list(pathlib.Path("/root/cluster").glob("*/host.crt")):
    file.unlink()
    ensure_certificate(file.parents[1], file.parent.name, datetime.datetime.now() - datetime.timedelta(250), 365)'"""


class Life(kit.SiteTest):
    def test_from_empty_hosts_to_a_rebuild(self):
        with contextlib.ExitStack() as stack:
            self.boot(stack, ["admin", *FOUR.split()])
            self.supply_downloads()
            self.use_sudo_and_the_newest_ansible()
            self.refuse_unfit_hosts()
            self.install()
            for stage in (self.assert_settled, self.refuse_mistakes, self.change_a_setting, self.renew_certificates,
                          self.lose_ssh_before_a_reboot, self.reboot, self.add_a_host, self.retire):
                with repeating(self.traffic.count_and_write, 0.5):
                    stage()
                print(f"{stage.__name__}: {self.traffic.written} writes and counts so far", file=sys.stderr)
            self.check_logs_and_files()
            saved = self.save()
        with contextlib.ExitStack() as stack:
            self.boot(stack, THREE.split(), admin="db1")
            self.rebuild(saved)
            self.refuse_an_outage()

    def refuse_unfit_hosts(self):
        self.follow("Steps", slice(2))
        names = self.hosts["db2"].root / "etc/hosts"
        known = names.read_text()
        with self.unchanged():
            names.write_text(re.sub(r".* db3\n", "", known))
            self.play(failure="db2: cannot resolve the name db3")
            names.write_text(known)
            self.hosts["db3"].shell("nft 'table ip wall { chain in { type filter hook input priority 0; "
                                    "ip saddr db1 tcp dport 8089 drop; }; }'")
            self.play(failure=r"db1: cannot connect to db3:8089 \(timed out\)")
            self.hosts["db3"].shell("nft delete table ip wall")
            with self.without_ssh("db3"):
                self.play(failure="db3: it is unreachable")
            self.assertEqual(re.findall(r"PLAY \[(.*)\]", self.output())[-1], "Check the hosts")
            self.play("site", "--check")
        self.assertEqual(list(self.files.glob("*.secret")), [])

    def install(self):
        self.kill_site_at("Added meta node")
        self.kill_site_at("started the data node")
        self.assertRegex(self.follow("Steps"), '"OK')
        self.traffic = Traffic(self.admin, BALANCERS.split(), 9086, "reader")
        self.client("admin").query("CREATE CONTINUOUS QUERY sums ON telegraf BEGIN "
                                   "SELECT sum(v) INTO sums FROM counted GROUP BY time(10s) END", "db1")
        self.assertEqual(self.traffic.reader.post("db1", "/write", "m v=1i", db="telegraf")[0], 403)
        self.assertEqual(self.traffic.writer.post("db1", "/query", q="SELECT * FROM telegraf..m")[0], 403)
        self.assertEqual((self.members(), self.ask("placement")["default"]), ([THREE, THREE], "together"))
        self.admin.shell(f'{production.CURL} --fail --user "prometheus:$(cat prometheus.secret)" '
                         "https://db3:8091/metrics; systemctl is-active influxd-backup.timer\n"
                         "influxd-ctl backup -verify /var/backups/influxdb")
        self.assertIn("1 rule files found", run("promtool", "check", "config", self.files / "prometheus.yml"))
        self.admin.shell("test -s /root/.ansible/collections/ansible_collections/almanac/cluster/docs/recovery.md")
        self.hosts["db1"].shell("runuser -u influxdb -- test -x /usr/local/bin/influxd-repair")
        self.assert_gateways(*THREE.split())

    def refuse_mistakes(self):
        with self.unchanged():
            (self.files / "internal.secret").rename(self.files / "mislaid.secret")
            self.play(failure="db1: it belongs to a cluster whose meta.internal-shared-secret is not in")
            self.assertFalse((self.files / "internal.secret").exists())
            (self.files / "mislaid.secret").rename(self.files / "internal.secret")
            self.write_inventory(THREE, THREE, BALANCERS, almanac_meta_settings={"shards": {"heal-afer": "30m"}})
            self.play(failure="(?s)check almanac_meta_settings.*heal-afer")
            self.write_inventory("db1 db2", "db1 db2", BALANCERS)
            self.assertEqual(self.play(), [])
            self.assert_printed("the inventory lacks the data node db3:8088")
        self.assertEqual(self.members(), [THREE, THREE])

    def change_a_setting(self):
        """The first value passes the node's parser, but stops the node at its start."""
        querier = self.querier()
        self.write_inventory(THREE, THREE, BALANCERS, almanac_data_settings={
            "http": {"unix-socket-enabled": True, "bind-socket": "/usr/influxdb.sock"}})
        (broken,) = stopped(self.play(failure="influxdb.service has failed"))
        self.write_inventory(THREE, THREE, BALANCERS, **SETTINGS)
        rest = stopped(self.play())
        self.assertEqual((sorted([broken, *rest]), rest[-1]), ([f"{name}:8088" for name in THREE.split()], querier))
        for name in THREE.split():
            self.assertNotIn("disabled", self.client("admin").post(name, "/api/v2/query")[1])

    def renew_certificates(self):
        """The first run is killed between two nodes that share a certificate, with one of them in maintenance."""
        def served():
            return [self.admin.shell(f"openssl s_client -connect {name}:{port} | openssl x509")
                    for name, port in listeners]
        listeners = [("db1", 9086), ("db2", 9086), *((name, port) for name in THREE.split()
                                                     for port in (8086, 8088, 8091))]
        before, authority = served(), (self.files / "authority.pem").read_text()
        self.admin.shell(AGE_CERTIFICATES)
        self.kill_site_at("started the meta node")
        self.assertEqual(self.output().count("issued a certificate"), 3)
        self.assertEqual(len(stopped(self.play())), 5)
        self.assertEqual(served(), [(self.files / name / "host.crt").read_text() for name, _ in listeners])
        self.assertEqual((set(served()) & set(before), (self.files / "authority.pem").read_text()), (set(), authority))
        self.assert_settled()

    def lose_ssh_before_a_reboot(self):
        with self.start_play("reboot") as process:
            kit.pc.wait_for("the first maintenance starts", lambda: "its nodes may stop]" in self.output(), 600, 0.05)
            with self.without_ssh(*THREE.split()):
                self.assertNotEqual(process.wait(600), 0)
        self.assertEqual(self.output().count("PLAY [Reboot one host]"), 1)
        self.assert_printed(f"[{stopped(self.output())[0].split(':')[0]}]: UNREACHABLE")

    def reboot(self):
        querier, before = self.querier(), {name: host.init for name, host in self.hosts.items()}
        with repeating(self.boot_rebooting_hosts, 0.2):
            output = self.follow("Reboot the hosts")
        self.assertEqual([name for name, host in self.hosts.items() if host.init != before[name]], THREE.split())
        self.assertEqual(stopped(output)[-2], querier)
        self.assert_gateways(*THREE.split())

    def add_a_host(self):
        self.write_inventory(FOUR, FOUR, BALANCERS, **SETTINGS)
        with self.unchanged("db3"):
            self.assertEqual(stopped(self.play()), [])
        self.assertEqual(self.members(), [FOUR, FOUR])
        self.assertIn("server db4:8088 db4:8086", self.hosts["db2"].shell("cat /etc/haproxy/influxdb.cfg"))
        self.assert_gateways("db4")

    def retire(self):
        admin, remaining = self.client("admin"), "db1 db2 db4"
        admin.query("CREATE DATABASE leaving WITH REPLICATION 2", "db1")
        self.admin.shell("influxd-ctl placement -db leaving -on db2:8088,db3:8088 together")
        admin.write(["m v=1i 1"], "db1", db="leaving")
        self.follow("Retire a data node")
        self.assertEqual(self.members(), [remaining, remaining])
        self.assertEqual(len(admin.query("SELECT * FROM leaving..m", "db4")), 1)
        self.assertEqual(self.hosts["db3"].attempt("systemctl is-active influxd-meta influxdb influxd-gateway").stdout,
                         3 * "inactive\n")
        self.assertEqual(self.hosts["db3"].shell("nft list tables"), "")
        self.play("retire", "-e", "almanac_retire=db3")
        self.play(failure="db3 was retired")
        self.write_inventory(remaining, remaining, BALANCERS, **SETTINGS)
        self.assert_settled()
        self.assertNotIn("db3", self.hosts["db1"].shell("cat /etc/haproxy/influxdb.cfg"))

    def check_logs_and_files(self):
        for host in self.hosts.values():
            seen = host.shell("journalctl; setpriv --reuid nobody --regid nogroup --clear-groups grep -rshI '' "
                              "/etc/influxdb /etc/haproxy /etc/default /etc/systemd /root /tmp /var/tmp || true")
            self.assertIn("Startup finished", seen)
            self.assert_no_secret(seen)

    def save(self):
        self.admin.shell("systemctl start influxd-backup.service")
        return subprocess.check_output(["tar", "-C", self.admin.root, "-c", "root/cluster",
                                        "etc/default/influxd-backup", "var/backups/influxdb"])

    def rebuild(self, saved):
        """Without an admin host, and without the CA's key, as with an operator's own certificates."""
        subprocess.run(["tar", "-C", self.admin.root, "-x"], input=saved, check=True)
        self.admin.shell("rm /root/cluster/{authority.key,db3/retired}")
        self.use_sudo_and_the_newest_ansible()
        self.follow("Steps", slice(2))
        self.play(failure="set almanac_restore to rebuild it")
        self.follow("Rebuild a lost cluster")
        self.traffic.count_and_write()
        self.assertIn("sums", str(self.client("admin").query("SHOW CONTINUOUS QUERIES", "db3")))
        self.assertRegex(self.admin.shell('. /etc/default/influxd-backup; echo "$BACKUP_DIRECTORY"\n'
                                          'influxd-ctl backup -verify "$BACKUP_DIRECTORY"'), "^/var/backups/influxdb-2")
        self.assert_settled("-e", "almanac_restore=/var/backups/influxdb")

    def refuse_an_outage(self):
        self.client("admin").query("CREATE DATABASE single WITH REPLICATION 1", "db1")
        self.admin.shell("influxd-ctl min-replicas 1 -db single\n"
                         "influxd-ctl placement -db single -on db2:8088 together")
        self.client("admin").write(["m v=1i 1"], "db1", db="single")
        self.admin.shell("cd /root/cluster; mkdir -p host_vars\n"
                         "echo 'almanac_data_settings: {http: {max-row-limit: 9999}}' >host_vars/db2.yml")
        with self.unchanged():
            self.play(failure='(?m)^ *"data node db2:8088 must not stop')
        self.admin.shell("influxd-ctl maintenance start -force db2:8088; ssh deploy@db2 sudo systemctl stop influxdb")
        self.assertEqual(self.play(), ["db2: started the data node with influxdb.conf"])


class Gateways(kit.SiteTest):
    def test_they_go_out_and_in(self):
        self.boot(self.enterContext(contextlib.ExitStack()), THREE.split(), admin="db1")
        self.supply_downloads()
        self.follow("Steps", slice(1))
        self.write_inventory(THREE, "db2 db3", "db1")
        self.hosts["db3"].shell("nft 'table ip wall { chain in { type filter hook input priority 0; "
                                "ip saddr db2 tcp dport 8086 drop; }; }'")
        self.play("site", "--check", failure=r"db2: cannot connect to db3:8086 \(timed out\)")
        self.hosts["db3"].shell("nft delete table ip wall")
        self.play()
        self.traffic = Traffic(self.admin, ["db1"], 8086, "reader")
        with repeating(self.traffic.write, 0.2):  # Without gateways, a count can lack points.
            self.take_them_out()
        self.put_them_in()
        self.traffic.count_and_write()

    def take_them_out(self):
        self.write_inventory(THREE, "db2 db3", "db1", almanac_gateways=False)
        changes = self.play()
        self.assertEqual(changes[0], "db1: loaded the load balancer's configuration, which checks /ping")
        for name in ("db2", "db3"):
            self.assertEqual(self.client("reader").post(name, "/ready")[0], 404)
            self.assertEqual(self.hosts[name].shell("nft list tables; find /{etc,usr/lib}/systemd -name "
                                                    "'influxd-gateway*' ! -type d"), "table inet almanac_firewall\n")
        self.assert_settled()

    def put_them_in(self):
        self.write_inventory(THREE, "db2 db3", "db1")
        self.assertEqual(self.play()[-1], "db1: loaded the load balancer's configuration, which checks /ready")
        self.assert_gateways("db2", "db3")
        self.hosts["db3"].shell("/usr/libexec/almanac/gateway-redirect remove")
        self.assertEqual(stopped(self.play()), ["db3:8088"])
        self.assert_gateways("db3")


class FromTheLastRelease(kit.SiteTest):
    """The clusters have the index type inmem, which is not that of the examples."""

    def assert_upgraded(self, metas, datas, balancers):
        self.assert_balancers_check("/ready", *balancers)
        for name in balancers:
            self.hosts[name].shell("test ! -e /run/almanac-haproxy && ! grep -E 'state-file|prepare' /etc/haproxy/*cfg "
                                   "/etc/systemd/system/haproxy.service.d/* /usr/local/libexec/almanac-haproxy")
        for name in metas:
            self.hosts[name].shell("dpkg-deb --fsys-tarfile /packages/almanac-meta_*.deb | "
                                   "tar -xO ./usr/bin/influxd-meta | "
                                   "cmp - /proc/$(systemctl show --value -p MainPID influxd-meta)/exe")
        self.assert_gateways(*datas)
        for name in datas:
            self.assertFalse(ports.is_open(name))
            self.assertEqual(self.client("telegraf").post(name, "/api/v1/prom/read", EMPTY_READ, db="telegraf")[0], 403)
        self.admin.shell("systemctl start influxd-backup.service")

    def assert_deletes_in_the_next_shard_group(self, datas):
        admin, now = self.client("admin"), int(time.time())
        admin.query(f"CREATE RETENTION POLICY everywhere ON telegraf DURATION 0s REPLICATION {len(datas)}", datas[0])
        for policy in ("autogen", "everywhere"):
            admin.write([f"doomed v=1i {now + 2 * 86400}"], datas[0], db="telegraf", rp=policy)
        self.assertTrue(admin.query("SELECT * FROM telegraf..doomed", datas[0]))
        self.assertNotIn("error", admin.post(datas[0], "/query", db="telegraf", q="DELETE FROM doomed")[1])
        for name in datas:
            self.assertEqual(admin.query("SELECT * FROM telegraf..doomed, telegraf.everywhere.doomed", name), [])
            self.assertEqual(self.hosts[name].shell("find /var/lib/influxdb/data/telegraf/{everywhere/*,} -name index "
                                                    "-type d"), "")


class Upgrade(FromTheLastRelease):
    def test_a_cluster_is_upgraded_under_writes(self):
        """The upgrade also ends the trust in the whole network, so port 8088 closes."""
        self.boot(self.enterContext(contextlib.ExitStack()), FOUR.split(), admin="db1")
        self.supply_downloads()
        self.supply_the_last_release("0.12.0")
        self.follow("Steps", slice(1))
        self.write_inventory(THREE, THREE, BALANCERS, almanac_data_settings={"data": {"index-version": "inmem"}},
                             almanac_trusted_networks=["10.99.0.0/24"])
        self.play()
        self.assertTrue(ports.is_open("db3"))
        self.supply_downloads()
        self.follow("Steps", slice(1))
        traffic = Traffic(self.admin, BALANCERS.split(), 9086, "reader")
        with repeating(traffic.count_and_write, 0.5):
            for stage in (self.refuse_mistakes, self.upgrade, self.add_and_retire_a_host):
                stage()
                print(f"{time.strftime('%T')} {stage.__name__}: {traffic.written} writes and counts", file=sys.stderr)
        self.follow_the_steps_for_an_older_release()
        traffic.count_and_write()

    def pretend_an_older_release(self, name):
        self.hosts[name].shell("sed -i '/^Package: almanac-meta$/,/^$/ s/^Version: .*/Version: 0.11.0/' "
                               "/var/lib/dpkg/status")

    def refuse_mistakes(self):
        self.write_inventory(THREE, THREE, BALANCERS, almanac_data_settings={"data": {"index-version": "tsi1"}})
        with self.unchanged():
            self.play(failure="its shards have the index type inmem")

    def upgrade(self):
        """The first inventory lacks a member, whose gateway therefore does not answer /ready."""
        self.write_inventory("db1 db2", "db1 db2", BALANCERS)
        self.assertEqual([node[-4:] for node in stopped(self.play())], 2 * ["8091"] + 2 * ["8088"])
        self.assert_printed("no gateway answers it on db3:8088")
        self.assert_balancers_check("/data-ready", *BALANCERS.split())
        self.write_inventory(THREE, THREE, BALANCERS)
        self.assertEqual(stopped(self.play()), ["db3:8091", "db3:8088"])
        self.assert_upgraded(THREE.split(), THREE.split(), BALANCERS.split())

    def add_and_retire_a_host(self):
        self.assertFalse(ports.admits("db2", self.hosts["db4"]))
        self.write_inventory(THREE, FOUR, BALANCERS)
        self.assertEqual(stopped(self.play()), [])
        self.assertEqual((ports.admits("db2", self.hosts["db4"]), ports.is_open("db4")), (True, False))
        self.assert_deletes_in_the_next_shard_group(FOUR.split())
        self.client("admin").query("DROP RETENTION POLICY everywhere ON telegraf", "db1")
        self.play("retire", "-e", "almanac_retire=db4")
        self.assertFalse(ports.admits("db2", self.hosts["db4"]))
        self.write_inventory(THREE, THREE, BALANCERS)

    def follow_the_steps_for_an_older_release(self):
        self.pretend_an_older_release("db2")
        with self.unchanged():
            self.play(failure="db2 runs 0.11.0, but a rolling upgrade needs 0.12.0")
        command = re.search("Stop them: (ansible .*')", self.output())[1]
        self.admin.shell("LC_ALL=C.UTF-8 " + command.replace("INVENTORY", "/root/cluster/inventory.yml"))
        self.assertEqual(stopped(self.play()), [])
        self.assert_upgraded(THREE.split(), THREE.split(), BALANCERS.split())


class TakeOver(FromTheLastRelease):
    GROUPS = ("meta1 meta2 meta3", "data1 data2", "lb")

    def test_a_cluster_from_the_shell_steps_is_upgraded(self):
        self.boot(self.enterContext(contextlib.ExitStack()), " ".join(self.GROUPS).split(), admin="meta1")
        self.follow_the_old_steps()
        self.take_over()

    def follow_the_old_steps(self):
        self.supply_downloads()
        production.supply_telegraf(self.admin)
        kit.pack_released(released.LAST, "0.12.0", self.files / "release", self.files)
        steps = shell_blocks.extract(kit.released_file(released.LAST, "docs/production_shell.md"), "Steps")
        steps.insert(1, shell_blocks.Block(f"sed -i /index-version/d {production.EXAMPLES}/influxdb.conf"))
        with shell_blocks.shell({}) as shell:
            shell.run(steps, timeout=900, prefix=self.admin.prefix())
        self.hosts["data2"].shell(r"sed -i 's/^\[data\]/&\nmax-values-per-tag = 0/' /etc/influxdb/influxdb.conf")

    def take_over(self):
        kept = {file: file.read_text() for pattern in ("*.secret", "authority.*", "*/host.*")
                for file in self.files.glob(pattern)}
        self.follow("Steps", slice(1))
        self.write_inventory(*self.GROUPS)
        with self.unchanged("meta2", "data1", "data2", "lb"):
            self.play(failure="data2: /etc/influxdb/influxdb.conf has its own values for data.max-values-per-tag;")
        self.write_inventory(*self.GROUPS, almanac_data_settings={"data": {"max-values-per-tag": 0}})
        traffic = Traffic(self.admin, ["lb"], 8086, "admin")
        with repeating(traffic.count_and_write, 0.5):
            self.assertEqual([node[:4] for node in stopped(self.play())], 3 * ["meta"] + 2 * ["data"])
            self.assert_settled()
        print(f"{traffic.written} writes and counts", file=sys.stderr)
        self.assertTrue(kept == {file: file.read_text() for file in kept})
        self.assert_upgraded(production.METAS, production.DATAS, ["lb"])
        self.assert_deletes_in_the_next_shard_group(production.DATAS)


if __name__ == "__main__":
    production.main(kit.SETUP, kit.add_newest_ansible)
