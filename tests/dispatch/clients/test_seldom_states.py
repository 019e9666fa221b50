"""Watched keys that clients share, and pauses that some clients pass."""

from miniredis.dispatch.postponing.pause import FOR_SLOT_MIGRATION


def test_a_key_stays_watched_when_another_client_stops_watching_it(server):
    one, other = server.connect(), server.connect()
    one.call(b"WATCH", b"key")
    other.call(b"WATCH", b"key")
    other.call(b"UNWATCH")
    other.call(b"SET", b"key", b"1")
    one.call(b"MULTI")
    assert one.call(b"EXEC") == b"*-1\r\n"


def test_slots_arrive_during_the_pause_for_slots_that_leave(server):
    sender, other = server.connect(), server.connect()
    sender.session.takes_slots = True
    server.engine.pause.begin(1000, writes_only=True, reason=FOR_SLOT_MIGRATION)
    assert sender.call(b"SET", b"key", b"1") == b"+OK\r\n"
    assert other.call(b"SET", b"key", b"2") == b""
