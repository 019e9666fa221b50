"""TLS links between servers: both sides need certificates, and the host name must match."""

import hashlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from twisted.internet.protocol import ClientFactory, Factory, Protocol
from twisted.python.failure import Failure

from miniredis.app.programs.gencert import (
    SERVER,
    CertificateOptions,
    main,
    make_all,
    make_authority,
    make_certificate,
    make_dh_parameters,
)
from miniredis.server.outgoing import remedy_for
from miniredis.server.tls_identity import has_name
from server.tls_edge import Edge, make_files


class Saying(Protocol):
    """A protocol that sends a message at once and records what it receives."""

    def __init__(self, words: bytes) -> None:
        self.words = words
        self.heard = b""
        self.reason = ""

    def connectionMade(self) -> None:
        transport: Any = self.transport
        transport.setTcpNoDelay(True)
        transport.write(self.words)

    def dataReceived(self, data: bytes) -> None:
        self.heard += data

    def connectionLost(self, reason: Failure | None = None) -> None:
        assert reason is not None
        self.reason = reason.getErrorMessage() or "closed"


class One(ClientFactory):
    noisy = False

    def __init__(self, words: bytes) -> None:
        self.made = Saying(words)

    def buildProtocol(self, addr: object) -> Any:
        return self.made


class Links:
    """Two ends of a link: `answering` listens as the cluster bus does, `dialing` connects."""

    def __init__(self, answering: Edge, dialing: Edge) -> None:
        self.answering, self.dialing = answering, dialing
        self.server, self.client = One(b"hello of the server"), One(b"hello of the client")
        server: Any = self.server
        assert isinstance(server, Factory)
        self.port = answering.reactor.listenTCP(0, answering.tls.wrap_bus(server), interface="127.0.0.1")

    def connect(self, host: str, wrap: Callable[[Any, str], Any] | None = None) -> None:
        factory = (wrap or self.dialing.tls.wrap_bus_link)(self.client, host)
        self.dialing.reactor.connectTCP("127.0.0.1", self.port.getHost().port, factory)
        for _ in range(60):
            self.answering.turn()
            self.dialing.turn()


@pytest.fixture
def edges() -> Iterator[Callable[..., Edge]]:
    made: list[Edge] = []

    def make(files: Path, **words: str) -> Edge:
        given = {"tls-cluster": "yes", "tls-replication": "yes"}
        given.update({name.replace("_", "-"): value for name, value in words.items()})
        made.append(Edge(files, given))
        return made[-1]

    yield make
    for edge in made:
        edge.reactor.disconnectAll()
        edge.turn(4)
        edge.close()


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_files(tmp_path_factory.mktemp("tls"))


