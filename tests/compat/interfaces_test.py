#!/usr/bin/env python3
# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The routes, commands, flags and configuration keys of the last release still exist. Each check has a control
that shows how a missing one is reported."""
import subprocess
import tempfile
import unittest

from compat_kit import fixture, harness, pc, program, recorded, released


def output_of(name, *words):
    done = subprocess.run([program(name), *words], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=30)
    return done.returncode, done.stdout


def accepts(name, command, flags):
    """Flags are parsed in order, so -h takes effect only if all others are known. The second -h keeps the command from
    running if a flag has come to take a value."""
    status, text = output_of(name, *command.split(), *flags, "-h", "-h")
    if name == "influxd-meta" and command in ("manual", "version"):   # These have no help page.
        return status == 0
    return "not defined" not in text and f"Usage: {name} {command}" in text


def has_route(address, route):
    status, _, body = pc.request(address, *route.split(), timeout=30)
    return status != 405 and not (status == 404 and (b"404 page not found" in body or b"there is no" in body))


class InterfacesTest(unittest.TestCase):
    release = released.LAST

    def setUp(self):
        self.recorded = recorded(self.release, "interfaces.json")

    def test_commands_and_flags(self):
        for name, command in (("influxd-meta", "run"), ("influxd-ctl", "show")):
            self.assertFalse(accepts(name, "no-such-command", []))
            self.assertFalse(accepts(name, command, ["-no-such-flag"]))
            for command, flags in self.recorded[name].items():
                self.assertTrue(accepts(name, command, flags), f"{name} {command} {flags}")
        self.assertTrue(accepts("influxd_ctl", "remove-meta", self.recorded["influxd-ctl"]["remove-meta"]))

    def test_routes(self):
        # A server outside any cluster, where requests without arguments have nothing to change.
        with harness.Cluster(1) as cluster:
            node = cluster.nodes[0]
            node.admin = f"{pc.LOOPBACK}:{pc.free_port()}"
            node.start()
            pc.wait_for("the admin service answers", lambda: has_route(node.admin, "GET /ping"))
            for port, address in (("meta", node.http), ("admin", node.admin)):
                self.assertFalse(has_route(address, "GET /no-such-route"))
                self.assertFalse(has_route(address, "POST /ping"))
                routes = self.recorded[f"{port} routes"]
                self.assertEqual([route for route in routes if not has_route(address, route)], [])

    def test_configuration_keys(self):
        status, text = output_of("influxd-meta", "config", "-config", fixture(self.release, "every_key.conf"))
        self.assertEqual(status, 0, text)
        status, text = output_of("influxd-ctl", "check-config", fixture(self.release, "every_key.conf"))
        self.assertEqual(status, 0, text)
        self.assertNotIn("unknown", text)
        with tempfile.NamedTemporaryFile("w") as control:
            control.write("[meta]\nno-such-key = 1\n")
            control.flush()
            self.assertIn("unknown", output_of("influxd-ctl", "check-config", control.name)[1])


if __name__ == "__main__":
    harness.main()
