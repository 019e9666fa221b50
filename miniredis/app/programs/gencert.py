"""`miniredis-gencert`: creates a test authority, and certificates for a server and for clients.

All files are in one folder: ca.crt and ca.key, server.crt/.key, client.crt/.key, and redis.crt/.key, which is valid for
both uses: nodes that connect to each other need it.  redis.dh is created on request.  Existing files are kept, so the
program can be called again to add missing ones.  It fails if a kept certificate is not what the options ask for.
"""

import argparse
import base64
import os
import sys
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from miniredis import __version__, operating_system

DEFAULT_HOSTS: Final = ("localhost", "127.0.0.1", "::1")
NAMES: Final = ("server", "client", "redis")
SERVER: Final = ExtendedKeyUsageOID.SERVER_AUTH
CLIENT: Final = ExtendedKeyUsageOID.CLIENT_AUTH
#: Diffie-Hellman groups of RFC 7919: the size of the prime in bits -> the X of its formula.
DH_GROUPS: Final = {2048: 560316, 3072: 2625351, 4096: 5736041, 6144: 15705020, 8192: 10965728}

type Key = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey


@dataclass(frozen=True)
class CertificateOptions:
    """The certificates to create.  `rsa`: 2,048-bit RSA keys instead of P-256 keys, whose signatures cost a tenth."""

    folder: Path
    hosts: Sequence[str]
    client: str
    days: int
    rsa: bool = False
    password: bytes = b""


@dataclass(frozen=True)
class Authority:
    certificate: x509.Certificate
    key: Key


def make_all(options: CertificateOptions) -> list[Path]:
    """Create the missing files and return their paths.  Raises `OSError`."""
    options.folder.mkdir(parents=True, exist_ok=True)
    written: list[Path] = []
    authority = load_authority(options.folder)
    if authority is None and len(missing := _missing(options.folder)) < len(NAMES):
        if not missing and (options.folder / "ca.crt").exists():
            return written
        raise ValueError(f"{options.folder} lacks ca.crt or ca.key, and a new authority would not fit its certificates")
    if authority is not None and _missing(options.folder) and _has_expired(authority.certificate):
        raise ValueError(f"{options.folder / 'ca.crt'} has expired, so it can sign nothing. Name another folder")
    if authority is None:
        authority = make_authority(options)
        written += write_pair(options.folder, "ca", authority.key, [authority.certificate], b"")
    for name, common, uses in (
        ("server", options.hosts[0], [SERVER]),
        ("client", options.client, [CLIENT]),
        ("redis", options.hosts[0], [SERVER, CLIENT]),
    ):
        if not (options.folder / f"{name}.crt").exists():
            hosts = options.hosts if SERVER in uses else []
            key, certificate = make_certificate(authority, options, common, hosts, uses)
            written += write_pair(options.folder, name, key, [certificate], options.password)
    return written


def _has_expired(certificate: x509.Certificate) -> bool:
    return certificate.not_valid_after_utc < datetime.now(UTC)


def _missing(folder: Path) -> list[str]:
    return [f"{name}.crt" for name in NAMES if not (folder / f"{name}.crt").exists()]


def demand_fitting(folder: Path, given: argparse.Namespace) -> None:
    """Raise `ValueError` if a certificate that would be kept lacks what an option asks for."""
    lacks = {}
    if _missing(folder):  # the other options are for the new certificates
        given = argparse.Namespace(host=given.host, client=given.client, days=None, rsa=False, password="")
    for name in NAMES:
        with suppress(FileNotFoundError):
            certificate = x509.load_pem_x509_certificate((folder / f"{name}.crt").read_bytes())
            if lack := _lack_of(certificate, folder / f"{name}.key", name == "client", given):
                lacks[f"{name}.crt"] = lack
    if lacks:
        name, lack = next(iter(lacks.items()))
        advice = f"Delete {', '.join(lacks)} to have them made again by the same authority, or name another folder"
        raise ValueError(f"{folder / name} exists, and {lack}. {advice}")


def _lack_of(certificate: x509.Certificate, key: Path, is_client: bool, given: argparse.Namespace) -> str:
    hosts: list[x509.GeneralName] = []
    with suppress(x509.ExtensionNotFound):
        hosts = list(certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value)
    clients = [each.value for each in certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)]
    lifetime = certificate.not_valid_after_utc - certificate.not_valid_before_utc
    if not key.exists():
        return f"{key.name} is missing"
    if not is_client and (missing := [host for host in given.host or [] if alternative_name(host) not in hosts]):
        return f"is not valid for {missing[0]}"
    if is_client and given.client is not None and given.client not in clients:
        return f"is not for the client {given.client}"
    if given.days is not None and lifetime.days != given.days:
        return f"is for {lifetime.days} days"
    if given.rsa and not isinstance(certificate.public_key(), rsa.RSAPublicKey):
        return "has no RSA key"
    if given.password:
        try:
            serialization.load_pem_private_key(key.read_bytes(), given.password.encode())
        except TypeError, ValueError:
            return "its key does not have this password"
    return ""


def load_authority(folder: Path) -> Authority | None:
    """The existing authority, or None.  Raises `ValueError` for a key of an unsupported type."""
    try:
        certificate = x509.load_pem_x509_certificate((folder / "ca.crt").read_bytes())
        key = serialization.load_pem_private_key((folder / "ca.key").read_bytes(), None)
    except FileNotFoundError:
        return None
    if not isinstance(key, ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey):
        raise ValueError("ca.key has an unsupported type of key")
    return Authority(certificate, key)


