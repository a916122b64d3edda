# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""The certificate and the secret of scenarios with TLS."""
import os
import subprocess
from pathlib import Path

SECRET = "between the servers and the data nodes"


def self_signed(directory: str, days: int = 30, names: str = "IP:127.0.0.1") -> tuple[str, str]:
    certificate, key = os.path.join(directory, "certificate.pem"), os.path.join(directory, "key.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-days", str(days), "-subj", "/CN=test", "-addext", f"subjectAltName={names}",
                    "-keyout", key, "-out", certificate], check=True, capture_output=True, timeout=60)
    return certificate, key


def cross_signed(directory: str, intermediate_days: int) -> tuple[str, str, str]:
    """Returns a chain, its key and its root. The chain ends with an expired certificate for the root's key."""
    def issue(name: str, subject: str, days: int, issuer: str = "") -> str:
        extension = ("subjectAltName=IP:127.0.0.1" if subject == "leaf"
                     else "basicConstraints=critical,CA:true -addext keyUsage=critical,keyCertSign")
        key = (f"-key {subject}.key" if name != subject
               else f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key")
        signer = f"-CA {issuer}.pem -CAkey {issuer}.key" if issuer else f"-key {name}.key"
        for words in (f"req -new {key} -subj /CN={subject} -addext {extension} -out request",
                      f"x509 -req -in request -copy_extensions copy {signer} -days {days} -out {name}.pem"):
            subprocess.run(["openssl", *words.split()], cwd=directory, check=True, capture_output=True, timeout=60)
        return Path(directory, f"{name}.pem").read_text()

    issue("old", "old", 90)
    issue("root", "root", 90)
    upper = issue("middle", "middle", intermediate_days, "root") + issue("cross", "root", 0, "old")
    Path(directory, "chain.pem").write_text(issue("leaf", "leaf", 60, "middle") + upper)
    return f"{directory}/chain.pem", f"{directory}/leaf.key", f"{directory}/root.pem"
