"""A running server is a tree of services."""

import socket

import pytest
import txredisapi
from pytest_twisted import ensureDeferred
from twisted.application.service import MultiService, Service
from twisted.internet.defer import Deferred, DeferredQueue, fail
from twisted.internet.endpoints import TCP4ClientEndpoint
from twisted.internet.task import LoopingCall
from twisted.protocols.basic import LineReceiver

from miniredis.app.service import ListenFailed

from oracle.servers import free_port


def new_node(servers, name):
    return servers.new(cluster_enabled=True, cluster_port=free_port(), cluster_config_file=name)


async def stored(servers, key):
    client = await servers.connect(await servers.start(servers.new()))
    return await client.get(key)


async def subscribe(servers, service, channel):
    """A queue of the messages, which ends with None."""
    messages = DeferredQueue()

    class Subscriber(txredisapi.SubscriberProtocol):
        def messageReceived(self, pattern, channel, message):
            messages.put(message)

        def connectionLost(self, why):
            super().connectionLost(why)
            messages.put(None)

    factory = txredisapi.SubscriberFactory()
    factory.protocol = Subscriber
    subscriber = await TCP4ClientEndpoint(servers.reactor, "127.0.0.1", service.tcp_port()).connect(factory)
    await subscriber.subscribe(channel)
    return messages


@ensureDeferred
async def test_named_children_stop_in_reverse_and_each_is_awaited(servers):
    service = await servers.start(new_node(servers, "nodes.conf"))
    names = ["upkeep", "clients", "pubsub", "persistence", "replication", "cluster", "web", "ports"]
    assert isinstance(service, MultiService)
    assert [child.name for child in service if child.running and child.parent is service] == names
    gates = {name: Deferred() for name in names}
    for child in service:
        child.stopService = lambda stop=child.stopService, gate=gates[child.name]: (stop(), gate)[1]
    stopped = service.stopService()
    while names:
        last = names.pop()
        assert [child.name for child in service if child.running] == names
        assert not stopped.called
        gates[last].callback(None)
    await stopped


@ensureDeferred
async def test_a_child_of_the_application_can_write_while_it_stops(servers):
    service = await servers.start(servers.new(save=[3600, 1]))
    client = await servers.connect(service)
    child = Service()
    child.stopService = lambda: client.set("last", "words")
    child.setServiceParent(service)
    await service.stopService()
    assert await stored(servers, "last") == "words"


@pytest.mark.parametrize("stop", [lambda: 1 / 0, lambda: fail(OSError()), Deferred], ids=["raises", "fails", "hangs"])
@ensureDeferred
async def test_the_data_is_saved_although_a_child_does_not_stop(servers, monkeypatch, stop):
    monkeypatch.setattr("miniredis.persistence.stop_steps.STEP_TIMEOUT_S", 0)
    service = await servers.start(servers.new(save=[3600, 1]))
    await (await servers.connect(service)).set("k", "kept")
    service.getServiceNamed("web").stopService = stop
    await service.stopService()
    assert await stored(servers, "k") == "kept"


@ensureDeferred
async def test_no_write_is_acknowledged_after_persistence_has_stopped(servers):
    service = await servers.start(servers.new(save=[3600, 1]))
    client = await servers.connect(service)
    await client.set("k", "kept")
    service.getServiceNamed("persistence").stopService()
    with pytest.raises(txredisapi.ResponseError, match="MISCONF"):
        await client.set("k", "lost")
    with pytest.raises(RuntimeError, match="cannot start again"):
        service.getServiceNamed("persistence").startService()
    await servers.new(save=[3600, 1]).stopService()  # it has loaded nothing, so it must save nothing
    assert await stored(servers, "k") == "kept"


@pytest.mark.parametrize(("name", "directive"), [("ports", "port"), ("web", "metrics-port")])
@ensureDeferred
async def test_ports_close_and_open_again_while_clients_stay(servers, name, directive):
    service = await servers.start(servers.new(metrics_port=free_port()))
    client = await servers.connect(service)
    address = ("127.0.0.1", service.config.int(directive))
    service.getServiceNamed(name).stopService()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(address)
    assert await client.ping() == "PONG"
    with socket.create_server(address), pytest.raises(ListenFailed):
        service.getServiceNamed(name).startService()
    service.getServiceNamed(name).startService()
    socket.create_connection(address).close()


@ensureDeferred
async def test_subscribers_get_their_messages_before_pubsub_stops(servers):
    service = await servers.start(servers.new())
    pubsub, client = service.getServiceNamed("pubsub"), await servers.connect(service)
    messages = await subscribe(servers, service, "news")
    pubsub.broker.publish(b"news", b"last")
    pubsub.stopService()
    assert [await messages.get(), await messages.get()] == ["last", None]
    with pytest.raises(txredisapi.ResponseError, match="pub/sub is stopped"):
        await client.execute_command("PSUBSCRIBE", "*")
    pubsub.startService()
    messages = await subscribe(servers, service, "news")
    await client.publish("news", "again")
    assert await messages.get() == "again"


