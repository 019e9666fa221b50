"""The HTTP ports: which are opened, on which addresses, and what happens if that fails."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from twisted.internet.error import CannotListenError
from twisted.internet.testing import MemoryReactorClock

from embedded.processes import run_python
from miniredis.config.config import Config
from miniredis.server.listener import ListenFailed
from miniredis.testing.memory import MemoryServer
from miniredis.web.figures import ProcessFigures
from miniredis.web.service import WebService

ROOT = Path(__file__).resolve().parent.parent.parent


class Reactor(MemoryReactorClock):
    """A reactor that records its ports; `taken`: addresses that are in use."""

    def __init__(self) -> None:
        super().__init__()
        self.taken: set[str] = set()
        self.stopped = 0

    def listenTCP(self, port: int, factory: Any, backlog: int = 50, interface: str = "") -> Any:
        if interface in self.taken:
            raise CannotListenError(interface, port, OSError("taken"))
        listening = super().listenTCP(port, factory, backlog, interface)

        def stop() -> None:
            self.stopped += 1

        listening.stopListening = stop
        return listening

    def addresses(self) -> list[tuple[str, int]]:
        return [(interface, port) for port, _, _, interface in self.tcpServers]


type Edge = Callable[..., tuple[WebService, Reactor, MemoryServer]]


@pytest.fixture
def edge() -> Edge:
    def make(**config: str) -> tuple[WebService, Reactor, MemoryServer]:
        settings = Config()
        for name, value in config.items():
            settings.assign(name.replace("_", "-"), value.encode())
        server = MemoryServer(settings)
        reactor = Reactor()
        return WebService(server.engine, reactor, ProcessFigures()), reactor, server

    return make


def test_no_http_port_is_opened_by_default(edge: Edge) -> None:
    web, reactor, _ = edge()
    web.privilegedStartService()
    assert reactor.addresses() == []
    web.stopService()


def test_http_ports_listen_on_loopback_by_default(edge: Edge) -> None:
    web, reactor, server = edge(metrics_port="9121", web_port="8081")
    web.privilegedStartService()
    assert reactor.addresses() == [("127.0.0.1", 9121), ("127.0.0.1", 8081)]
    assert ("notice", "HTTP (web) at http://127.0.0.1:8081/") in server.logged
    web.stopService()
    assert reactor.stopped == 2


def test_metrics_bind_sets_the_addresses(edge: Edge) -> None:
    web, reactor, server = edge(metrics_port="9121", metrics_bind="* -::1")
    reactor.taken.add("::1")
    web.privilegedStartService()
    assert reactor.addresses() == [("0.0.0.0", 9121)]
    assert server.logged[:-1] == [("notice", "HTTP (metrics) at http://0.0.0.0:9121/")]
    assert [each.title() for each in server.engine.problems.listed()] == ["not_listening (::1:9121)"]


def test_a_console_on_a_public_address_causes_a_warning(edge: Edge) -> None:
    web, _, server = edge(web_port="8081", web_bind="0.0.0.0")
    web.privilegedStartService()
    assert [level for level, text in server.logged if "unencrypted" in text] == ["warning"]


def test_an_http_address_in_use_is_logged(edge: Edge) -> None:
    web, reactor, server = edge(web_port="8081", web_bind="::1")
    reactor.taken.add("::1")
    with pytest.raises(ListenFailed):
        web.privilegedStartService()
    level, text = server.logged[0]
    assert level == "warning"
    assert text.startswith("Could not create the web listening socket ::1:8081")


@pytest.mark.medium
def test_without_http_ports_no_http_module_is_imported() -> None:
    program = (
        "import sys, miniredis.app.service; "
        "print([name for name in sys.modules if name.split('.')[0] in ('prometheus_client', 'wsproto')"
        " or name.startswith('twisted.web.')])"
    )
    assert run_python("-c", program) == "[]\n"
