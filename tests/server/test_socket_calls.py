"""The system calls of the hub, in C and in Python."""

import os
import resource
import select
import socket
from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from miniredis.server import socket_calls
from miniredis.server.hub_loop import BROKEN, READABLE, WRITABLE
from miniredis.server.socket_calls import KIND_BITS, socket_of
from native_build import build_native


@pytest.fixture(scope="module")
def native(tmp_path_factory):
    return build_native("sockets", tmp_path_factory.mktemp("native"))


@pytest.fixture(params=["C", "Python"])
def calls(request, native):
    names = "poll_events", "send", "accept", "local_name"
    twins = SimpleNamespace(**{name: getattr(socket_calls, f"{name}_in_python") for name in names})
    return native if request.param == "C" else twins


def test_events_have_their_descriptors_and_kinds(calls):
    with ExitStack() as stack:
        poll = stack.enter_context(select.epoll())
        pairs = [[stack.enter_context(each) for each in socket.socketpair()] for _ in range(3)]
        for ours, _ in pairs:
            poll.register(ours, READABLE)
        assert calls.poll_events(poll, poll.fileno(), 1, 10) == []
        pairs[0][1].send(b"x")
        poll.modify(pairs[1][0], WRITABLE)
        pairs[2][1].close()
        kinds = READABLE, WRITABLE, READABLE | select.EPOLLHUP & BROKEN
        expected = [ours.fileno() << KIND_BITS | kind for (ours, _), kind in zip(pairs, kinds, strict=True)]
        assert sorted(calls.poll_events(poll, poll.fileno(), 0, 1000)) == sorted(expected)
        assert len(calls.poll_events(poll, poll.fileno(), 0, 2)) == 2


def test_send_tells_how_much_the_kernel_has_accepted(calls):
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.setblocking(False)
        assert calls.send(ours.fileno(), b"PONG") == 4
        assert theirs.recv(10) == b"PONG"
        assert 0 < calls.send(ours.fileno(), bytes(10_000_000)) < 10_000_000
        assert calls.send(ours.fileno(), b"more") == 0
        theirs.close()
        with pytest.raises(ConnectionError):
            calls.send(ours.fileno(), b"lost")


@pytest.mark.parametrize("host", ["127.0.0.1", "127.100.20.255", "::1", "unix"])
def test_an_accepted_connection_has_its_addresses_and_does_not_block(calls, host, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    family = {"::1": socket.AF_INET6, "unix": socket.AF_UNIX}.get(host, socket.AF_INET)
    address = "s" if host == "unix" else (host, 0)
    with socket.create_server(address, family=family) as listening, socket.socket(family) as client:
        listening.setblocking(False)
        assert calls.accept(listening) is None
        client.connect(listening.getsockname())
        assert select.select([listening], [], [], 30)[0]
        fd, peer, _ = calls.accept(listening)
        assert not os.get_blocking(fd) and not os.get_inheritable(fd)
        expected = ((), ()) if host == "unix" else (client.getsockname(), client.getpeername())
        assert (peer, calls.local_name(fd)) == expected
        socket_of(fd).close()
        with pytest.raises(OSError, match="Bad file descriptor"):
            calls.local_name(fd)


def test_accept_tells_that_others_wait(calls, native, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with ExitStack() as stack:
        listening = stack.enter_context(socket.create_server("s", family=socket.AF_UNIX))
        for _ in range(2):
            stack.enter_context(socket.socket(socket.AF_UNIX)).connect("s")
        for expected in (True, calls is not native):
            fd, _, has_more = calls.accept(listening)
            os.close(fd)
            assert has_more is expected


def test_accept_reports_that_no_descriptor_is_free(calls):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.create_connection(listening.getsockname()):
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, limits[1]))
        try:
            with pytest.raises(OSError, match="Too many open files"):
                calls.accept(listening)
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, limits)


@pytest.mark.parametrize(
    ("function", "arguments"),
    [
        ("poll_events", (None, 0, 0)),
        ("poll_events", (None, "0", 0, 1)),
        ("poll_events", (None, -1, 0, 1)),
        ("send", (0, "text")),
        ("send", (1 << 40, b"")),
        ("accept", (None,)),
        ("local_name", (None,)),
    ],
)
def test_functions_in_c_refuse_invalid_arguments(native, function, arguments):
    with pytest.raises((TypeError, OverflowError, OSError)):
        getattr(native, function)(*arguments)
