"""A TLS socket between real connections, in C and in Python, over a kernel that accepts any part of the output."""

import select
import socket
from contextlib import suppress
from functools import partial
from random import Random

import pytest
import trustme
from OpenSSL import SSL

from miniredis.server import tls_records
from miniredis.server.receiving import RECEIVE_BYTES
from miniredis.server.tls_context import reason_of
from miniredis.server.tls_records import IN_PYTHON, RECORD_BYTES, record_calls
from miniredis.server.tls_socket import TlsSocket
from native_build import build_native


class NarrowSocket(socket.socket):
    """Accepts `room()` bytes at a time, and collects them in `output`."""

    def send(self, data):
        taken = data[: self.room()]
        if taken:
            self.output.append(taken)
        return len(taken)


class Ends:
    """The server's socket and a client."""

    def __init__(self, context):
        near, self.far = socket.socketpair()
        self.plain = NarrowSocket(fileno=near.detach())
        self.plain.setblocking(False)
        self.plain.output, self.plain.room = [], lambda: 1 << 30
        self.server, self.client = SSL.Connection(context), SSL.Connection(SSL.Context(SSL.TLS_METHOD))
        self.server.set_accept_state()
        self.client.set_connect_state()
        self.sock = TlsSocket(self.plain, self.server, lambda fd, data: self.plain.send(data))

    def records(self, *requests):
        for request in requests:
            self.client.sendall(request)
        with suppress(SSL.WantReadError):
            return self.client.bio_read(1 << 20)
        return b""

    def replies(self):
        if output := b"".join(self.plain.output):
            self.client.bio_write(output)
        self.plain.output.clear()
        received = b""
        with suppress(SSL.WantReadError):
            while True:
                received += self.client.recv(RECORD_BYTES)
        return received

    def shake_hands(self):
        for _ in range(100):
            self.replies()
            self.far.sendall(self.records())
            if self.sock.shake_hands() and not self.sock.has_unsent():
                self.replies()
                return self
        raise AssertionError("the handshake does not end")

    def is_readable(self):
        poll = select.poll()
        poll.register(self.plain, select.POLLIN)
        return bool(poll.poll(0))


@pytest.fixture(scope="module")
def native(tmp_path_factory):
    return build_native("tls", tmp_path_factory.mktemp("native"))


@pytest.fixture(scope="module")
def certificate():
    return trustme.CA().issue_cert("localhost")


@pytest.fixture(params=["C", "Python"])
def new_ends(request, native, certificate, monkeypatch):
    monkeypatch.setattr(
        tls_records, "record_calls", partial(record_calls, native=native if request.param == "C" else None)
    )
    made = []

    def new(version=SSL.TLS1_3_VERSION):
        context = SSL.Context(SSL.TLS_METHOD)
        context.set_max_proto_version(version)
        context.set_options(SSL.OP_NO_RENEGOTIATION)
        certificate.configure_cert(context)
        made.append(Ends(context))
        return made[-1]

    yield new
    for each in made:
        each.plain.close()
        each.far.close()


@pytest.fixture
def ends(new_ends):
    return new_ends().shake_hands()


@pytest.mark.parametrize("version", [SSL.TLS1_2_VERSION, SSL.TLS1_3_VERSION])
def test_all_bytes_are_sent_in_order_however_they_are_split(new_ends, version):
    ends, random = new_ends(version).shake_hands(), Random(1)
    ends.plain.room = lambda: random.choice([0, 1, 20, 5000, 1 << 20])
    for _ in range(100):
        whole = random.randbytes(random.choice([1, 2, 30, RECORD_BYTES, RECORD_BYTES + 1, 70_000]))
        at = 0
        while at < len(whole):
            part = whole[at : at + random.choice([random.randint(1, len(whole)), len(whole)])]
            with suppress(BlockingIOError):
                at += (
                    ends.sock.send(part)
                    if random.random() < 0.5
                    else ends.sock.sendmsg([part[:9], memoryview(part)[9:]])
                )
        assert ends.replies() == whole


def test_all_bytes_are_received_however_the_records_are_split(ends):
    random = Random(1)
    for _ in range(40):
        requests = [random.randbytes(random.choice([1, 50, RECORD_BYTES, 40_000])) for _ in range(5)]
        records, received = ends.records(*requests), b""
        while records:
            size = random.choice([1, 4, 100, RECORD_BYTES + 21, RECEIVE_BYTES])
            ends.far.sendall(records[:size])
            records = records[size:]
            while ends.is_readable():
                data = ends.sock.receive()
                assert data != b""
                received += data or b""
        assert received == b"".join(requests)
    assert ends.sock.receive() is None


