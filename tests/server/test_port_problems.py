"""The standing problems of ports and of a server's own certificates."""

import errno
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest
from twisted.internet.error import CannotListenError

from miniredis.app.checklist import Checklist
from miniredis.app.programs.gencert import (
    CLIENT,
    SERVER,
    CertificateOptions,
    load_authority,
    make_certificate,
    write_pair,
)
from miniredis.dispatch.acl.protected_mode import PROTECTED, refusal
from miniredis.resp.encoder import encode_error
from miniredis.server import listener
from miniredis.server.tls_facts import read_certificates
from miniredis.testing.memory import MemoryServer
from server.tls_edge import Edge, make_files


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Callable[..., Edge]]:
    """`start(hosts, directive=value)`: a server whose certificate has these alternative names."""
    edges = []

    def start_one(hosts: list[str], **words: str) -> Edge:
        authority = load_authority(make_files(tmp_path))
        options = CertificateOptions(tmp_path, hosts, "", 2)
        key, certificate = make_certificate(authority, options, "Generic-cert", hosts, [SERVER, CLIENT])
        write_pair(tmp_path, "redis", key, [certificate], b"")
        edges.append(Edge(tmp_path, {name.replace("_", "-"): value for name, value in words.items()}))
        return edges[-1]

    yield start_one
    for edge in edges:
        edge.close()


def listed(edge: Edge) -> dict[str, str]:
    edge.memory.advance(1)
    edge.tls.tick()
    return {each.kind.name: f"{each.cause} {each.remedy}" for each in edge.engine.problems.listed()}


@pytest.mark.parametrize(
    ("hosts", "role", "words", "missing"),
    [
        ([], "primary", {"tls_replication": "no"}, ""),
        ([], "primary", {}, "any host"),
        ([], "primary", {"tls_check_hostname": "no"}, ""),
        ([], "replica", {"tls_expected_peer_name": "Generic-cert"}, ""),
        (["db.example"], "primary", {}, ""),
        (["db.example"], "replica", {}, "any IP address"),
        (["db.example"], "replica", {"replica_announce_ip": "db.example"}, ""),
        (["db.example"], "replica", {"replica_announce_ip": "other.example"}, "other.example"),
        (["10.0.0.1"], "replica", {}, ""),
        (["10.0.0.1"], "replica", {"bind": "10.0.0.2"}, "10.0.0.2"),
        (["db.example"], "primary", {"cluster_enabled": "yes", "tls_cluster": "yes"}, "any IP address"),
        (["db.example"], "sentinel", {}, "any IP address"),
        ([], "lone sentinel", {}, ""),
    ],
)
def test_a_certificate_that_other_servers_would_refuse_is_listed(start, hosts, role, words, missing):
    edge = start(hosts, **{"tls_replication": "yes", "bind": "*", **words})
    edge.engine.role.is_replica = role == "replica"
    if "sentinel" in role:
        edge.tls.sentinel_host = lambda: "" if role == "sentinel" else None
    if missing:
        assert f"is not for {missing}," in listed(edge)["certificate_lacks_host"]
        edge.set(("tls-check-hostname", "no"))
    assert listed(edge) == {}


def test_a_certificate_is_listed_in_the_last_tenth_of_its_life(start, tmp_path):
    edge = start(["localhost"])
    end_s = read_certificates(str(tmp_path / "redis.crt"))[0].not_valid_after_utc.timestamp()
    for hours, words in ((-6, ""), (-4, "The certificate expires at"), (1, "The certificate has expired at"), (-6, "")):
        edge.memory.set_wall_ms(int(end_s + hours * 3600) * 1000)
        assert listed(edge).get("certificate_expiring", "").partition(" 2")[0] == words


def test_refused_clients_are_listed_for_a_minute():
    server = MemoryServer()
    server.engine.config.assign("maxclients", b"1")
    server.connect()
    assert refusal(server.engine, "127.0.0.1")
    assert [each.kind.name for each in server.engine.problems.listed()] == ["maxclients_reached"]
    server.advance(61)
    server.engine.problems.tick()
    assert server.engine.problems.listed() == []


def test_the_reasons_that_a_tls_client_cannot_be_told_are_listed(start, monkeypatch):
    edge = start(["localhost"], maxclients="1")
    edge.connect(), edge.connect()
    edge.turn(4)
    edge.refusal = encode_error(PROTECTED)
    edge.connect()
    edge.turn(4)
    monkeypatch.setattr(listener, "accept", Mock(side_effect=OSError(errno.EMFILE, os.strerror(errno.EMFILE))))
    edge.connect()
    edge.turn(4)
    assert set(listed(edge)) == {"maxclients_reached", "tls_clients_refused", "connections_not_accepted"}
    checklist = Checklist(edge.engine.config, edge.engine.problems)
    checklist.review()
    edge.set(("protected-mode", "no"), ("maxclients", "2"))
    checklist.review()
    assert listed(edge) == {}


@pytest.mark.parametrize(("number", "count"), [(errno.EADDRNOTAVAIL, 0), (errno.EADDRINUSE, 1)])
def test_an_optional_address_is_listed_only_if_the_machine_has_it(number, count):
    problems = MemoryServer().engine.problems
    listener.skip_optional(problems, CannotListenError("::1", 6379, OSError(number, os.strerror(number))))
    assert len(problems.listed()) == count
