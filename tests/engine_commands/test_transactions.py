"""MULTI, EXEC, WATCH: Redis's rules."""

from miniredis.testing.memory import MemoryServer


def test_exec_runs_the_queued_commands(client):
    assert client.call(b"MULTI") == b"+OK\r\n"
    assert client.call(b"SET", b"k", b"1") == b"+QUEUED\r\n"
    assert client.call(b"INCR", b"k") == b"+QUEUED\r\n"
    assert client.call(b"EXEC") == b"*2\r\n+OK\r\n:2\r\n"


def test_exec_aborts_after_a_command_was_refused(client):
    client.call(b"MULTI")
    assert client.call(b"NOPE").startswith(b"-ERR unknown command")
    assert client.call(b"EXEC") == b"-EXECABORT Transaction discarded because of previous errors.\r\n"


def test_exec_continues_after_a_command_fails(client):
    client.call(b"SET", b"k", b"text")
    client.call(b"MULTI")
    client.call(b"INCR", b"k")
    client.call(b"SET", b"k", b"1")
    assert client.call(b"EXEC") == b"*2\r\n-ERR value is not an integer or out of range\r\n+OK\r\n"


def test_transaction_commands_out_of_order_are_errors(client):
    assert client.call(b"EXEC") == b"-ERR EXEC without MULTI\r\n"
    assert client.call(b"DISCARD") == b"-ERR DISCARD without MULTI\r\n"
    client.call(b"MULTI")
    assert client.call(b"MULTI") == b"-ERR MULTI calls can not be nested\r\n"
    assert client.call(b"WATCH", b"k") == b"-ERR WATCH inside MULTI is not allowed\r\n"
    assert client.call(b"DISCARD") == b"+OK\r\n"


def test_exec_aborts_if_a_watched_key_changed(client, other):
    client.call(b"WATCH", b"k")
    other.call(b"SET", b"k", b"1")
    client.call(b"MULTI")
    client.call(b"GET", b"k")
    assert client.call(b"EXEC") == b"*-1\r\n"


def test_exec_runs_after_unwatch_though_the_key_changed(client, other):
    client.call(b"WATCH", b"k")
    other.call(b"SET", b"k", b"1")
    client.call(b"UNWATCH")
    client.call(b"MULTI")
    assert client.call(b"EXEC") == b"*0\r\n"


def test_exec_aborts_if_a_watched_key_was_flushed_swapped_or_deleted() -> None:
    for change in ([b"FLUSHALL"], [b"SWAPDB", b"0", b"1"], [b"DEL", b"k"]):
        server = MemoryServer()
        client, other = server.connect(), server.connect()
        client.call(b"SET", b"k", b"1")
        client.call(b"WATCH", b"k")
        other.call(*change)
        client.call(b"MULTI")
        assert client.call(b"EXEC") == b"*-1\r\n", change
    server = MemoryServer()
    client = server.connect()
    client.call(b"SET", b"k", b"1", b"PX", b"100")
    client.call(b"WATCH", b"k")
    server.advance(1)
    client.call(b"MULTI")
    assert client.call(b"EXEC") == b"*-1\r\n"


def test_blocked_clients_are_served_in_order_with_one_element_each(server):
    waiting = [server.connect() for _ in range(100)]
    for client in waiting:
        client.call(b"BLPOP", b"l", b"0")
    pusher = server.connect()
    pusher.call(b"RPUSH", b"l", b"a", b"b")
    assert waiting[0].received() == b"*2\r\n$1\r\nl\r\n$1\r\na\r\n"
    assert waiting[1].received() == b"*2\r\n$1\r\nl\r\n$1\r\nb\r\n"
    assert waiting[2].received() == b""
    server.engine.clients.waiting._check()


def test_xgroup_destroy_wakes_consumers_but_does_not_modify_the_key(server):
    client, watching, tracking, blocked = (server.connect() for _ in range(4))
    client.call(b"XGROUP", b"CREATE", b"x", b"g", b"$", b"MKSTREAM")
    watching.call(b"WATCH", b"x")
    tracking.call(b"HELLO", b"3")
    tracking.call(b"CLIENT", b"TRACKING", b"ON", b"BCAST")
    assert blocked.call(b"XREADGROUP", b"GROUP", b"g", b"c", b"BLOCK", b"0", b"STREAMS", b"x", b">") == b""
    assert client.call(b"XGROUP", b"DESTROY", b"x", b"g") == b":1\r\n"
    assert blocked.received().startswith(b"-NOGROUP")
    assert tracking.received() == b""
    watching.call(b"MULTI")
    assert watching.call(b"EXEC") == b"*0\r\n"


def test_settings_of_a_stream_do_not_abort_a_transaction(server):
    client, watching = server.connect(), server.connect()
    client.call(b"XADD", b"x", b"1-1", b"a", b"b")
    watching.call(b"WATCH", b"x")
    assert client.call(b"XCFGSET", b"x", b"IDMP-DURATION", b"10") == b"+OK\r\n"
    watching.call(b"MULTI")
    assert watching.call(b"EXEC") == b"*0\r\n"
