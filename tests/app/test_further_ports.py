"""The directives listen-endpoint and fast-endpoint: on which endpoints and by which event loop clients are served."""

import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from twisted.internet.defer import Deferred
from twisted.internet.epollreactor import EPollReactor
from twisted.internet.error import CannotListenError

from miniredis.app.ports.further_ports import EndpointFailed, FurtherPorts
from miniredis.app.service import ListenFailed, MiniRedisService
from miniredis.config.config import Config

from oracle.servers import free_port

type Serve = Callable[..., MiniRedisService]


@pytest.fixture
def serve(tmp_path: Path) -> Iterator[Serve]:
    """`serve(port=b"0")` starts a server with these directives; the test runs the reactor step by step."""
    started: list[MiniRedisService] = []

    def start(**directives: bytes) -> MiniRedisService:
        config = Config()
        settings = {"dir": str(tmp_path).encode(), "bind": b"127.0.0.1", "save": b"", "port": b"0", **directives}
        config.assign("appendonly", b"no")
        for name, value in settings.items():
            config.assign(name.replace("_", "-"), value)
        service = MiniRedisService(config, EPollReactor())
        service.tunes_collector = False
        started.append(service)
        service.privilegedStartService()
        service.startService()
        return service

    yield start
    for service in started:
        if service.running:
            service.stopService()
        service.reactor.iterate(0)
        service.reactor.disconnectAll()


def ask(service: MiniRedisService, address: Any, *, words: bytes = b"PING", by: int = socket.AF_INET) -> bytes:
    """The first bytes of the answer."""
    with socket.socket(by) as client:
        client.connect(address)
        client.setblocking(False)
        client.sendall(words + b"\r\n")
        for _ in range(10_000):
            service.reactor.iterate(0.001)
            try:
                return client.recv(1 << 16)
            except BlockingIOError:
                continue
    raise AssertionError("no answer")


def port_of(service: MiniRedisService, number: int = 0) -> int:
    port: int = service.ports.further.ports[number].getHost().port
    return port


def test_clients_are_served_on_every_listen_endpoint(serve: Serve, tmp_path: Path) -> None:
    path = str(tmp_path / "socket")
    service = serve(
        listen_endpoint=f"tcp:0:interface=127.0.0.1 unix:{path} redis:0:interface=127.0.0.1".encode(), port=b"0"
    )
    assert ask(service, ("127.0.0.1", port_of(service))) == b"+PONG\r\n"
    assert ask(service, path, by=socket.AF_UNIX) == b"+PONG\r\n"
    assert ask(service, ("127.0.0.1", port_of(service, 2))) == b"+PONG\r\n"


def test_a_listen_endpoint_in_use_stops_the_start(serve: Serve) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        wanted = f"tcp:0:interface=127.0.0.1 tcp:{taken.getsockname()[1]}:interface=127.0.0.1"
        with pytest.raises(ListenFailed, match="listen-endpoint tcp:.*Couldn't listen"):
            serve(listen_endpoint=wanted.encode())


@pytest.mark.parametrize("text", [b"nonsense:1", b"tcp", b"tcp:x"])
def test_an_invalid_listen_endpoint_stops_the_start(serve: Serve, text: bytes) -> None:
    with pytest.raises(ListenFailed, match="listen-endpoint"):
        serve(listen_endpoint=text)


def test_stopping_the_server_closes_listen_endpoints(serve: Serve) -> None:
    service = serve(listen_endpoint=b"tcp:0:interface=127.0.0.1")
    address = ("127.0.0.1", port_of(service))
    service.stopService()
    service.reactor.iterate(0)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(address)


def test_fast_endpoint_no_serves_clients_by_the_reactor(serve: Serve) -> None:
    service = serve(fast_endpoint=b"no", port=b"%d" % free_port())
    answer = ask(service, ("127.0.0.1", service.tcp_port()), words=b"INFO server")
    assert b"endpoint:reactor" in answer
    assert service.factory.hub is None
    fast = serve(port=b"%d" % free_port())
    assert b"endpoint:hub" in ask(fast, ("127.0.0.1", fast.tcp_port()), words=b"INFO server")


class LateEndpoint:
    """An endpoint whose listen() succeeds or fails when the test says so."""

    def __init__(self) -> None:
        self.done: Deferred[Any] = Deferred()

    def listen(self, factory: object) -> Deferred[Any]:
        return self.done


class Listening:
    def __init__(self) -> None:
        self.is_stopped = False

    def stopListening(self) -> None:
        self.is_stopped = True


@pytest.fixture
def late(monkeypatch: pytest.MonkeyPatch) -> LateEndpoint:
    endpoint = LateEndpoint()
    monkeypatch.setattr("twisted.internet.endpoints.serverFromString", lambda reactor, text: endpoint)
    return endpoint


def test_an_endpoint_that_listens_late_is_added(late: LateEndpoint) -> None:
    ports = FurtherPorts(None, [].append)
    ports.listen([b"slow"], None)
    listening = Listening()
    late.done.callback(listening)
    assert ports.ports == [listening]
    ports.stop()
    assert listening.is_stopped


def test_an_endpoint_that_listens_after_the_stop_is_closed(late: LateEndpoint) -> None:
    ports = FurtherPorts(None, [].append)
    ports.listen([b"slow"], None)
    ports.stop()
    listening = Listening()
    late.done.callback(listening)
    assert listening.is_stopped
    assert ports.ports == []


def test_an_endpoint_that_fails_late_stops_the_server(late: LateEndpoint) -> None:
    warnings: list[str] = []
    FurtherPorts(None, warnings.append).listen([b"slow"], None)
    late.done.errback(CannotListenError("127.0.0.1", 1, OSError("taken")))
    assert len(warnings) == 1 and warnings[0].startswith("listen-endpoint slow: ")


def test_an_endpoint_that_fails_after_the_stop_is_ignored(late: LateEndpoint) -> None:
    warnings: list[str] = []
    ports = FurtherPorts(None, warnings.append)
    ports.listen([b"slow"], None)
    ports.stop()
    late.done.errback(EndpointFailed("gone"))
    assert warnings == []
