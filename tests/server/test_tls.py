"""TLS on the hub over real sockets: records, closing, unfinished handshakes, changed certificates."""

import select
import shutil
import socket
import ssl
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from OpenSSL import SSL

from miniredis.config.config import SetFailed
from miniredis.server.handshake_loop import HANDSHAKE_SECONDS
from server.tls_edge import MAX_TURNS, Client, Edge, make_files, trusting

PING, PONG = b"PING\r\n", b"+PONG\r\n"

type Start = Callable[..., Edge]


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_files(tmp_path_factory.mktemp("tls"), "alice")


@pytest.fixture(scope="module")
def others(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Certificates of another authority."""
    return make_files(tmp_path_factory.mktemp("others"))


@pytest.fixture
def start(files: Path) -> Iterator[Start]:
    """`start(tls_auth_clients="no")` starts a server."""
    edges: list[Edge] = []

    def start_one(folder: Path = files, with_hub: bool = True, **words: str) -> Edge:
        edges.append(Edge(folder, {name.replace("_", "-"): value for name, value in words.items()}, with_hub))
        return edges[-1]

    yield start_one
    for edge in edges:
        edge.close()


@pytest.fixture(params=["hub", "reactor"])
def edge(request: pytest.FixtureRequest, start: Start) -> Edge:
    """A server with each of the two TLS implementations."""
    return start(with_hub=request.param == "hub")


def hello(edge: Edge, files: Path, name: str = "client") -> Client:
    return Client(edge, trusting(files, name)).shake_hands()


@pytest.fixture
def hub(start):
    """A server with the TLS of the hub."""
    return start()


# -- requests and replies


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_each_tls_version_is_served(edge: Edge, files: Path, version: ssl.TLSVersion) -> None:
    context = trusting(files)
    context.minimum_version = context.maximum_version = version
    client = Client(edge, context).shake_hands()
    assert client.ask(PING) == PONG
    assert [session.connection.is_tls for session in edge.engine.clients.sessions.values()] == [True]


def test_records_that_arrive_together_are_all_answered(edge: Edge, files: Path) -> None:
    client = hello(edge, files)
    for number in range(20):
        client.tls.write(b"ECHO %03d\r\n" % number)
    assert client.await_bytes(20 * 9) == b"".join(b"$3\r\n%03d\r\n" % number for number in range(20))


def test_a_request_sent_with_the_end_of_the_handshake_is_answered(edge: Edge, files: Path) -> None:
    client = Client(edge, trusting(files))
    while True:
        try:
            client.tls.do_handshake()
            break
        except ssl.SSLWantReadError:
            client.move()
    assert client.ask(PING) == PONG  # both are sent together


@pytest.mark.medium_after_first
@pytest.mark.parametrize("size", [16383, 16384, 16385, 32768, 3_000_000])
def test_values_of_many_records_are_transferred_complete(edge: Edge, files: Path, size: int) -> None:
    client = hello(edge, files)
    value = bytes(range(251)) * (size // 251 + 1)
    value = value[:size]
    assert client.ask(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n" % (size, value)) == b"+OK\r\n"
    expected = b"$%d\r\n%s\r\n" % (size, value)
    assert client.ask(b"GET k\r\n", len(expected)) == expected


def test_a_client_that_reads_late_gets_all_replies_in_order(hub, files):
    client = hello(hub, files)
    for number in range(8):
        hub.engine.keyspace.databases[0].put(b"k%d" % number, b"%d" % number * 1_000_003)
    client.tls.write(b"".join(b"GET k%d\r\n" % number for number in range(8)))
    while client.outgoing.pending:
        client.sock.send(client.outgoing.read())
    hub.turn(10)
    session = next(iter(hub.engine.clients.sessions.values()))
    assert session.connection.unsent_bytes() > 0
    expected = b"".join(b"$1000003\r\n%s\r\n" % (b"%d" % number * 1_000_003) for number in range(8))
    assert client.await_bytes(len(expected)) == expected


# -- closing connections


def test_close_notify_closes_the_connection_after_pending_replies(edge: Edge, files: Path) -> None:
    client = hello(edge, files)
    client.tls.write(PING)
    with pytest.raises(ssl.SSLWantReadError):
        client.tls.unwrap()
    assert client.await_bytes(7) == PONG
    client.move()
    assert not edge.engine.clients.sessions


def test_a_half_closed_tls_connection_is_closed(edge: Edge, files: Path) -> None:
    client = hello(edge, files)
    client.sock.shutdown(socket.SHUT_WR)
    edge.turn(4)
    assert not edge.engine.clients.sessions


def test_a_request_in_a_full_record_before_close_notify_is_run(hub, files):
    client = hello(hub, files)
    value = b"v" * 16354  # with the rest of the request, this fills a record exactly
    request = b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$16354\r\n%s\r\n" % value
    assert len(request) == 16384
    client.tls.write(request)
    with pytest.raises(ssl.SSLWantReadError):
        client.tls.unwrap()
    client.await_bytes(5)
    hub.turn(4)
    assert hub.engine.keyspace.databases[0].lookup(b"k") == value
    assert not hub.engine.clients.sessions


def test_quit_sends_close_notify(edge: Edge, files: Path) -> None:
    client = hello(edge, files)
    assert client.ask(b"QUIT\r\n", 100) == b"+OK\r\n"
    assert client.is_ended
    assert client.readable() == b""


def test_a_broken_record_closes_only_its_connection(hub, files):
    client, other = hello(hub, files), hello(hub, files)
    client.sock.send(b"\x17\x03\x03\x00\x20" + bytes(32))
    hub.turn(4)
    assert len(hub.engine.clients.sessions) == 1
    assert other.ask(PING) == PONG
    assert hub.engine.stats.counters.unexpected_errors == 0


def test_renegotiation_is_refused(hub, files):
    context: Any = SSL.Context(SSL.TLSv1_2_METHOD)
    context.load_verify_locations(str(files / "ca.crt"))
    context.use_certificate_file(str(files / "client.crt"))
    context.use_privatekey_file(str(files / "client.key"))
    client: Any = SSL.Connection(context, hub.connect())
    client.set_connect_state()

    def until(call: Callable[[], object]) -> object:
        for _ in range(100):
            try:
                return call()
            except SSL.WantReadError:
                hub.turn()
        raise AssertionError("nothing came")

    until(client.do_handshake)
    assert client.renegotiate()
    with pytest.raises(SSL.Error, match="no renegotiation"):
        until(client.do_handshake)
    assert hello(hub, files).ask(PING) == PONG


def test_new_connections_have_the_present_keepalive_time(start: Start, files: Path) -> None:
    edge = start(**{"tcp-keepalive": "60"})
    for seconds in (60, 0, 7, 60):
        edge.set(("tcp-keepalive", str(seconds)))
        assert hello(edge, files).ask(PING) == PONG
        transport = list(edge.sessions.protocols)[-1].transport
        assert transport.getTcpNoDelay()
        assert transport.getHost().port == edge.port
        idle_s = transport.getHandle().getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE)
        assert (idle_s if transport.getTcpKeepAlive() else 0) == seconds


# -- handshakes


def test_a_request_in_the_last_packet_of_the_handshake_runs_as_the_certificates_user(start: Start, files: Path) -> None:
    edge = start(**{"tls-auth-clients-user": "CN"})
    assert edge.memory.connect().call(b"ACL", b"SETUSER", b"alice", b"on", b"+@all") == b"+OK\r\n"
    client = Client(edge, trusting(files))
    for _ in range(MAX_TURNS):
        with suppress(ssl.SSLWantReadError):
            client.tls.do_handshake()
            break
        client.move()
    assert client.outgoing.pending
    assert client.ask(b"ACL WHOAMI\r\n") == b"$5\r\nalice\r\n"


def test_a_client_without_tls_is_disconnected(edge: Edge) -> None:
    plain = edge.connect()
    plain.send(PING)
    edge.turn(6)
    with suppress(ConnectionResetError):  # the server closed with unread data
        assert plain.recv(100)[:1] in (b"", b"\x15")  # an alert
    assert not edge.engine.clients.sessions


def test_an_unfinished_handshake_times_out(hub, files):
    silent, slow = hub.connect(), Client(hub, trusting(files))
    with pytest.raises(ssl.SSLWantReadError):
        slow.tls.do_handshake()
    slow.sock.send(slow.outgoing.read()[:20])
    hub.turn(4)
    hub.memory.advance(HANDSHAKE_SECONDS - 1)
    hub.tls.tick()
    assert len(hub.tls.handshakes) == 2
    hub.memory.advance(2)
    hub.tls.tick()
    assert len(hub.tls.handshakes) == 0
    assert silent.recv(1) == b"" and slow.sock.recv(1) == b""
    assert ("verbose", "the handshake timed out") in [
        (level, text.partition("connection: ")[2].partition(" (")[0]) for level, text in hub.memory.logged
    ]


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
@pytest.mark.parametrize("is_queued", [False, True])
def test_delays_of_the_server_do_not_end_a_handshake(start: Start, files: Path, version, is_queued: bool) -> None:
    edge, context = start(), trusting(files)
    context.maximum_version = version
    client = Client(edge, context)
    edge.turn(4)

    def serve_late() -> None:
        for handshake in edge.tls.handshakes._deadlines:
            assert select.select([handshake.sock], [], [], 30)[0]
            if is_queued:
                edge.tls.handshakes.put_off(handshake)
        for _ in range(2):
            edge.memory.advance(HANDSHAKE_SECONDS + 1)
            edge.tls.tick()
        edge.turn(4)
        if len(edge.tls.handshakes):
            assert select.select([client.sock], [], [], 30)[0]

    client.serve = serve_late
    assert client.shake_hands().ask(PING) == PONG


def test_single_bytes_do_not_prolong_a_handshake(hub, files):
    slow = Client(hub, trusting(files))
    hub.turn(4)
    with pytest.raises(ssl.SSLWantReadError):
        slow.tls.do_handshake()
    for _ in range(HANDSHAKE_SECONDS):
        assert len(hub.tls.handshakes) == 1
        slow.sock.send(slow.outgoing.read(1))
        hub.memory.advance(1.01)
        hub.tls.tick()
        hub.turn(4)
    assert len(hub.tls.handshakes) == 0


def test_a_thousand_idle_handshakes_use_little_memory_and_delay_no_client(hub, files):
    client = hello(hub, files)
    idle = []
    for _ in range(10):
        idle += [hub.connect() for _ in range(100)]
        hub.turn(2)
    assert len(hub.tls.handshakes) == 1000
    assert all(handshake.connection is None for handshake in hub.tls.handshakes._deadlines)
    assert client.ask(PING) == PONG
    assert hello(hub, files).ask(PING) == PONG
    assert len(hub.engine.clients.sessions) == 2
    hub.memory.advance(HANDSHAKE_SECONDS + 1)
    hub.tls.tick()
    assert len(hub.tls.handshakes) == 0


def test_handshakes_count_towards_maxclients(start: Start, files: Path) -> None:
    edge = start(maxclients="3")
    waiting = [edge.connect() for _ in range(3)]
    edge.turn(2)
    late = edge.connect()
    edge.turn(2)
    assert late.recv(1) == b""
    assert edge.engine.stats.counters.rejected_connections == 1
    waiting[0].close()
    edge.turn(2)
    assert hello(edge, files).ask(PING) == PONG


def test_a_refused_tls_client_receives_no_plain_text(hub):
    hub.refusal = b"-ERR no\r\n"
    client = hub.connect()
    hub.turn(2)
    assert client.recv(100) == b""


def test_stopping_the_server_closes_handshakes(hub):
    client = hub.connect()
    hub.turn(2)
    hub.tls.stop()
    assert client.recv(1) == b""


def test_an_exception_in_a_handshake_closes_the_connection(hub, files):
    hub.tls.handshakes.context = None
    client = Client(hub, trusting(files))
    with pytest.raises(AssertionError, match="refused"):
        client.shake_hands()
    assert hub.engine.stats.counters.unexpected_errors == 1


def test_tls_clients_connect_and_are_answered_while_a_script_runs(hub, files):
    there = hello(hub, files)
    late = Client(hub, trusting(files))
    seen: list[bytes] = []

    def script(ctx: object, argv: list[bytes]) -> object:
        there.serve = late.serve = hub.busy.run
        seen.append(there.ask(PING))
        seen.append(late.shake_hands().ask(PING))
        there.serve = late.serve = hub.turn
        return b"done"

    hub.engine.commands.by_name[b"TIME"].run = script
    with pytest.raises(ssl.SSLWantReadError):
        late.tls.do_handshake()
    late.move()  # the handshake can be delayed now
    assert hello(hub, files).ask(b"TIME\r\n") == b"$4\r\ndone\r\n"
    assert seen == [PONG, PONG]


# -- client certificates


@pytest.mark.parametrize(("asked", "is_let_in"), [("yes", False), ("optional", True), ("no", True)])
def test_tls_auth_clients_decides_on_clients_without_a_certificate(
    start: Start, files: Path, asked: str, is_let_in: bool
) -> None:
    edge = start(tls_auth_clients=asked)
    context = trusting(files, "")
    context.maximum_version = ssl.TLSVersion.TLSv1_2  # here the client receives the error during the handshake
    client = Client(edge, context)
    if is_let_in:
        assert client.shake_hands().ask(PING) == PONG
    else:
        with pytest.raises((ssl.SSLError, AssertionError)):
            client.shake_hands()
        assert not edge.engine.clients.sessions


@pytest.mark.parametrize("asked", ["yes", "optional"])
def test_a_client_certificate_of_another_authority_is_refused(
    start: Start, files: Path, others: Path, asked: str
) -> None:
    edge = start(tls_auth_clients=asked)
    context = trusting(files, "")
    context.load_cert_chain(others / "client.crt", others / "client.key")
    client = Client(edge, context)
    with suppress(ssl.SSLError, AssertionError):
        client.shake_hands()
    assert client.is_ended or client.await_bytes(100) == b""
    assert not edge.engine.clients.sessions


def test_a_server_certificate_is_refused_from_a_client(hub, files):
    client = Client(hub, trusting(files, "server"))
    with suppress(ssl.SSLError, AssertionError):
        client.shake_hands()
    assert client.is_ended or client.await_bytes(100) == b""


@pytest.mark.parametrize(
    ("rules", "answer"),
    [([b"on", b"+@all"], b"alice"), ([b"off", b"+@all"], b"default"), (None, b"default")],
)
def test_a_client_certificate_selects_the_acl_user(
    edge: Edge, files: Path, rules: list[bytes] | None, answer: bytes
) -> None:
    edge.set(("tls-auth-clients-user", "CN"))
    if rules is not None:
        edge.engine.acl.set_user(b"alice", rules)
    assert hello(edge, files).ask(b"ACL WHOAMI\r\n").split(b"\r\n")[1] == answer


def test_a_certificate_without_uris_selects_the_default_user(start: Start, files: Path) -> None:
    edge = start(tls_auth_clients_user="URI")
    assert hello(edge, files).ask(b"ACL WHOAMI\r\n") == b"$7\r\ndefault\r\n"


def test_a_client_without_a_certificate_is_the_default_user(start: Start, files: Path) -> None:
    edge = start(tls_auth_clients_user="CN", tls_auth_clients="optional")
    assert hello(edge, files, "").ask(b"ACL WHOAMI\r\n") == b"$7\r\ndefault\r\n"


# -- resumed sessions


def resumed(edge: Edge, files: Path) -> bool:
    context = trusting(files)
    first = Client(edge, context).shake_hands()
    first.ask(PING)
    second = Client(edge, context, first.tls.session).shake_hands()
    assert second.ask(PING) == PONG
    return second.tls.session_reused is True


@pytest.mark.parametrize("with_hub", [True, False])
@pytest.mark.parametrize("caching", ["yes", "no"])
def test_tls_sessions_are_resumed_only_with_session_caching(
    start: Start, files: Path, caching: str, with_hub: bool
) -> None:
    assert resumed(start(with_hub=with_hub, tls_session_caching=caching), files) == (caching == "yes")


# -- changed certificates


def shown(edge: Edge, files: Path) -> int:
    """The serial number of the certificate that a new client receives."""
    context = ssl.create_default_context(cafile=str(files / "ca.crt"))
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.load_cert_chain(files / "client.crt", files / "client.key")
    client = Client(edge, context)
    der = client.shake_hands().tls.getpeercert(True)
    assert der is not None
    return hash(der)


def test_config_set_changes_certificates_and_keeps_connections(edge: Edge, files: Path, others: Path) -> None:
    client, before = hello(edge, files), shown(edge, files)
    edge.set(
        ("tls-cert-file", f"{others}/redis.crt"), ("tls-key-file", f"{others}/redis.key"), ("tls-auth-clients", "no")
    )
    assert shown(edge, files) != before
    assert client.ask(PING) == PONG


@pytest.mark.parametrize(
    ("name", "value", "reason"),
    [
        ("tls-cert-file", "{others}/redis.crt", "key values mismatch"),
        ("tls-cert-file", "{others}/nothing", "No such file"),
        ("tls-cert-file", "", "No tls-cert-file configured!"),
        ("tls-key-file", "", "No tls-key-file configured!"),
        ("tls-key-file", "{others}/ca.crt", "tls-key-file"),
        ("tls-ca-cert-file", "{others}/redis.key", "tls-ca-cert-file"),
        ("tls-ca-cert-file", "", "Either tls-ca-cert-file or tls-ca-cert-dir"),
        ("tls-ca-cert-dir", "{others}/redis.key", "not a folder"),
        ("tls-protocols", "TLSv1.2 TLSv9", "tls-protocols: unknown version tlsv9"),
        ("tls-ciphers", "nonsense", "tls-ciphers nonsense: no cipher match"),
        ("tls-ciphersuites", "nonsense", "tls-ciphersuites"),
        ("tls-groups", "nonsense", "tls-groups nonsense: OpenSSL does not know one of these groups"),
        ("tls-dh-params-file", "{others}/redis.key", "tls-dh-params-file"),
        ("tls-client-cert-file", "{others}/client.crt", "No tls-client-key-file configured!"),
    ],
)
@pytest.mark.medium
def test_config_set_refuses_unusable_tls_values_and_keeps_the_old(hub, files, others, name, value, reason):
    before, serial = hub.config.render(name), shown(hub, files)
    with pytest.raises(SetFailed, match=reason) as refused:
        hub.set((name, value.format(others=others)))
    assert b"Unable to update TLS configuration" in refused.value.message
    assert hub.config.render(name) == before
    assert shown(hub, files) == serial
    assert hello(hub, files).ask(PING) == PONG


def test_an_encrypted_key_is_read_with_its_password(start: Start, tmp_path: Path) -> None:
    locked = make_files(tmp_path / "locked", password=b"secret")
    edge = start(locked, tls_key_file_pass="secret", tls_auth_clients="no")
    assert hello(edge, locked, "").ask(PING) == PONG
    for wrong in ("wrong", ""):
        with pytest.raises(SetFailed, match="tls-key-file .*the password does not decrypt it"):
            edge.set(("tls-key-file-pass", wrong))
    assert hello(edge, locked, "").ask(PING) == PONG


def test_a_password_for_an_unencrypted_key_is_ignored(start: Start, files: Path) -> None:
    edge = start(tls_key_file_pass="needless")
    assert hello(edge, files).ask(PING) == PONG


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_certificate_files_with_crlf_and_other_encodings_are_read(
    start: Start, files: Path, tmp_path: Path, encoding: str
) -> None:
    saved = tmp_path / "saved"
    shutil.copytree(files, saved)
    for path in saved.iterdir():
        path.write_text(path.read_text(), encoding=encoding, newline="\r\n")
    assert hello(start(saved), files).ask(PING) == PONG


def test_changed_certificate_files_are_reloaded_unless_they_are_invalid(
    start: Start, files: Path, others: Path, tmp_path: Path
) -> None:
    folder = tmp_path / "used"
    shutil.copytree(files, folder)
    edge = start(folder)
    client, before = hello(edge, files), shown(edge, files)

    def later() -> int:
        edge.memory.advance(1.1)
        edge.tls.tick()
        return shown(edge, files)

    assert later() == before
    shutil.copy(others / "redis.crt", folder)
    assert later() == before
    assert "key values mismatch" in [text for level, text in edge.memory.logged if level == "warning"][-1]
    assert [each.kind.name for each in edge.engine.problems.listed()] == ["certificate_not_reloaded"]
    warnings = len(edge.memory.logged)
    assert later() == before
    assert len(edge.memory.logged) == warnings  # the warning is logged once
    shutil.copy(others / "redis.key", folder)
    assert later() != before
    (folder / "redis.crt").unlink()
    assert later() != before
    assert client.ask(PING) == PONG


def test_a_reload_interval_of_zero_disables_automatic_reloading(
    start: Start, files: Path, others: Path, tmp_path: Path
) -> None:
    folder = tmp_path / "used"
    shutil.copytree(files, folder)
    edge = start(folder, tls_auto_reload_interval="0")
    before = shown(edge, files)
    shutil.copy(others / "redis.crt", folder)
    shutil.copy(others / "redis.key", folder)
    edge.memory.advance(100)
    edge.tls.tick()
    assert shown(edge, files) == before
    edge.tls.reload()  # as SIGHUP does
    assert shown(edge, files) != before


def test_protocol_and_cipher_directives_are_applied(start: Start, files: Path, tmp_path: Path) -> None:
    edge = start(
        tls_protocols="TLSv1.2", tls_ciphers="ECDHE-ECDSA-AES128-GCM-SHA256", tls_prefer_server_ciphers="yes",
        tls_ca_cert_dir=str(tmp_path), tls_ciphersuites="TLS_AES_128_GCM_SHA256",
    )  # fmt: skip
    client = hello(edge, files)
    assert client.tls.version() == "TLSv1.2"
    cipher = client.tls.cipher()
    assert cipher is not None and cipher[0] == "ECDHE-ECDSA-AES128-GCM-SHA256"


def test_only_groups_of_tls_groups_are_accepted(start: Start, files: Path) -> None:
    edge = start(tls_groups="X25519:secp384r1")
    context = trusting(files)
    context.set_ecdh_curve("secp384r1")
    assert Client(edge, context).shake_hands().ask(PING) == PONG
    edge.set(("tls-groups", "prime256v1"))
    with pytest.raises(ssl.SSLError, match="HANDSHAKE_FAILURE"):
        Client(edge, context).shake_hands()
    edge.set(("tls-groups", ""))
    assert Client(edge, context).shake_hands().ask(PING) == PONG


def test_tls_groups_needs_a_library_that_can_set_them(hub, monkeypatch):
    monkeypatch.setattr("OpenSSL._util.lib", object())
    with pytest.raises(SetFailed, match="the installed version of cryptography cannot set groups"):
        hub.set(("tls-groups", "X25519"))