def test_small_pieces_share_a_record_and_records_share_a_system_call(ends):
    assert ends.sock.sendmsg([b"a" * 100] * 50) == 5000
    assert ends.sock.send(b"b" * 40_000) == 40_000
    assert list(map(len, ends.plain.output)) == [5000 + 22, 40_000 + 3 * 22]


def test_a_handshake_waits_for_room_in_the_kernel(new_ends):
    ends = new_ends()
    ends.plain.room = lambda: 100
    ends.shake_hands().sock.send(b"PONG")
    assert ends.replies() == b"PONG"


def test_a_failed_handshake_has_the_reason_of_openssl_and_leaves_no_error_for_others(new_ends):
    ends = new_ends()
    ends.far.sendall(b"GET / HTTP/1.1\r\n\r\n")
    with pytest.raises((SSL.Error, OSError)) as failure:
        ends.sock.shake_hands()
    assert reason_of(failure.value) == "http request"
    ends.sock.close()
    assert new_ends().shake_hands().sock.receive() is None


def test_requests_that_come_with_the_end_of_the_handshake_are_not_lost(new_ends):
    ends = new_ends()
    ends.replies()
    ends.far.sendall(ends.records())
    assert not ends.sock.shake_hands()
    ends.replies()
    ends.far.sendall(ends.records(b"PI", b"NG"))
    assert ends.sock.shake_hands()
    assert not ends.is_readable()
    assert ends.sock.take_first_data() == b"PING"


@pytest.mark.parametrize("requests", [[], [b"a" * RECORD_BYTES], [b"PING"]], ids=["alone", "full", "short"])
def test_close_notify_ends_the_stream_after_the_data(ends, requests):
    records = ends.records(*requests)
    ends.client.shutdown()
    ends.far.sendall(records + ends.records())
    assert [ends.sock.receive() for _ in requests] == requests
    assert ends.is_readable()
    assert ends.sock.receive() == b""
    assert ends.sock.send(b"PONG") == 4
    assert ends.replies() == b"PONG"
    ends.sock.close()
    assert ends.sock.fileno() == ends.plain.fileno() == -1
    with pytest.raises(SSL.ZeroReturnError):
        ends.replies()


def test_a_damaged_record_breaks_only_its_connection_and_gets_an_alert(ends, new_ends):
    other = new_ends().shake_hands()
    records = ends.records(b"PING", b"lost")
    ends.far.sendall(records[:-1] + bytes([records[-1] ^ 1]))
    assert ends.sock.receive() == b"PING"
    other.far.sendall(other.records(b"PING")[:7])
    assert other.sock.receive() is None
    with pytest.raises(ConnectionAbortedError):
        ends.sock.receive()
    with pytest.raises(ConnectionAbortedError):
        ends.sock.send(b"PONG")
    with pytest.raises(SSL.Error, match="bad record mac"):
        ends.replies()
    ends.sock.close()
    assert not ends.plain.output


def test_a_peer_that_provokes_an_answer_and_does_not_read_is_disconnected(new_ends):
    ends = new_ends(SSL.TLS1_2_VERSION).shake_hands()
    ends.plain.room = lambda: 0
    assert ends.client.renegotiate()
    with pytest.raises(SSL.WantReadError):
        ends.client.do_handshake()
    ends.far.sendall(ends.records())
    with pytest.raises(ConnectionAbortedError):
        ends.sock.receive()


def test_the_requests_of_a_client_that_has_left_are_read_after_a_failed_write(ends):
    ends.far.sendall(ends.records(b"PING"))
    ends.far.close()
    ends.plain.room = lambda: socket.socket.send(ends.plain, b"x")
    with pytest.raises(BrokenPipeError):
        ends.sock.send(b"PONG")
    assert [ends.sock.receive(), ends.sock.receive()] == [b"PING", b""]


def test_direct_calls_need_the_native_module_and_the_internals_of_pyopenssl(native):
    connection = SSL.Connection(SSL.Context(SSL.TLS_METHOD))
    assert record_calls(connection, native)[0].decrypt is native.decrypt
    assert record_calls(connection, None)[0] is record_calls(object(), native)[0] is IN_PYTHON


def test_invalid_arguments_of_the_native_calls_are_refused(native):
    connection = SSL.Connection(SSL.Context(SSL.TLS_METHOD))
    calls, addresses = record_calls(connection, native)
    for call in calls[:3]:
        for arguments in [(addresses,), (addresses, "x"), (addresses[1:], b"x"), (1, b"x")]:
            with pytest.raises(TypeError):
                call(*arguments)
    with pytest.raises(ValueError, match="at most"):
        native.decrypt(addresses, bytes(RECEIVE_BYTES + 1))
    with pytest.raises(ValueError, match="at most"):
        native.shake_hands(addresses, bytes(RECORD_BYTES + 1))
    with pytest.raises(TypeError):
        native.write_close_notify(addresses[1:])
