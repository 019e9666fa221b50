"""The standing problems of this server's own certificates: their expiry, and hosts that they do not name.

Other servers check the host name as their own directives say.  This server takes its directives for theirs, since a
group usually shares them.
"""

from datetime import UTC, datetime
from typing import Final

from cryptography import x509

from miniredis.config.config import Config
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.server.listener import bind_addresses
from miniredis.server.tls_facts import read_certificates
from miniredis.server.tls_identity import describe_certificate, hosts_of, is_address, is_for_host

EXPIRING: Final = ProblemKind(
    "certificate_expiring", "Renew the file; the server reads it again by tls-auto-reload-interval, or at SIGHUP."
)
LACKS_HOST: Final = ProblemKind(
    "certificate_lacks_host",
    "Use a certificate that names this server.  Or, on all servers and sentinels, set tls-expected-peer-name to the "
    "names in their certificates, or tls-check-hostname no.",
)
#: An expiry is near in the last 14 days.  Short-lived certificates are renewed later, so there in the last tenth.
NEAR_S: Final = 14 * 86_400
NEAR_SHARE: Final = 10


class OwnCertificates:
    """The certificates that were loaded last."""

    def __init__(self, config: Config, problems: Problems, time: TimeSource) -> None:
        self._config = config
        self._problems = problems
        self._time = time
        self._path = config.string("tls-cert-file")
        authorities = read_certificates(config.string("tls-ca-cert-file"))
        #: The certificates in use and their issuers, by their description.  A bundle may have other, expired ones.
        self._in_use: dict[str, x509.Certificate] = {}
        for path in filter(None, [self._path, config.string("tls-client-cert-file")]):
            if chain := read_certificates(path):
                own = self._in_use[path] = chain[0]
                issuers = [each for each in [*chain[1:], *authorities] if each.subject == own.issuer and each != own]
                if issuers:
                    self._in_use[f"authority of {path}"] = max(issuers, key=lambda each: each.not_valid_after_utc)

    def check_expiry(self) -> None:
        problems, now = self._problems, datetime.fromtimestamp(self._time.wall_ms() / 1000, UTC)
        expiring = []
        for subject, certificate in self._in_use.items():
            end = certificate.not_valid_after_utc
            lifetime_s = (end - certificate.not_valid_before_utc).total_seconds()
            if (end - now).total_seconds() < min(NEAR_S, lifetime_s / NEAR_SHARE):
                expiring.append(subject)
                verb = "has expired" if end <= now else "expires"
                problems.enter(EXPIRING, subject, f"The certificate {verb} at {end:%Y-%m-%d %H:%M} UTC")
        problems.retain(EXPIRING, expiring)

    def check_host(self, announced: str | None) -> None:
        """`announced`: the host at which others connect; empty for its address, None if the others choose the host."""
        config, certificate = self._config, self._in_use.get(self._path)
        is_checked = config.flag("tls-check-hostname") and not config.text("tls-expected-peer-name").strip()
        if certificate is None or not is_checked or not (missing := self._missing(certificate, announced)):
            self._problems.retain(LACKS_HOST)
            return
        cause = (
            f"The certificate ({describe_certificate(certificate)}) is not for {missing}, so other servers and "
            "sentinels refuse it, and a failover fails"
        )
        self._problems.enter(LACKS_HOST, self._path, cause)
        self._problems.retain(LACKS_HOST, [self._path])

    def _missing(self, certificate: x509.Certificate, announced: str | None) -> str:
        """The host that the certificate certainly lacks; empty if it may do."""
        if announced:
            return "" if is_for_host(certificate, announced) else announced
        if announced is None:
            return "" if hosts_of(certificate) else "any host"
        bound = [host for host, _ in bind_addresses(self._config.words("bind"))]
        if bound and all(is_address(host) and host not in ("0.0.0.0", "::") for host in bound):
            return "" if any(is_for_host(certificate, host) for host in bound) else " or ".join(bound)
        return "" if any(map(is_address, hosts_of(certificate))) else "any IP address"
