# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Each command for backups works with a fake bucket. bucket_faults_test.py repeats these tests with a real one."""
import pathlib

import bucket_kit
import restore_kit
from backup_kit import back_up, metrics, owned_values
from bucket_kit import TOKEN, refusal, s3_server, url
from scenario import DAY, START, pc


class Commands(bucket_kit.BucketCase):
    @classmethod
    def setUpClass(cls):
        cls.backend = bucket_kit.FakeS3()
        cls.address = cls.enterClassContext(bucket_kit.gateway(cls.backend))

    def test_backups_are_made_pruned_verified_restored_merged_and_measured(self):
        node, prefix = self.one_node(), "odd/a b+c=d:é&<%41>"
        node.write("db", metrics())
        bucket_kit.write_noise(node, 8)
        self.assertIn("3 of 3", self.tool("backup", "-estimate", url(prefix)))
        self.assertIn(f"Backed up to {url(prefix)} in", self.tool("backup", url(prefix)))
        for value in (1, 2):
            older = owned_values(self.cluster, "db")
            node.write("db", f"m v={value} {START + DAY}")
            self.assertIn("Copied 1 of 3", self.tool("backup", "-keep", "2", url(prefix) + "/"))
        self.assert_tidy(prefix, 2)
        values = owned_values(self.cluster, "db")
        self.assertEqual(self.saved_values(prefix), values)
        first = next(name for name in self.client.names(prefix) if name.endswith(".manifest"))
        self.assertIn(first, self.tool("restore", "-list", url(prefix)))
        self.assertEqual(self.restored_values(url(f"{prefix}/{first}")), older)
        self.assertRegex(self.tool("usage", "-db", "db", url(prefix)), r"(?s)logs.*system")
        self.cluster.create_database("live")
        self.tool("restore", "-y", "-merge", "-db", "db", "-newdb", "live", "-measurement", "system", url(prefix))
        self.assertEqual(restore_kit.values_of(self.cluster, "live"),
                         {place: value for place, value in values.items() if place[0].startswith(b"system")})
        self.assertIn(f"but {url(prefix)} has", self.tool("restore", "-list", url("odd"), status=1))
        self.tool("backup", "-only-prune", "-keep", "1", url(prefix))
        self.assert_tidy(prefix, 1)

    def test_a_copied_directory_continues_and_an_outage_is_told_from_a_bad_file(self):
        self.one_node().write("db", metrics())
        for path in pathlib.Path(back_up(self.cluster).directory).iterdir():
            self.client.call("PUT", f"{self.prefix}/{path.name}", body=path.read_bytes())
        source = url(self.prefix)
        self.assertIn("Copied 0 of 3", self.tool("backup", "-keep", "1", source))
        self.assertEqual(self.restored_values(source), owned_values(self.cluster, "db"))

        for response in (refusal(503, "SlowDown"), refusal(403, "AccessDenied"), (404, {}, b"from a proxy")):
            def fail(request, send, response=response):
                return response if request.kind == "GET .tar.gz" else send(request)
            for words in (["backup", "-verify"], ["restore", "-y", "-skip-errors", "-db", "db", "-newdb", "x"]):
                output = self.tool(*words, source, status=1, fault=fail, AWS_MAX_ATTEMPTS="1")
                self.assertIn(f"responded with {response[0]}", output)
                self.assertNotIn("damage", output)
        self.assertNotIn("x", restore_kit.database_names(self.cluster))

        (manifest,) = self.manifests(self.prefix)
        missing, emptied, _ = (f"{self.prefix}/{entry['fileName']}" for entry in manifest["files"])
        self.client.call("DELETE", missing)
        self.client.call("PUT", emptied)
        self.assertRegex(self.tool("backup", "-verify", source, status=1), r"(?s)damaged.*does not exist.*s2.tar.gz")
        self.assertIn("Copied 2 of 3", self.tool("backup", "-keep", "1", source))
        self.tool("backup", "-verify", source)

    def test_the_metadata_alone_is_saved_and_restored_with_its_checksum(self):
        self.cluster.form().write_command("CreateDatabase", Name="db")
        self.tool("backup", "-strategy", "only-meta", url(self.prefix))
        meta, checksum = (f"{self.prefix}/{name}" for name in self.client.names(self.prefix))
        self.assertIn("intact", self.tool("backup", "-verify", url(self.prefix)))
        self.cluster.write_command("DropDatabase", Name="db")
        self.tool("restore", "-y", "-meta-only-overwrite-force", url(meta))
        self.assertIn("db", restore_kit.database_names(self.cluster))
        self.client.call("PUT", checksum, body=b"0" * 64)
        self.assertIn("SHA-256", self.tool("restore", "-y", "-meta-only-overwrite-force", url(meta), status=1))

    def test_mistakes_are_refused_and_change_nothing(self):
        self.cluster.form()
        for place in ("gs://b/p", f"https://id:{TOKEN}@localhost/p", "file:///p", "s3:/b/p", "s3:b", "s3://",
                      f"s3://id:{TOKEN}@b/p", url("a/../b")):
            for words in (["backup"], ["restore", "-list"], ["usage"]):
                self.assertRegex(self.tool(*words, place, status=2), "s3://")
        self.tool("restore", "-meta-only-overwrite-force", "gs://b/x.meta", status=2)
        target = url(self.prefix)
        for text, variables in (("found no keys", {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}),
                                ("403 SignatureDoesNotMatch", {"AWS_SECRET_ACCESS_KEY": TOKEN}),
                                ("responded with 4", {"AWS_SECRET_ACCESS_KEY": "other", "AWS_SESSION_TOKEN": TOKEN}),
                                ("check AWS_ENDPOINT_URL", {"AWS_ENDPOINT_URL": f"http://{pc.LOOPBACK}:1"})):
            self.assertIn(text, self.tool("backup", target, status=1, **variables))
        for _ in range(2):
            self.assertIn("NoSuchBucket", self.tool("backup", "s3://mistyped/p", status=1))
        moved = 301, {"x-amz-bucket-region": "eu-west-1"}, b""
        self.assertIn("set AWS_REGION to eu-west-1", self.tool("backup", target, status=1, fault=lambda *_: moved))
        self.assertIn("not that of S3", self.tool("backup", target, status=1, fault=lambda *_: (200, {}, b"<html>"),
                                                  AWS_MAX_ATTEMPTS="1"))
        self.assertIn("has no objects", self.tool("backup", "-only-prune", "-keep", "1", target, status=1))
        self.assertEqual(self.client.names(self.prefix), [])

        keys = pathlib.Path(self.cluster.root, "credentials")
        keys.write_text(f"[night]\naws_access_key_id = {s3_server.KEY_ID}\n"
                        f"aws_secret_access_key = {s3_server.SECRET}\n")
        self.tool("backup", "-strategy", "only-meta", target, AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="",
                  AWS_PROFILE="night", AWS_SHARED_CREDENTIALS_FILE=str(keys))
        self.assertEqual(len(self.client.names(self.prefix)), 2)


if __name__ == "__main__":
    bucket_kit.main()
