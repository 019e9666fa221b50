"""The services that end last, when the data is saved: the connections of clients, and their subscriptions."""

from typing import Any

from twisted.application.service import Service

from miniredis.dispatch.clients.pubsub import PubSub
from miniredis.server.endpoint import has_hub
from miniredis.server.hub import HubReader
from miniredis.server.protocol import SessionFactory


class ClientsService(Service):
    """Runs the hub, if there can be one, and closes all connections of the factory at its stop."""

    def __init__(self, factory: SessionFactory, reactor: Any) -> None:
        self.factory = factory
        self.reactor = reactor

    def privilegedStartService(self) -> None:
        """Create the hub, for the ports.  It accepts connections only after the start."""
        factory, engine = self.factory, self.factory.engine
        if engine.config.flag("fast-endpoint") and has_hub(self.reactor):
            factory.hub = factory.hub or HubReader(engine, self.reactor)
            engine.platform.endpoint, engine.platform.multiplexing = "hub", "epoll"
        else:
            engine.platform.endpoint, engine.platform.multiplexing = "reactor", type(self.reactor).__name__

    def startService(self) -> None:
        self.running = 1
        if self.factory.hub is not None:
            self.factory.hub.start()

    def stopService(self) -> None:
        self.running = 0
        try:
            self.factory.close_connections()
        finally:
            if self.factory.hub is not None:
                self.factory.hub.stop()
                self.factory.hub = None

    def hub_batches(self) -> tuple[list[int], int]:
        """How many turns of the hub had each number of events, and the total of events."""
        reader = self.factory.hub
        return (reader.hub.batches, reader.hub.events) if reader is not None else ([], 0)


class PubSubService(Service):
    """Clients can subscribe while this runs.

    At its stop, subscribers get the messages that were published and are disconnected: that is how they learn to
    subscribe elsewhere.
    """

    def __init__(self, broker: PubSub) -> None:
        self.broker = broker

    def startService(self) -> None:
        self.running = 1
        self.broker.is_open = True

    def stopService(self) -> None:
        self.running = 0
        self.broker.is_open = False
        for session in self.broker.subscribers():
            session.close_after_output()
