"""The private names of other libraries that miniredis uses still exist, and mean what they did."""

import ast
import asyncio
import re
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest
import redis
from OpenSSL import SSL
from twisted.internet import endpoints
from twisted.internet.abstract import FileDescriptor
from twisted.internet.error import ConnectionDone
from twisted.internet.testing import MemoryReactor
from twisted.python.failure import Failure
from twisted.web.server import Request
from twisted.web.test.requesthelper import DummyChannel

from miniredis import private_names
from syntax_trees import tree_of

PACKAGE = Path(private_names.__file__).parent
LIBRARIES = ("twisted", "OpenSSL", "cryptography", "asyncio", "threading")


def test_unsent_bytes_count_both_buffers_of_a_transport():
    transport = FileDescriptor(MemoryReactor())
    transport.connected = True
    transport.writeSomeData = lambda data: 2
    transport.write(b"12345")
    transport.doWrite()
    transport.write(b"6789")
    assert private_names.unsent_bytes(transport) == 7
    assert private_names.unsent_bytes(None) == 0


def test_exit_handlers_can_run_before_an_immediate_exit():
    text = "import atexit, os, miniredis.private_names as names\n"
    text += "atexit.register(os._exit, 7); names.run_exit_handlers(); os._exit(1)"
    assert subprocess.run([sys.executable, "-c", text], cwd=PACKAGE.parent).returncode == 7


def test_a_listening_socket_gives_the_descriptor_of_a_new_connection():
    with socket.create_server(("127.0.0.1", 0)) as listening, socket.create_connection(listening.getsockname()) as peer:
        descriptor, address = private_names.accept_descriptor(listening)
        with socket.socket(fileno=descriptor) as accepted:
            assert accepted.getpeername() == address == peer.getsockname()


def test_a_request_knows_that_its_client_is_gone():
    request = Request(DummyChannel())
    assert not private_names.has_disconnected(request)
    request.connectionLost(Failure(ConnectionDone()))
    assert private_names.has_disconnected(request)


def test_the_descriptors_are_those_of_twisteds_endpoints(monkeypatch):
    monkeypatch.setattr(type(endpoints._SystemdParser._sddaemon), "inheritedDescriptors", lambda self: [3, 4])
    assert private_names.descriptors_taken_by_twisted() == [3, 4]


def test_the_callback_of_a_signal_is_that_of_the_public_function():
    for number in (signal.SIGINT, signal.SIGTERM):
        assert private_names.signal_callback(number) == signal.getsignal(number)


def test_a_connection_of_redis_py_opens_a_socket_without_sending():
    with socket.create_server(("127.0.0.1", 0)) as listening:
        private_names.new_socket_of(redis.Connection(*listening.getsockname(), password="unsent")).close()
        with listening.accept()[0] as accepted:
            assert accepted.recv(100) == b""


def test_groups_reach_openssl():
    context = SSL.Context(SSL.TLS_METHOD)
    private_names.use_tls_groups(context, b"X25519:P-256")
    with pytest.raises(ValueError, match="does not know"):
        private_names.use_tls_groups(context, b"no-such-group")


def test_the_addresses_of_openssl_are_found():
    addresses = private_names.tls_addresses(SSL.Connection(SSL.Context(SSL.TLS_METHOD)))
    assert len(set(memoryview(addresses).cast("P")) - {0}) == 14


def test_a_lock_knows_its_thread():
    lock = threading.RLock()
    assert not private_names.is_held_by_this_thread(lock)
    with lock:
        assert private_names.is_held_by_this_thread(lock)


def test_a_loop_is_idle_until_it_has_a_timer():
    async def ask():
        loop = asyncio.get_running_loop()
        loop.call_later(100, print)
        return private_names.is_loop_idle(loop, 1), private_names.is_loop_idle(loop, 200)

    assert asyncio.run(ask()) == (True, False)


def test_no_other_module_imports_a_private_name():
    found = [
        f"{path.relative_to(PACKAGE)}: {node.module}"
        for path in PACKAGE.rglob("*.py")
        for node in tree_of(path).body
        if isinstance(node, ast.ImportFrom) and node.module and node.module.startswith(LIBRARIES)
        if "._" in node.module or any(alias.name.startswith("_") for alias in node.names)
    ]
    assert found == []


def test_no_other_file_in_c_uses_a_private_name():
    private = re.compile(r"\b(?:lv_tag|ob_digit|ob_shash|_Py(?!Bytes_Resize)[A-Z_]\w+)")
    sources = (Path(__file__).resolve().parents[1] / "native").rglob("*.[ch]")
    assert [path.name for path in sources if private.search(path.read_text("utf-8"))] == ["private_names.h"]
