# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Backup directories as people keep them: copied through other systems, written by other programs or releases."""
import gzip
import io
import json
import os
import pathlib
import shutil
import subprocess
import tarfile
import unittest

import restore_kit
import scenario
from backup_kit import back_up, metrics, owned_values
from scenario import DAY, START, data_node, harness, pc

#: Two backups of one real data node with metrics(days=2, hosts=2), and one more point on the second day.
RELEASED = pathlib.Path(scenario.ROOT, "tests", "compat", "releases", "b94cc4c", "backups.tar.xz")
BYTE_ORDER_MARK = b"\xef\xbb\xbf"
wire = harness.wire


def convert(directory, patterns, change):
    for path in (path for pattern in patterns for path in directory.glob(pattern)):
        path.write_bytes(change(path.read_bytes()))


def to_crlf(data):
    return data.replace(b"\n", b"\r\n")


def add_files(directory):
    for path in list(directory.iterdir()):
        path.with_name(f"._{path.name}").write_bytes(b"\0\5\26\7\0\2\0\0Mac OS X")
        path.with_name(f"{path.name}:Zone.Identifier").write_text("[ZoneTransfer]\r\nZoneId=3\r\n")
        for copy in (" (1)", ".sync-conflict-20261224-081400-ABCDEFG"):
            shutil.copy(path, path.with_name(path.stem + copy + path.suffix))
    (directory / "@eaDir" / "x.manifest").mkdir(parents=True)
    (directory / "folder.manifest").mkdir()
    (directory / ".DS_Store").write_bytes(b"\0\0\0\1Bud1")
    (directory / "latest.manifest").symlink_to(max(directory.glob("2*Z.manifest")).name)


def link_everything(directory):
    store = directory.with_name("store")
    directory.rename(store)
    directory.mkdir()
    for path in store.iterdir():
        (directory / path.name).symlink_to(pathlib.Path("..", "store", path.name))


def contents(directory):
    return {path.name: path.read_bytes() for path in directory.glob("*")}


