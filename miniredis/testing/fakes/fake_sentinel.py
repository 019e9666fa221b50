"""`FakeSentinel`: replaces `redis.Sentinel`; each service is a server in memory."""

from typing import Any

import redis
from redis.sentinel import MasterNotFoundError, SentinelManagedConnection

from miniredis.testing.fakes.fake_clients import BlockingConnection
from miniredis.testing.fakes.fake_redis import FakeConnection
from miniredis.testing.fakes.fake_server import FakeServer

SERVICE_PORT = 6379


class FakeManagedConnection(BlockingConnection, SentinelManagedConnection):
    """A connection to the server of the pool's service."""

    failure = redis.ConnectionError
    plain_parser = FakeConnection.plain_parser

    def __init__(self, **options: Any) -> None:
        options["server"] = server_of_service(options["connection_pool"].service_name)
        super().__init__(**options)


def server_of_service(name: str) -> FakeServer:
    """The primary of a service, which `FakeRedis(host=name)` uses, too."""
    return FakeServer.get_server(f"{name}:{SERVICE_PORT}")


class FakeSentinel(redis.Sentinel):
    """A Sentinel client without replicas: `slave_for` reads from the primary, as if all replicas were down.

    If the server of a service has `connected = False`, the service has no primary.
    """

    def __init__(self, sentinels: Any = (), *args: Any, **options: Any) -> None:
        super().__init__((), *args, **options)

    def server(self, service_name: str) -> FakeServer:
        """The server of a service, to control its data, time and faults."""
        return server_of_service(service_name)

    def discover_master(self, service_name: str) -> tuple[str, int]:
        if not self.server(service_name).connected:
            raise MasterNotFoundError(f"No master found for {service_name!r}")
        return service_name, SERVICE_PORT

    def discover_slaves(self, service_name: str) -> list[tuple[str, int]]:
        return []

    def master_for(self, service_name: str, *args: Any, **options: Any) -> redis.Redis:
        options.setdefault("connection_class", FakeManagedConnection)
        client: redis.Redis = super().master_for(service_name, *args, **options)
        return client

    def slave_for(self, service_name: str, *args: Any, **options: Any) -> redis.Redis:
        options.setdefault("connection_class", FakeManagedConnection)
        client: redis.Redis = super().slave_for(service_name, *args, **options)
        return client
