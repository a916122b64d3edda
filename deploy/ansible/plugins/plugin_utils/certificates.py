# Copyright The Almanac Authors.
# SPDX-License-Identifier: Apache-2.0
"""Creates the CA and the hosts' certificates, or checks those that the operator has supplied."""
import contextlib
import datetime
import ipaddress
import ssl
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ..module_utils.common import Failure, write
from .site import is_ip_address

_AUTHORITY_DAYS = 3650
_PEM = serialization.Encoding.PEM


def _key(path: Path) -> Any:
    """Creates the key if it is missing. A renewal keeps the key, so an interruption leaves no unmatched pair."""
    if not path.exists():
        write(path, ec.generate_private_key(ec.SECP256R1()).private_bytes(
            _PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    try:
        return serialization.load_pem_private_key(path.read_bytes(), None)
    except (TypeError, ValueError) as error:
        raise Failure(f"{path} is not a PEM key without a passphrase") from error


def _load(path: Path) -> x509.Certificate:
    try:
        return x509.load_pem_x509_certificate(path.read_bytes())
    except ValueError as error:
        raise Failure(f"{path} is not a PEM certificate") from error


def _name(text: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text[:64])])


def _builder(subject: str, key: Any, now: datetime.datetime, days: int) -> x509.CertificateBuilder:
    return (x509.CertificateBuilder().subject_name(_name(subject)).public_key(key.public_key())
            .serial_number(x509.random_serial_number()).not_valid_before(now - datetime.timedelta(minutes=5))
            .not_valid_after(now + datetime.timedelta(days))
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False))


def is_due(path: Path, now: datetime.datetime) -> bool:
    """Whether at most a third of the certificate's time is left. `now` is in UTC, without a zone."""
    certificate = _load(path)
    # cryptography 42 has added the properties with a zone, and warns of the others.
    suffix = "_utc" if hasattr(certificate, "not_valid_after_utc") else ""
    start, end = (getattr(certificate, f"not_valid_{side}{suffix}").replace(tzinfo=None)
                  for side in ("before", "after"))
    return 3 * (end - now) <= end - start


def ensure_authority(folder: Path, now: datetime.datetime) -> bool:
    if (folder / "authority.pem").exists():
        return False
    if any(folder.glob("*/host.crt")):
        raise Failure(f"{folder} has certificates of hosts, but no authority.pem; put their CA there")
    key, name = _key(folder / "authority.key"), "cluster authority"
    usage = x509.KeyUsage(digital_signature=False, content_commitment=False, key_encipherment=False,
                          data_encipherment=False, key_agreement=False, key_cert_sign=True, crl_sign=True,
                          encipher_only=False, decipher_only=False)
    builder = (_builder(name, key, now, _AUTHORITY_DAYS).issuer_name(_name(name))
               .add_extension(x509.BasicConstraints(True, None), True).add_extension(usage, True))
    return write(folder / "authority.pem", builder.sign(key, hashes.SHA256()).public_bytes(_PEM))


def ensure_certificate(folder: Path, host: str, now: datetime.datetime, days: int, aliases: Sequence[str] = ()) -> bool:
    """Issues a certificate that is missing, due or lacks an alias, if the CA's key is here. It keeps the old names."""
    path = folder / host / "host.crt"
    if not (folder / "authority.key").exists():
        return False
    present: list[Any] = [x509.DNSName(host), x509.DNSName("localhost")]
    with contextlib.suppress(FileNotFoundError, x509.ExtensionNotFound):
        present = list(_load(path).extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    wanted = [x509.IPAddress(ipaddress.ip_address(alias)) if is_ip_address(alias) else x509.DNSName(alias)
              for alias in aliases]
    if path.exists() and not is_due(path, now) and set(wanted) <= set(present):
        return False
    names = x509.SubjectAlternativeName(list(dict.fromkeys([*present, *wanted])))
    signer = _key(folder / "authority.key")
    builder = (_builder(host, _key(folder / host / "host.key"), now, days)
               .issuer_name(_load(folder / "authority.pem").subject)
               .add_extension(x509.BasicConstraints(False, None), False).add_extension(names, False)
               .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), False))
    return write(path, builder.sign(signer, hashes.SHA256()).public_bytes(_PEM))


def verify(folder: Path, host: str, alias: str = "") -> None:
    """Makes a TLS handshake in memory, which checks the key, the chain, the dates and the name or an alias."""
    certificate, key = folder / host / "host.crt", folder / host / "host.key"
    for path in (certificate, key):
        if not path.exists():
            raise Failure(f"{host}: {path} is missing; supply the host's certificate and key, or the CA's "
                          "authority.key")
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.hostname_checks_common_name = False
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    try:
        server.load_cert_chain(certificate, key, password="")
        client.load_verify_locations(folder / "authority.pem")
        caller = client.wrap_bio(down, up, server_hostname=alias.replace("*", "any") or host)
        for side in 2 * [caller, server.wrap_bio(up, down, server_side=True)]:
            with contextlib.suppress(ssl.SSLWantReadError):
                side.do_handshake()
        caller.do_handshake()
    except ssl.SSLError as error:
        raise Failure(f"{host}: {certificate} does not work with host.key and authority.pem: {error}") from error