def peak_memory(*command):
    """The exit status, and the peak of resident memory in bytes."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as tool:
        _, status, usage = os.wait4(tool.pid, 0)
        tool.returncode = os.waitstatus_to_exitcode(status)
    return tool.returncode, usage.ru_maxrss * 1024


class Directories(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(scenario.Cluster(size=1))
        self.root = pathlib.Path(self.cluster.root)

    def two_backups(self):
        (node,) = self.cluster.form().join_data(1)
        self.cluster.create_database("db")
        node.write("db", metrics(days=2))
        back_up(self.cluster, name="new/parents/clean")
        node.write("db", f"m v=1 {START}")
        return pathlib.Path(back_up(self.cluster, name="new/parents/clean").directory)

    def refused(self, text, *words):
        done = self.cluster.ctl(*map(os.fspath, words))
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        self.assertIn(text, done.stderr)

    def results(self, directory):
        commands = (["backup", "-verify"], ["restore", "-list"], ["restore", "-dry-run", "-db", "db", "-newdb", "x"])
        runs = [self.cluster.ctl(*words, os.fspath(directory)) for words in commands]
        return [(done.returncode, done.stdout, done.stderr) for done in runs]

    def test_a_copy_through_another_system_gives_the_results_of_the_original(self):
        clean = self.two_backups()
        expected, values = self.results(clean), owned_values(self.cluster, "db")
        self.assertEqual([status for status, _, _ in expected], [0, 0, 0])
        texts = ("*.manifest",)
        for name, change in {
                "added": add_files, "links": link_everything,
                "mark": lambda copy: convert(copy, texts, lambda data: BYTE_ORDER_MARK + data),
                "crlf": lambda copy: convert(copy, texts, to_crlf),
                "utf16": lambda copy: convert(copy, texts, lambda data: data.decode().encode("utf-16")),
                "indented": lambda copy: convert(copy, texts,
                                                 lambda data: json.dumps(json.loads(data), indent=2).encode())}.items():
            with self.subTest(name):
                copy = shutil.copytree(clean, self.root / name)
                change(copy)
                linked = contents(self.root / "store")
                self.assertEqual(self.results(copy), expected)
                self.cluster.must("restore", "-y", "-db", "db", "-newdb", name, os.fspath(copy))
                self.assertEqual(restore_kit.values_of(self.cluster, name), values)
                restore_kit.drop(self.cluster, name)
                for pruned in (2, 1):
                    answer = back_up(self.cluster, "-keep", "1", name=name).answer
                    self.assertEqual((answer["copied"], len(answer["pruned"])), (0, pruned))
                self.assertEqual(self.cluster.must("backup", "-verify", os.fspath(copy)).count("intact"), 1)
                self.assertEqual(contents(self.root / "store"), linked)

    def test_a_change_that_cannot_be_undone_is_named(self):
        clean = self.two_backups()
        for text, change in {"byte-order mark": lambda data: BYTE_ORDER_MARK + data, "CRLF": to_crlf,
                             "decompressed": gzip.decompress}.items():
            copy = shutil.copytree(clean, self.root / str(len(text)))
            convert(copy, ["*.tar.gz"], change)
            self.refused(text, "backup", "-verify", copy)
            self.refused(text, "restore", "-y", "-db", "db", "-newdb", "x", copy)
            if change is not gzip.decompress:
                copy = shutil.copytree(clean, self.root / f"meta{len(text)}")
                convert(copy, ["*.meta"], change)
                self.refused(text, "backup", "-verify", copy)
                self.refused(text, "restore", "-y", "-db", "db", "-newdb", "x", copy)
        link_everything(clean)
        max(clean.with_name("store").glob("*.tar.gz")).unlink()
        self.refused("cannot follow the symbolic link", "backup", "-verify", clean)

    def test_pruning_keeps_the_target_of_a_needed_link(self):
        clean = self.two_backups()
        older, newer = sorted(clean.glob("*.meta"))
        newer.replace(older)
        newer.symlink_to(older.name)
        self.cluster.must("backup", "-only-prune", "-keep", "1", os.fspath(clean))
        self.assertEqual(self.cluster.must("backup", "-verify", os.fspath(clean)).count("intact"), 1)

    def test_other_formats_are_named(self):
        stamp = "20261224T081400Z"
        kv = {"fileName": f"{stamp}.bolt.gz", "size": 1, "compression": 1}
        legacy = bytes.fromhex("0000000059590101") + bytes(16)
        for number, (text, files) in enumerate((
                ("InfluxDB 2.x", {f"{stamp}.manifest": json.dumps({"manifestVersion": 2, "kv": kv, "buckets": []})}),
                ("legacy format", {"meta.00": legacy, "db.autogen.00001.00": ""}),
                ("only metadata", {f"{stamp}.meta": ""}),
                ("did not finish", {f"{stamp}.meta": "", f"{stamp}.s1.tar.gz": ""}),
                ("inner has", {f"inner/{stamp}.manifest": ""}))):
            directory = self.root / str(number)
            for name, content in files.items():
                (directory / name).parent.mkdir(exist_ok=True, parents=True)
                (directory / name).write_bytes(content if isinstance(content, bytes) else content.encode())
            for words in (["backup", "-verify"], ["restore", "-list"], ["restore", "-y"]):
                self.refused(text, *words, directory)
        self.refused("legacy format", "restore", "-meta-only-overwrite-force", self.root / "1" / "meta.00")

    def test_a_manifest_needs_less_than_three_times_its_size(self):
        tool = os.path.join(self.cluster.bin_dir, "influxd-ctl")
        if any(name in pathlib.Path(tool).read_bytes() for name in (b"__asan_init", b"__tsan_init")):
            self.skipTest("a sanitizer needs memory of its own")
        path = self.root / "20261224T081400Z.manifest"
        head = '{"meta":{"fileName":"20261224T081400Z.meta","size":1},"files":['
        path.write_text(head + "]}")
        _, base = peak_memory(tool, "restore", "-list", self.root)
        with path.open("w") as file:
            file.write(head)
            file.writelines(f'{"," if n > 1 else ""}{{"database":"db","policy":"rp","shardID":{n},"fileName":'
                            f'"20261224T081400Z.s{n}.tar.gz","size":1024,"lastModified":0}}' for n in range(1, 250_000))
            file.write("]}")
        for expected, words in ((0, ["restore", "-list"]), (1, ["backup", "-verify"])):
            status, peak = peak_memory(tool, *words, self.root)
            self.assertEqual(status, expected)
            self.assertLess(peak - base, 3 * path.stat().st_size, words)
        with path.open("w") as file:
            file.writelines(["[", *["1," * 500_000] * 20, "1]"])
        status, peak = peak_memory(tool, "backup", "-verify", self.root)
        self.assertEqual(status, 1)
        self.assertLess(peak - base, path.stat().st_size / 4)

    def test_the_backups_of_release_0_2_0_verify_restore_continue_and_prune(self):
        cluster, directory = self.cluster, self.root / "backups"
        # The saved files are old, so the node would compact them a second after its start, and change their shard.
        settings = data_node.Settings(extra={"data": {"compact-full-write-cold-duration": "0s"}})
        (node,) = cluster.form().join_data(1, settings)
        subprocess.run(["tar", "--no-same-owner", "-xJf", RELEASED, "-C", self.root], check=True)
        self.assertEqual(cluster.must("backup", "-verify", os.fspath(directory)).count("intact"), 2)
        self.become_the_saved_cluster(node, directory)
        self.assertEqual([back_up(cluster).answer["copied"] for _ in range(2)], [2, 0], "its archives have no proof")
        node.write("db", f"m v=2 {START}")
        newest = back_up(cluster, "-keep", "1")
        self.assertEqual((newest.answer["copied"], len(newest.answer["pruned"])), (1, 4))
        self.assertEqual(len(newest.values()), 2 * 2 * 20 * 4 + 2)

        subprocess.run(["tar", "--no-same-owner", "-xJf", RELEASED, "-C", self.root], check=True)
        cluster.must("restore", "-y", "-db", "db", "-newdb", "copy", os.fspath(sorted(directory.glob("*.manifest"))[1]))
        restored = restore_kit.values_of(cluster, "copy")
        self.assertEqual((len(restored), restored[b"m", b"v", START + DAY]), (2 * 2 * 20 * 4 + 1, 1))

    def become_the_saved_cluster(self, node, directory):
        """Gives the cluster the newest backup's ClusterID and databases, and the node its files with their times."""
        manifest = json.loads(max(directory.glob("*.manifest")).read_text())
        (_, _, data), _ = wire.fields_of((directory / manifest["meta"]["fileName"]).read_bytes())
        live = wire.decode("Data", pc.request(self.cluster.nodes[0].http, "GET", "/?index=0")[2])
        kept = {key: live[key] for key in ("Index", "Term", "DataNodes", "MetaNodes")}
        self.cluster.write_command("SetData", Data={**wire.decode("Data", data), **kept})
        node.stop()
        for entry in manifest["files"]:
            (copy,) = entry["copies"]
            with tarfile.open(fileobj=io.BytesIO(gzip.decompress((directory / entry["fileName"]).read_bytes()))) as tar:
                for member in tar:
                    path = pathlib.Path(node.data_dir, member.name)
                    path.parent.mkdir(parents=True, exist_ok=True)
                    path.write_bytes(tar.extractfile(member).read())
                    os.utime(path, ns=(copy["lastModified"],) * 2)
                    if not scenario.REAL:
                        path.with_name("_00001.wal").touch()
                        with path.with_name("times").open("a") as times:
                            print(path.name, copy["lastModified"], file=times)
        node.start()


if __name__ == "__main__":
    scenario.main()
