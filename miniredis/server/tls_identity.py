"""Checks the names in the certificates of other servers, and reads user names from a client's certificate."""

import os
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Any, Final

from cryptography import x509
from cryptography.x509.oid import NameOID
from OpenSSL import SSL
from service_identity import CertificateError, VerificationError
from service_identity.cryptography import verify_certificate_hostname, verify_certificate_ip_address
from twisted.python.failure import Failure

HOSTS_SHOWN: Final = 5


@dataclass(frozen=True)
class Identity:
    """Whose certificates are accepted on links between servers.

    `names` (tls-expected-peer-name, in lower case) replaces the check of the host name.
    """

    checks_host: bool
    names: list[str]


class WrongHost(SSL.Error):  # type: ignore[misc, unused-ignore]
    """The certificate is valid, but not for the host that we connected to."""

    def __init__(self, certificate: x509.Certificate, host: str) -> None:
        super().__init__(f"The certificate that was shown ({describe_certificate(certificate)}) is not for {host}")


class WrongName(SSL.Error):  # type: ignore[misc, unused-ignore]
    """The certificate has none of the names of tls-expected-peer-name."""

    def __init__(self, certificate: x509.Certificate) -> None:
        shown = describe_certificate(certificate)
        super().__init__(f"The certificate that was shown ({shown}) has none of the names of tls-expected-peer-name")


class FailedTls(SSL.Error):  # type: ignore[misc, unused-ignore]
    """An error of OpenSSL with a readable text.  It keeps the queue of errors as its argument, which Twisted reads."""

    def __str__(self) -> str:
        reason = str(self.args[0][-1][2])
        if reason == "certificate verify failed":
            return (
                "The certificate that was shown is not trusted: it has expired, is of another authority, or is not "
                "valid for this use"
            )
        if "alert" in reason and ("certificate" in reason or "unknown ca" in reason or "decrypt error" in reason):
            return f"The other side has refused our certificate ({reason})"
        return f"TLS has failed (OpenSSL: {reason})"


def is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True


class CheckedConnection(SSL.Connection):  # type: ignore[misc, unused-ignore]
    """A connection between servers, which is closed after the handshake if the other server's certificate is refused.

    The context's data is an `Identity`, or None to accept all certificates of the configured authorities.  `host` is
    the server that we connected to, empty for an accepted connection.  `protocol` is Twisted's TLS protocol that runs
    the connection.
    """

    def __init__(self, context: Any, host: str, protocol: Any) -> None:
        super().__init__(context, None)
        self.host = host
        self.protocol = protocol

    def do_handshake(self) -> None:
        try:
            super().do_handshake()
        except SSL.Error as problem:
            _raise_readable(problem)
            raise
        try:
            refusal = self.refusal_as(self.host)
        except Exception as problem:
            # After any other error in the certificate the connection cannot be trusted, either.
            refusal = problem
        if refusal is not None:
            self.protocol.failVerification(Failure(refusal))

    def recv(self, bufsiz: int, flags: int | None = None) -> bytes:
        """With TLS 1.3 the refusal of our certificate arrives after the handshake."""
        try:
            return super().recv(bufsiz, flags)
        except SSL.Error as problem:
            _raise_readable(problem)
            raise

    def refusal_as(self, host: str) -> Exception | None:
        """Why the peer's certificate is refused on a connection to `host`, which is empty for an accepted one."""
        identity = self.get_context().get_app_data()
        if identity is None or not (identity.names or (identity.checks_host and host)):
            return None
        certificate = self.get_peer_certificate(as_cryptography=True)
        if certificate is None:
            return SSL.Error("No certificate was shown")
        if identity.names:
            return None if has_name(certificate, identity.names) else WrongName(certificate)
        return None if is_for_host(certificate, host) else WrongHost(certificate, host)


def _raise_readable(problem: Exception) -> None:
    """Subclasses of the error are no failures of TLS: they ask for more data, or report the end."""
    if type(problem) is SSL.Error and problem.args and problem.args[0]:
        raise FailedTls(*problem.args) from problem


def is_for_host(certificate: x509.Certificate, host: str) -> bool:
    """The check of tls-check-hostname.  Only alternative names count."""
    verify = verify_certificate_ip_address if is_address(host) else verify_certificate_hostname
    try:
        verify(certificate, host)
    except VerificationError, CertificateError, ValueError:
        return False
    return True


def hosts_of(certificate: x509.Certificate) -> list[str]:
    """The host names and IP addresses among the alternative names."""
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound, ValueError:
        return []
    return [*names.get_values_for_type(x509.DNSName), *map(str, names.get_values_for_type(x509.IPAddress))]


def describe_certificate(certificate: x509.Certificate) -> str:
    """The common name and the first hosts, quoted because they are another's text."""
    hosts = hosts_of(certificate)
    shown = " ".join(map(repr, hosts[:HOSTS_SHOWN])) + (" ..." if len(hosts) > HOSTS_SHOWN else "")
    parts = [f"common name {os.fsdecode(name)!r}" for name in _common_names(certificate)]
    return "; ".join([*parts, f"for {shown}" if hosts else "no subjectAltName"])


def has_name(certificate: x509.Certificate, wanted: list[str]) -> bool:
    """Whether the certificate has one of the names, which are in lower case."""
    return any(_fits(own, name) for own in _host_names(certificate) for name in wanted)


def _host_names(certificate: x509.Certificate) -> list[str]:
    """The host names among the alternative names; if there are none, the common name."""
    try:
        alternatives = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
        names = alternatives.value.get_values_for_type(x509.DNSName)
    except x509.ExtensionNotFound, ValueError:
        names = []
    return [name.lower() for name in names or [os.fsdecode(name) for name in _common_names(certificate)]]


def _fits(own: str, wanted: str) -> bool:
    if wanted.startswith("."):
        return own.endswith(wanted) and own != wanted
    return own == wanted or (own.startswith("*.") and own[1:] == wanted[wanted.find(".") :])


def users_named(connection: Any, field: bytes) -> list[bytes]:
    """The names in a client's certificate: its common name, or (`URI`) the URIs among its alternative names."""
    certificate = connection.get_peer_certificate(as_cryptography=True)
    if certificate is None:
        return []
    if field == b"CN":
        return _common_names(certificate)
    try:
        alternatives = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except x509.ExtensionNotFound, ValueError:
        return []
    return [uri.encode() for uri in alternatives.value.get_values_for_type(x509.UniformResourceIdentifier)]


def _common_names(certificate: x509.Certificate) -> list[bytes]:
    """The first common name, in a list."""
    return [_as_bytes(name.value) for name in certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)[:1]]


def _as_bytes(value: str | bytes) -> bytes:
    return value.encode() if isinstance(value, str) else value
