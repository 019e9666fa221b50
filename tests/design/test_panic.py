"""A server within an application stops after an exception that it cannot repair, and keeps what it has acknowledged."""

import pytest
import pytest_twisted
import txredisapi

from miniredis.dispatch.sinks import EventSink, LogSink, WriteListener


def failing(*arguments):
    raise RuntimeError("a defect")


def break_sink(service, method="append"):
    sink = LogSink()
    setattr(sink, method, failing)
    service.engine.delivery.log_sinks.insert(0, sink)
    service.engine.delivery.refresh_listening()


def break_turn(service):
    break_sink(service, "send_collected")


def break_listener(service):
    listener = WriteListener()
    listener.on_write = failing
    service.engine.delivery.write_listeners.insert(0, listener)
    service.engine.delivery.refresh_listening()


def break_events(service):
    sink = EventSink()
    sink.on_effects = failing
    service.engine.delivery.event_sinks.insert(0, sink)
    service.engine.delivery.refresh_listening()


def break_timer(service):
    service.engine.timer.on_call.append(failing)


def break_write(service):
    log = service.persistence.persistence.log
    take = log.take
    log.take = lambda: failing(take())


@pytest.mark.interpreted
@pytest.mark.medium_after_first
@pytest.mark.parametrize("fast_endpoint", ["yes", "no"])
@pytest.mark.parametrize("damage", [break_sink, break_turn, break_listener, break_events, break_timer, break_write])
@pytest_twisted.ensureDeferred
async def test_the_service_stops_without_a_reply_or_a_snapshot(servers, damage, fast_endpoint):
    service = await servers.start(servers.new(appendonly="yes", save="3600 1", fast_endpoint=fast_endpoint))
    reasons = []
    service.on_fatal = reasons.append
    client = await servers.connect(service)
    await client.set("k", "acknowledged")
    damage(service)
    with pytest.raises(txredisapi.ConnectionError):
        await client.set("k", "lost")
    assert len(reasons) == 1 and not service.running
    assert not (servers.folder / "dump.rdb").exists()
    client = await servers.connect(await servers.start(servers.new(appendonly="yes")))
    assert await client.get("k") == "acknowledged"


@pytest.mark.interpreted
@pytest_twisted.ensureDeferred
async def test_a_sync_that_raises_a_defect_does_not_hold_replies_for_ever(servers):
    service = await servers.start(servers.new(appendonly="yes", appendfsync="always"))
    client = await servers.connect(service)
    service.persistence.persistence.disk.sync = failing
    with pytest.raises(txredisapi.ConnectionError):
        await client.set("k", "v")
    assert not service.running


@pytest.mark.interpreted
@pytest_twisted.ensureDeferred
async def test_a_port_stays_open_after_a_defect(servers):
    service = await servers.start(servers.new(unixsocket="s"))
    (port,) = service.ports.unix
    port._accept = lambda: failing(vars(port).pop("_accept"))
    client = await servers.connect(service, "unix")
    assert await client.ping() == "PONG"
