# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""A relay before a fake bucket applies the providers' rules. bucket_minio_test.py repeats this before MinIO."""
import json
import pathlib
import queue
import re
import signal
import time

import bucket_kit
from backup_kit import WITH_DOUBTS, metrics, owned_values
from bucket_kit import gateway, refusal, s3_server, url, write_noise

ENCRYPTION = "x-amz-server-side-encryption"


def stored_as(storage_class, names, read=lambda *_: refusal(403, "InvalidObjectState")):
    """Lists the named files in that class, and lets `read` respond to their downloads."""
    def relay(request, send):
        if request.method == "GET" and request.key.rpartition("/")[2] in names:
            return read(request, send)
        if "list-type" not in request.query:
            return send(request)
        status, _, body = send(request)
        pattern = f"(/(?:{'|'.join(names)})</Key>.*?<StorageClass>)STANDARD"
        return status, {}, re.sub(pattern, rf"\g<1>{storage_class}", body.decode()).encode()
    return relay


class Providers(bucket_kit.BucketCase):
    @classmethod
    def setUpClass(cls):
        cls.backend = bucket_kit.FakeS3()
        cls.address = cls.enterClassContext(gateway(cls.backend))

    def archives(self):
        return [entry["fileName"] for entry in self.manifests(self.prefix)[-1]["files"]]

    def assert_restorable(self, **options):
        self.assertTrue(self.restored_values(url(self.prefix), **options) == owned_values(self.cluster, "db"))

    def kill_during_an_upload(self):
        """Returns the upload's key, and removes the lock instead of waiting for it to expire."""
        write_noise(self.one_node(), 6)
        started = queue.Queue()

        def kill(request, send):
            return started.get(timeout=30).kill() if request.query.get("partNumber") == "2" else send(request)
        with gateway(self.backend, kill) as via:
            started.put(tool := self.start("backup", url(self.prefix), via=via))
            self.finish(tool, -signal.SIGKILL)
        for name in self.client.names(self.prefix):
            if name.startswith("almanac.lock"):
                self.client.call("DELETE", f"{self.prefix}/{name}")
        (key,) = self.client.uploads(self.prefix)
        return key

    def test_a_refusal_of_path_style_names_the_setting_that_helps(self):
        self.one_node().write("db", metrics())
        for code in ("SecondLevelDomainForbidden", "PathStyleDomainForbidden"):
            def relay(request, send, code=code):
                return send(request) if request.is_virtual else refusal(403, code, "a long message " * 30)
            with gateway(self.backend, relay) as via:
                settings = {"AWS_ENDPOINT_URL": f"http://localhost:{via.rpartition(':')[2]}"}
                output = self.tool("backup", url(self.prefix), status=1, **settings)
                self.assertIn("backup.s3.addressingStyle=virtual", output)
                settings.update(re.findall(r"set (AWS_\w+)=(\w+)", output))
                self.tool("backup", "-full", "-keep", "1", url(self.prefix), **settings)
                self.assert_restorable(**settings)
        self.assert_tidy(self.prefix, 1)

    def test_no_range_passes_the_end_of_an_object(self):
        node, too_long = self.one_node(), []
        node.write("db", metrics())
        write_noise(node, 8)

        def relay(request, send):
            status, headers, body = send(request)
            if "Content-Range" in headers and request.headers["range"][6:] + "/" not in headers["Content-Range"]:
                too_long.append((request.key, request.headers["range"]))
                return 200, {}, self.client.call("GET", request.key)
            return status, headers, body
        for _ in range(2):
            self.tool("backup", "-full", "-keep", "1", url(self.prefix), fault=relay)
        self.assert_restorable(fault=relay)
        meta = self.manifests(self.prefix)[0]["meta"]["fileName"]
        self.tool("restore", "-y", "-meta-only-overwrite-force", url(f"{self.prefix}/{meta}"), fault=relay)
        self.assertEqual(too_long, [])

    def test_a_shard_whose_archive_is_in_cold_storage_is_copied_again(self):
        def retrieved(request, send):
            status, headers, body = send(request)
            return status, headers | {"x-oss-restore": 'ongoing-request="false"'}, body

        self.one_node().write("db", metrics())
        self.tool("backup", target := url(self.prefix))
        self.assertIn("from cold storage",
                      self.tool("backup", "-verify", target, status=1, fault=stored_as("GLACIER", self.archives())))
        for storage_class, *read in (["GLACIER"], ["ColdArchive"], ["INTELLIGENT_TIERING"], ["Archive", retrieved]):
            relay = stored_as(storage_class, self.archives()[:2], *read)
            self.assertIn("2 of 3", self.tool("backup", "-estimate", target, fault=relay))
            self.assertRegex(self.tool("backup", "-keep", "1", target, fault=relay), "(?s)cold storage.*Copied 2 of 3")
            self.assert_restorable(fault=relay)
        for storage_class in ("GLACIER_IR", "INTELLIGENT_TIERING", "ARCHIVE"):
            relay = stored_as(storage_class, self.archives(), lambda request, send: send(request))
            self.assertIn("Copied 0 of 3", self.tool("backup", "-keep", "1", target, fault=relay))
        self.assert_tidy(self.prefix, 1)

    def test_a_cold_archive_is_kept_if_the_cluster_has_lost_its_shard(self):
        node = self.one_node()
        node.write("db", metrics())
        values = owned_values(self.cluster, "db")
        self.tool("backup", url(self.prefix))
        node.wipe_shard(min(self.cluster.shards("db")))
        self.tool("backup", "-keep", "1", url(self.prefix), status=WITH_DOUBTS,
                  fault=stored_as("GLACIER", self.archives()))
        self.assertEqual(self.saved_values(self.prefix), values)

    def test_a_killed_upload_is_aborted_where_only_whole_keys_are_listed(self):
        def relay(request, send):
            return (200, {}, b"<ListMultipartUploadsResult/>") if request.kind == "GET uploads" else send(request)
        self.kill_during_an_upload()
        self.tool("backup", url(self.prefix), fault=relay)
        self.assert_tidy(self.prefix, 1)

    def test_a_policy_that_demands_encryption_is_met(self):
        write_noise(self.one_node(), 6)
        for settings, demanded in (({"AWS_S3_SSE": "AES256"}, ("AES256", None)),
                                   ({"AWS_S3_SSE_KMS_KEY_ID": s3_server.KMS_KEY}, ("aws:kms", s3_server.KMS_KEY))):
            def policy(request, send, demanded=demanded):
                sent = request.headers.get(ENCRYPTION), request.headers.get(f"{ENCRYPTION}-aws-kms-key-id")
                if request.method in ("PUT", "POST") and "uploadId" not in request.query:
                    return send(request) if sent == demanded else refusal(403, "AccessDenied")
                return refusal(400, "InvalidArgument") if any(sent) else send(request)
            self.assertIn("set AWS_S3_SSE", self.tool("backup", url(self.prefix), status=1, fault=policy))
            self.tool("backup", "-full", "-keep", "1", url(self.prefix), fault=policy, **settings)
            self.assertIn("Copied 0 of 1", self.tool("backup", url(self.prefix), fault=policy, **settings))
            self.assert_restorable(fault=policy)

    def test_a_profile_gets_its_keys_from_a_program_and_renews_them_during_an_upload(self):
        write_noise(self.one_node(), 6)
        home = pathlib.Path(self.cluster.root)
        program, runs = home / "print keys", home / "runs"
        (home / "aws").write_text(f'[profile "a b"]\ncredential_process: sh "{program}"\n')
        program.write_text("exit 1")
        settings = {"HOME": str(home), "AWS_CONFIG_FILE": "~/aws", "AWS_DEFAULT_PROFILE": "a b",
                    "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
        self.assertRegex(self.tool("backup", url(self.prefix), status=1, **settings),
                         "credential_process.*exited with 1")
        keys = {"Version": 1, "AccessKeyId": s3_server.KEY_ID, "SecretAccessKey": s3_server.SECRET, "Expiration": "%s"}
        program.write_text(f"""
            if [ -e ~/runs ]; then life=1day; else life=3sec; fi
            echo >>~/runs
            printf '{json.dumps(keys)}' "$(date -Iseconds -d $life)"
        """)

        def outlast(request, send):
            if request.query.get("partNumber") == "1":
                time.sleep(3)
            return send(request)
        self.tool("backup", url(self.prefix), fault=outlast, **settings)
        self.assertEqual(runs.read_text(), "\n\n")
        self.assert_restorable(**settings)


if __name__ == "__main__":
    bucket_kit.main()