@ensureDeferred
async def test_nodes_gossip_over_a_line_receiver(servers):
    first, second = [await servers.start(new_node(servers, name)) for name in ("first.conf", "second.conf")]
    client = await servers.connect(first)
    await client.execute_command("CLUSTER", "MEET", "127.0.0.1", second.tcp_port(), second.config.int("cluster-port"))
    bus, lines = second.getServiceNamed("cluster").bus, []
    await servers.until(
        lambda: len(bus.protocols) == 2 and second.cluster.cluster.view.myself.id in first.cluster.cluster.view.nodes
    )
    for protocol in bus.protocols:
        assert isinstance(protocol, LineReceiver)
        protocol.lineReceived = lambda line, take=protocol.lineReceived: (lines.append(line), take(line))[1]
    messages = await subscribe(servers, second, "news")
    await client.publish("news", "by the bus")
    assert await messages.get() == "by the bus"
    await servers.until(lambda: lines)


@ensureDeferred
async def test_the_looping_call_of_a_sentinel_notices_a_stopped_primary(servers):
    primary = await servers.start(servers.new())
    service = await servers.start(servers.new(sentinel=[f"monitor main 127.0.0.1 {primary.tcp_port()} 2"]))
    assert [child.name for child in service] == ["upkeep", "clients", "pubsub", "sentinel", "web", "ports"]
    loops = [call.func for call in servers.reactor.getDelayedCalls() if isinstance(call.func, LoopingCall)]
    [checks] = [loop for loop in loops if loop.f == service.getServiceNamed("sentinel").tick]
    events = await subscribe(servers, service, "+sdown")
    await servers.until(lambda: primary.factory.protocols)
    await primary.stopService()
    await (await servers.connect(service)).execute_command("SENTINEL", "SET", "main", "down-after-milliseconds", 50)
    assert (await events.get()).startswith("master main ")
    await service.stopService()
    assert not checks.running


@ensureDeferred
async def test_a_handler_returns_a_deferred_over_the_shared_store(servers):
    service = await servers.start(servers.new())
    waiting, other = await servers.connect(service), await servers.connect(service)
    contexts, gate = DeferredQueue(), Deferred()

    def echo_later(ctx, argv):
        contexts.put(ctx)
        return gate.addCallback(lambda _: ctx.db.table.peek(argv[1]))

    service.engine.commands.by_name[b"ECHO"].run = echo_later
    reply, behind = waiting.execute_command("ECHO", "k"), waiting.incr("n")
    await contexts.get()
    await other.set("k", "shared")
    assert await other.incr("n") == 1
    gate.callback(None)
    assert [await reply, await behind] == ["shared", 2]


@pytest.mark.parametrize("kind", ["standalone", "cluster", "sentinel", "replica"])
@ensureDeferred
async def test_a_server_without_persistence_starts_any_number_of_times(servers, kind):
    primary = await servers.start(servers.new(repl_diskless_sync_delay=0))
    settings = {
        "standalone": {"metrics_port": free_port(), "unixsocket": "s", "listen_endpoint": "unix:further"},
        "cluster": {"cluster_enabled": True, "cluster_port": free_port()},
        "sentinel": {"sentinel": [f"monitor m 127.0.0.1 {primary.tcp_port()} 1"]},
        "replica": {"replicaof": f"127.0.0.1 {primary.tcp_port()}"},
    }
    service, defects = servers.new(**settings[kind]), []
    service.engine.log.write_event = lambda level, text, client_id, defect: defects.append(defect)
    for _ in range(4):
        client = await servers.connect(await servers.start(service))
        assert await client.ping() == "PONG"
        if kind == "replica":
            await servers.until(lambda: any(each.is_primary for each in service.engine.clients.sessions.values()))
        await service.stopService()
    assert not any(defects)


@ensureDeferred
async def test_a_node_that_starts_again_hears_its_peer(servers):
    node, peer = [await servers.start(new_node(servers, name)) for name in ("a.conf", "b.conf")]
    client = await servers.connect(peer)
    await client.execute_command("CLUSTER", "MEET", "127.0.0.1", node.tcp_port(), node.config.int("cluster-port"))
    peer_id = peer.cluster.cluster.view.myself.id
    await servers.until(lambda: node.cluster.cluster.view.find(peer_id))
    await node.stopService()
    await client.execute_command("CLUSTER", "ADDSLOTS", 7)
    await servers.start(node)
    await servers.until(lambda: node.cluster.cluster.view.owners[7] is not None)
