# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The commands and the providers' rules with MinIO, and its own way of listing uploads."""
import contextlib
import sys
import tempfile

import bucket_kit
import bucket_providers_test
import bucket_test
import scenario
from bucket_kit import s3_server, url


class Minio(bucket_test.Commands, bucket_providers_test.Providers):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.server = cls.enterClassContext(contextlib.ExitStack())
        cls.restart_server()
        cls.backend = staticmethod(bucket_kit.forwarding(cls.address))

    @classmethod
    def restart_server(cls):
        cls.server.close()
        cls.address = cls.server.enter_context(s3_server.minio(s3_server.minio_program(), cls.store))

    def test_a_killed_upload_is_aborted_after_the_server_has_restarted(self):
        query = {"uploads": "", "prefix": self.kill_during_an_upload()}
        self.restart_server()
        self.assertIn(b"<Upload>", self.client.call("GET", query=query))
        self.tool("backup", url(self.prefix))
        self.assertNotIn(b"<Upload>", self.client.call("GET", query=query))
        self.assert_tidy(self.prefix, 1)

    def test_an_upload_without_a_marker_is_aborted_and_those_of_others_stay(self):
        self.one_node()
        name = "20200101T000000Z.s1.tar.gz"
        others = [f"{self.prefix}/{key}" for key in (f"a/inner/{name}", "a/video", f"b/{name}")]
        for key in (*others, f"{self.prefix}/a/{name}"):
            self.client.call("POST", key, {"uploads": ""})
        self.tool("backup", url(f"{self.prefix}/a"))
        self.assertEqual(sorted(self.client.uploads(self.prefix)), others)


if __name__ == "__main__":
    if not s3_server.minio_program():
        print(f"skipped: {s3_server.MISSING_MINIO}")
        sys.exit(scenario.SKIPPED)
    bucket_kit.main()
