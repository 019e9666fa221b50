"""The serial numbers and expiry times of the certificates in use, for INFO."""

from dataclasses import dataclass
from typing import Final

from cryptography import x509

from miniredis.config.config import Config
from miniredis.config.saved_text import NotText, plain_text

#: Part of the names of INFO's fields -> the directive that names the file.
FILES: Final = {"server": "tls-cert-file", "client": "tls-client-cert-file", "ca": "tls-ca-cert-file"}


@dataclass(frozen=True)
class CertificateFacts:
    """`serial` is hexadecimal; `ends_s` is the time of expiry in seconds of Unix time."""

    serial: str
    ends_s: int


def read_facts(config: Config) -> dict[str, CertificateFacts]:
    """The facts about each configured file that can be read.

    If a file has several authorities, those of the one that expires first.
    """
    found = {}
    for kind, directive in FILES.items():
        if chain := read_certificates(config.string(directive)):
            first = min(chain, key=_end_of) if kind == "ca" else chain[0]
            found[kind] = CertificateFacts(f"{first.serial_number:X}", _end_of(first))
    return found


def read_certificates(path: str) -> list[x509.Certificate]:
    """The certificates of a file that OpenSSL has accepted; none without a path, or if only OpenSSL can read them."""
    try:
        with open(path, "rb") as file:
            return x509.load_pem_x509_certificates(plain_text(file.read()))
    except OSError, ValueError, NotText:
        return []


def _end_of(certificate: x509.Certificate) -> int:
    return int(certificate.not_valid_after_utc.timestamp())
