# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The certificate and the secret of scenarios with TLS."""
import os
import subprocess

SECRET = "between the servers and the data nodes"


def self_signed(directory: str, days: int = 30) -> tuple[str, str]:
    certificate, key = os.path.join(directory, "certificate.pem"), os.path.join(directory, "key.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-days", str(days), "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1",
                    "-keyout", key, "-out", certificate], check=True, capture_output=True, timeout=60)
    return certificate, key