@pytest.fixture(scope="module")
def elsewhere(files: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Certificates of the same authority for another host."""
    folder = tmp_path_factory.mktemp("elsewhere")
    for name in ("ca.crt", "ca.key"):
        os.link(files / name, folder / name)
    make_all(CertificateOptions(folder, ["elsewhere.example"], "client", 2))
    return folder


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_bus_links_carry_data_in_both_directions(edges: Callable[..., Edge], files: Path, host: str) -> None:
    links = Links(edges(files), edges(files))
    links.connect(host)
    assert links.client.made.heard == b"hello of the server"
    assert links.server.made.heard == b"hello of the client"


def test_replication_links_use_tls(edges: Callable[..., Edge], files: Path) -> None:
    links = Links(edges(files), edges(files))
    links.connect("localhost", links.dialing.tls.wrap_link)
    assert links.client.made.heard == b"hello of the server"


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_certificate_for_another_host_is_refused(
    edges: Callable[..., Edge], files: Path, elsewhere: Path, host: str
) -> None:
    links = Links(edges(elsewhere), edges(files))
    links.connect(host)
    reason = links.client.made.reason
    assert f"(common name 'elsewhere.example'; for 'elsewhere.example') is not for {host}" in reason
    assert "tls-check-hostname no" in remedy_for(reason)
    assert links.client.made.heard == b""


def test_both_sides_of_a_link_tell_whose_certificate_was_refused(
    edges: Callable[..., Edge], files: Path, tmp_path: Path
) -> None:
    foreign = make_files(tmp_path)
    distrusting = Links(edges(foreign), edges(files))
    distrusted = Links(edges(files), edges(foreign, tls_ca_cert_file=str(files / "ca.crt")))
    for links, refusing, refused in ((distrusting, "client", "server"), (distrusted, "server", "client")):
        links.connect("localhost")
        assert "is not trusted" in getattr(links, refusing).made.reason
        assert "has refused our certificate" in getattr(links, refused).made.reason
        assert "tls-ca-cert-file" in remedy_for(links.client.made.reason)


def test_tls_check_hostname_no_accepts_a_certificate_for_another_host(
    edges: Callable[..., Edge], files: Path, elsewhere: Path
) -> None:
    links = Links(edges(elsewhere), edges(files, tls_check_hostname="no"))
    links.connect("localhost")
    assert links.client.made.heard == b"hello of the server"


@pytest.mark.parametrize(
    ("names", "is_accepted"),
    [
        ("elsewhere.example", True),
        ("other.example ELSEWHERE.example", True),
        (".example", True),
        ("other.example", False),
        (".elsewhere.example", False),
        ("localhost", False),
    ],
)
def test_the_certificate_of_another_server_needs_one_of_the_expected_names(
    edges: Callable[..., Edge], files: Path, elsewhere: Path, names: str, is_accepted: bool
) -> None:
    outgoing = Links(edges(elsewhere), edges(files, tls_expected_peer_name=names))
    outgoing.connect("localhost")
    assert outgoing.client.made.heard == (b"hello of the server" if is_accepted else b"")
    accepted = Links(edges(files, tls_expected_peer_name=names), edges(elsewhere, tls_check_hostname="no"))
    accepted.connect("localhost")
    assert accepted.server.made.heard == (b"hello of the client" if is_accepted else b"")
    refused = outgoing.client.made.reason + accepted.server.made.reason
    assert refused.count("none of the names of tls-expected-peer-name") == (0 if is_accepted else 2)


@pytest.mark.parametrize(
    ("hosts", "name", "is_accepted"),
    [
        (["*.nodes.example"], "one.nodes.example", True),
        (["*.nodes.example"], "a.one.nodes.example", False),
        (["127.0.0.1"], "redis", True),  # without host names, the common name counts
        ([], "redis", True),
        (["nodes.example"], "redis", False),
    ],
)
def test_expected_names_fit_wildcards_and_common_names(hosts: list[str], name: str, is_accepted: bool) -> None:
    options = CertificateOptions(Path(), hosts, "client", 2)
    _, certificate = make_certificate(make_authority(options), options, "redis", hosts, [SERVER])
    assert has_name(certificate, [name]) is is_accepted


def test_outgoing_links_use_the_client_certificate(edges: Callable[..., Edge], files: Path) -> None:
    dialing = edges(files, tls_client_cert_file=f"{files}/client.crt", tls_client_key_file=f"{files}/client.key")
    links = Links(edges(files), dialing)
    links.connect("localhost")
    assert links.server.made.heard == b"hello of the client"


def test_the_bus_requires_a_certificate_even_if_clients_need_none(edges: Callable[..., Edge], files: Path) -> None:
    answering = edges(files, tls_auth_clients="no")
    dialing = edges(
        files, tls_client_cert_file=f"{files}/server.crt", tls_client_key_file=f"{files}/server.key"
    )  # which is valid for servers only
    links = Links(answering, dialing)
    links.connect("localhost")
    assert links.server.made.heard == b""
    assert links.server.made.reason and links.client.made.reason


def test_without_tls_directives_links_are_not_encrypted(edges: Callable[..., Edge], files: Path) -> None:
    edge = edges(files, tls_cluster="no", tls_replication="no")
    factory: Any = object()
    assert edge.tls.wrap_bus(factory) is factory
    assert edge.tls.wrap_link(factory, "localhost") is factory
    assert edge.tls.wrap_bus_link(factory, "localhost") is factory


# -- miniredis-gencert


def test_gencert_keeps_existing_files(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    folder = tmp_path / "new"
    assert main([str(folder), "--rsa", "--dh-bits", "512"]) == 0
    written = capsys.readouterr().out.split()
    assert {Path(path).name for path in written} == {
        "ca.crt", "ca.key", "server.crt", "server.key", "client.crt", "client.key", "redis.crt", "redis.key",
        "redis.dh",
    }  # fmt: skip
    assert {path.stat().st_mode & 0o777 for path in folder.glob("*.key")} == {0o600}
    before = (folder / "ca.crt").read_bytes()
    (folder / "client.crt").unlink()
    assert main([str(folder)]) == 0
    assert (folder / "ca.crt").read_bytes() == before
    assert capsys.readouterr().out.split() == [str(folder / "client.crt"), str(folder / "client.key")]


@pytest.mark.parametrize(
    ("size", "digest"),
    [
        (2048, "9ba6429597aeed2d"),
        (3072, "c410cc9c4fd85d2c"),
        (4096, "64852d6890ff9e62"),
        (6144, "20247a866c38b354"),
        (8192, "987368fcc3217ded"),
    ],
)
def test_gencert_writes_the_standard_diffie_hellman_groups(
    size: int, digest: str, files: Path, edges: Callable[..., Edge]
) -> None:
    path = make_dh_parameters(files, size - 1)
    # The hash of the file that `openssl dhparam` writes for its group ffdheSIZE.
    assert hashlib.sha256(path.read_bytes()).hexdigest().startswith(digest)
    edges(files, tls_dh_params_file=str(path))  # OpenSSL accepts it


def test_gencert_refuses_diffie_hellman_groups_over_8192_bits(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main([str(tmp_path), "--dh-bits", "8193"]) == 1
    assert "at most 8192 bits" in capsys.readouterr().err


def test_gencert_reports_a_folder_that_cannot_be_created(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "file").write_text("")
    assert main([str(tmp_path / "new"), "--days", "99999999"]) == 1
    assert main([str(tmp_path / "file")]) == 1
    assert "miniredis-gencert: " in capsys.readouterr().err
