"""A test server in cluster mode needs two ports: its own, and that of the cluster bus."""

import socket
from contextlib import ExitStack, suppress

import pytest

from miniredis.server.listener import bind_tcp
from miniredis.testing import stages


@pytest.mark.interpreted
def test_a_port_whose_bus_port_is_taken_is_passed_over(start, monkeypatch):
    spoiled = []

    def bind_and_take_the_first_bus_port(host, port, backlog):
        listening = bind_tcp(host, port, backlog)
        chosen = listening.getsockname()[1]
        if not spoiled and chosen <= stages.HIGHEST_NODE_PORT:
            spoiled.append(chosen)
            with suppress(OSError):  # another program has it
                taken.enter_context(socket.create_server((host, chosen + 10000)))
        return listening

    monkeypatch.setattr(stages, "bind_tcp", bind_and_take_the_first_bus_port)
    with ExitStack() as taken:
        server = start(cluster_enabled=True)
    assert spoiled and server.port != spoiled[0]
    assert server.client().ping()
