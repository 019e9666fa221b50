"""`FakeCluster`: a cluster whose nodes are in memory, for `redis.RedisCluster` and `redis.asyncio.RedisCluster`.

    with FakeCluster() as cluster:
        client = cluster.client()

Slots, redirections, CROSSSLOT errors and messages between nodes work as in a real cluster.  Nodes do not monitor each
other, so there are no replicas and no failover; `cluster.servers[0].connected = False` disconnects a node.
"""

from __future__ import annotations

from functools import partial
from itertools import count
from random import Random
from types import TracebackType
from typing import TYPE_CHECKING, Any, Final

from miniredis.cluster.cluster import Cluster
from miniredis.cluster.host import EngineEnvironment
from miniredis.keyspace.slots import SLOTS
from miniredis.testing.fakes.fake_clients import memory_stage_of
from miniredis.testing.fakes.fake_server import FakeServer

if TYPE_CHECKING:
    import redis
    import redis.asyncio

HOST: Final = "127.0.0.1"
_ports = count(7000)


class FakeCluster:
    """`nodes` primaries with equal shares of the slots; `directives` are those of `MiniRedis`."""

    def __init__(self, nodes: int = 3, **directives: object) -> None:
        self.ports = [next(_ports) for _ in range(nodes)]
        self.servers: list[FakeServer] = []
        self._environments: list[EngineEnvironment] = []
        for port in self.ports:
            server = FakeServer(cluster_enabled="yes", port=port, **directives)  # type: ignore[arg-type]
            stage = memory_stage_of(server)
            if self.servers:
                stage.share_turns(memory_stage_of(self.servers[0]))
            environment = EngineEnvironment(server.engine, Random(port), lambda node: None, lambda text, sync: True)
            cluster = Cluster(server.engine, environment, self._nodes_file(port), port, 0)
            cluster.begin()
            cluster.view.is_up = True
            environment.routes_changed()
            server.engine.pubsub.on_publish.append(self._forwarder(environment))
            self.servers.append(server)
            self._environments.append(environment)
            FakeServer.put_server(f"{HOST}:{port}", server)

    def _nodes_file(self, own_port: int) -> bytes:
        """The text that a node of this cluster would have in its cluster-config-file."""
        lines = []
        for number, port in enumerate(self.ports):
            first, end = SLOTS * number // len(self.ports), SLOTS * (number + 1) // len(self.ports)
            flags = "myself,master" if port == own_port else "master"
            lines.append(
                f"{port:040x} {HOST}:{port}@{port + 10000} {flags} - 0 0 {number + 1} connected {first}-{end - 1}"
            )
        lines.append(f"vars currentEpoch {len(self.ports)} lastVoteEpoch 0\n")
        return "\n".join(lines).encode()

    def _forwarder(self, origin: EngineEnvironment) -> Any:
        """A callback that sends published messages to the other nodes; sharded ones stay: a shard has one node."""

        def send_to_others(channel: bytes, message: bytes, is_sharded: bool) -> None:
            if is_sharded:
                return
            for server, environment in zip(self.servers, self._environments, strict=True):
                if environment is not origin:
                    server.call(partial(environment.published, channel, message, is_sharded=False))

        return send_to_others

    def client(self, **options: Any) -> redis.RedisCluster:
        """A `RedisCluster` of redis-py."""
        from redis import RedisCluster

        from miniredis.testing.fakes.fake_redis import FakeConnection

        options.setdefault("socket_timeout", None)
        # Before redis-py 8.2, only a client that was given a URL passes the class on to its pools.
        return RedisCluster(url=f"redis://{HOST}:{self.ports[0]}", connection_class=FakeConnection, **options)

    def async_client(self, **options: Any) -> redis.asyncio.RedisCluster:
        """A `redis.asyncio.RedisCluster` of redis-py."""
        from redis.asyncio import RedisCluster

        from miniredis.testing.fakes.fake_asyncio import FakeAsyncConnection

        options.setdefault("socket_timeout", None)
        client = RedisCluster(host=HOST, port=self.ports[0], **options)
        client.connection_kwargs["connection_class"] = FakeAsyncConnection
        for node in client.nodes_manager.startup_nodes.values():
            node.connection_class = FakeAsyncConnection
        return client

    def fast_forward(self, seconds: float) -> None:
        """Move the time of all nodes forward."""
        for server in self.servers:
            server.fast_forward(seconds)

    def stop(self) -> None:
        for port, server in zip(self.ports, self.servers, strict=True):
            FakeServer.forget_server(f"{HOST}:{port}")
            server.stop()

    def __enter__(self) -> FakeCluster:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, problem: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.stop()