def make_authority(options: CertificateOptions) -> Authority:
    key = new_key(options)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "miniredis test authority")])
    builder = _begin(name, name, key, options.days)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=True), critical=True)
    return Authority(builder.sign(key, hashes.SHA256()), key)


def make_certificate(
    authority: Authority,
    options: CertificateOptions,
    common: str,
    hosts: Sequence[str],
    uses: Sequence[x509.ObjectIdentifier],
) -> tuple[Key, x509.Certificate]:
    key = new_key(options)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common)])
    builder = _begin(name, authority.certificate.subject, key, options.days)
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=False), critical=True)
    builder = builder.add_extension(x509.ExtendedKeyUsage(list(uses)), critical=False)
    issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(authority.key.public_key())
    builder = builder.add_extension(issuer, critical=False)
    if hosts:
        names = [alternative_name(host) for host in hosts]
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    return key, builder.sign(authority.key, hashes.SHA256())


def new_key(options: CertificateOptions) -> Key:
    if options.rsa:
        return rsa.generate_private_key(public_exponent=65537, key_size=2048)
    return ec.generate_private_key(ec.SECP256R1())


def alternative_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _begin(subject: x509.Name, issuer: x509.Name, key: Key, days: int) -> x509.CertificateBuilder:
    # Valid from one hour ago, because clocks differ.
    start = datetime.now(UTC) - timedelta(hours=1)
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(issuer).public_key(key.public_key())
    builder = builder.serial_number(x509.random_serial_number())
    builder = builder.not_valid_before(start).not_valid_after(start + timedelta(days=days))
    return builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)


def _usage(signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=True,
        content_commitment=False,
        key_encipherment=not signs_certificates,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def write_pair(folder: Path, name: str, key: Key, chain: Sequence[x509.Certificate], password: bytes) -> list[Path]:
    """Write NAME.key, readable for its owner only, and NAME.crt."""
    encryption: serialization.KeySerializationEncryption = (
        serialization.BestAvailableEncryption(password) if password else serialization.NoEncryption()
    )
    private = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption)
    key_path, certificate_path = folder / f"{name}.key", folder / f"{name}.crt"
    with open(operating_system.open_file(key_path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(private)
    certificate_path.write_bytes(b"".join(each.public_bytes(serialization.Encoding.PEM) for each in chain))
    return [certificate_path, key_path]


def make_dh_parameters(folder: Path, bits: int) -> Path:
    """Write redis.dh for tls-dh-params-file.

    Uses the smallest group of RFC 7919 that has at least `bits` bits.  Raises `ValueError` if there is none.
    """
    size = next((each for each in sorted(DH_GROUPS) if each >= bits), 0)
    if not size:
        raise ValueError(f"parameters for Diffie-Hellman have at most {max(DH_GROUPS)} bits")
    encoded = base64.b64encode(_der(0x30, _der(0x02, _dh_prime(size)) + _der(0x02, b"\x02"))).decode()
    lines = [encoded[at : at + 64] for at in range(0, len(encoded), 64)]
    path = folder / "redis.dh"
    path.write_text("\n".join(["-----BEGIN DH PARAMETERS-----", *lines, "-----END DH PARAMETERS-----", ""]))
    return path


def _dh_prime(size: int) -> bytes:
    """2^size - 2^(size-64) + (floor(2^(size-130) * e) + X) * 2^64 - 1, where e is Euler's number."""
    scale = size - 130 + 64  # 64 bits more than are needed: each term of the series is rounded down
    term, euler, count = 1 << scale, 0, 0
    while term:
        euler += term
        count += 1
        term //= count
    prime = (1 << size) - (1 << (size - 64)) + (((euler >> 64) + DH_GROUPS[size]) << 64) - 1
    return prime.to_bytes(size // 8 + 1, "big")  # the first byte is 0: the number is positive


def _der(tag: int, content: bytes) -> bytes:
    size = len(content)
    if size < 0x80:
        return bytes([tag, size]) + content
    length = size.to_bytes((size.bit_length() + 7) // 8, "big")
    return bytes([tag, 0x80 | len(length)]) + length + content


def main(words: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(
        "miniredis-gencert", description="Create a test authority, and certificates for servers and clients."
    )
    parser.add_argument("folder", nargs="?", default="tls", help="folder for the files (default: tls)")
    parser.add_argument("--host", action="append", help="name or address of the server; may be repeated")
    parser.add_argument("--client", help="common name in the client's certificate (default: default)")
    parser.add_argument("--days", type=int, help="how long the certificates are valid (default: 3650)")
    parser.add_argument("--rsa", action="store_true", help="create RSA keys, for old clients")
    parser.add_argument("--password", default="", help="encrypt the private keys, except the authority's")
    parser.add_argument("--dh-bits", type=int, default=0, help="create Diffie-Hellman parameters of this size")
    parser.add_argument("--version", action="version", version=f"%(prog)s {__version__}")
    given = parser.parse_args(words)
    options = CertificateOptions(
        Path(given.folder),
        given.host or list(DEFAULT_HOSTS),
        "default" if given.client is None else given.client,
        3650 if given.days is None else given.days,
        given.rsa,
        given.password.encode(),
    )
    try:
        demand_fitting(options.folder, given)
        written = make_all(options)
        if given.dh_bits:
            written.append(make_dh_parameters(options.folder, given.dh_bits))
    except (OSError, ValueError, OverflowError) as problem:
        print(f"miniredis-gencert: {problem}", file=sys.stderr)
        return 1
    for path in written:
        print(path)
    if not written:
        print(f"{options.folder} has all files already, and they are kept.", file=sys.stderr)
    return 0
