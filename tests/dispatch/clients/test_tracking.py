"""Client-side caching: which invalidations a client receives, and what tracking costs other clients."""

from config.building import config_with
from miniredis.testing.memory import MemoryClient, MemoryServer


def invalidation(*keys: bytes) -> bytes:
    body = b"".join(b"$%d\r\n%b\r\n" % (len(key), key) for key in keys)
    return b">2\r\n$10\r\ninvalidate\r\n*%d\r\n%b" % (len(keys), body)


def caching_client(server: MemoryServer, *options: bytes) -> MemoryClient:
    client = server.connect()
    client.call(b"HELLO", b"3")
    assert client.call(b"CLIENT", b"TRACKING", b"ON", *options) == b"+OK\r\n"
    return client


def test_a_reader_receives_one_invalidation_for_a_changed_key(server):
    reader, writer = caching_client(server), server.connect()
    reader.call(b"GET", b"k")
    writer.call(b"SET", b"k", b"1")
    assert reader.received() == invalidation(b"k")
    writer.call(b"SET", b"k", b"2")
    assert reader.received() == b""


def test_all_readers_of_a_key_receive_its_invalidation(server):
    readers = [caching_client(server) for _ in range(3)]
    for reader in readers * 2:
        reader.call(b"MGET", b"k", b"l")
    tracking = server.engine.tracking
    assert (tracking.readers.size(), tracking.items) == (2, 6)
    server.connect().call(b"SET", b"k", b"1")
    assert [reader.received() for reader in readers] == [invalidation(b"k")] * 3
    tracking._check()
    assert (tracking.readers.size(), tracking.items) == (1, 3)


def test_clients_that_left_or_changed_to_broadcasting_receive_nothing(server):
    gone, changed, stays = caching_client(server), caching_client(server), caching_client(server)
    for client in (gone, changed, stays):
        client.call(b"GET", b"k")
    gone.disconnect()
    changed.call(b"CLIENT", b"TRACKING", b"OFF")
    changed.call(b"CLIENT", b"TRACKING", b"ON", b"BCAST", b"PREFIX", b"other")
    server.connect().call(b"SET", b"k", b"1")
    assert gone.received() == changed.received() == b""
    assert stays.received() == invalidation(b"k")


def test_an_expired_key_is_invalidated(server):
    reader = caching_client(server)
    server.connect().call(b"SET", b"k", b"1", b"PX", b"50")
    reader.call(b"GET", b"k")
    server.advance(0.1)
    server.connect().call(b"GET", b"k")
    assert reader.received() == invalidation(b"k")


def test_a_read_of_an_expired_key_is_tracked(server):
    """The key is tracked after the command has deleted it: a later write must be reported."""
    reader, writer = caching_client(server), server.connect()
    writer.call(b"SET", b"k", b"1", b"PX", b"50")
    server.advance(0.1)
    assert reader.call(b"GET", b"k") == b"_\r\n"
    writer.call(b"SET", b"k", b"2")
    assert reader.received() == invalidation(b"k")


def test_evicted_keys_are_invalidated() -> None:
    server = MemoryServer(config_with(maxmemory_policy=b"allkeys-random"))
    reader, writer = caching_client(server), server.connect()
    for number in range(10):
        writer.call(b"SET", b"k%d" % number, b"x" * 100)
        reader.call(b"GET", b"k%d" % number)
    writer.call(b"CONFIG", b"SET", b"maxmemory", b"1")
    writer.call(b"SET", b"more", b"x")
    assert reader.received().count(b"invalidate") == 10


def test_a_flush_invalidates_everything(server):
    reader, broadcasting = caching_client(server), caching_client(server, b"BCAST", b"PREFIX", b"a")
    reader.call(b"GET", b"k")
    server.connect().call(b"FLUSHDB")
    assert reader.received() == broadcasting.received() == b">2\r\n$10\r\ninvalidate\r\n_\r\n"
    assert server.engine.tracking.items == 0


def test_a_clients_own_changes_are_invalidated_after_the_reply(server):
    client = caching_client(server)
    client.call(b"GET", b"k")
    assert client.call(b"SET", b"k", b"1") == b"+OK\r\n" + invalidation(b"k")
    assert client.call(b"FLUSHALL") == b"+OK\r\n>2\r\n$10\r\ninvalidate\r\n_\r\n"


def test_a_served_blpop_receives_its_reply_after_invalidations(server):
    client, other = caching_client(server), server.connect()
    client.call(b"BLPOP", b"l", b"0")
    other.call(b"CLIENT", b"TRACKING", b"ON")
    # Track the blocked client as a reader of the list.
    server.engine.tracking._note_reader(b"l", client.session.id)
    other.call(b"MULTI")
    other.call(b"RPUSH", b"l", b"a")
    other.call(b"EXEC")
    assert client.received().endswith(b"*2\r\n$1\r\nl\r\n$1\r\na\r\n")


def test_tracking_options_can_change_before_pending_invalidations_are_sent(server):
    client = caching_client(server)
    client.call(b"GET", b"k")
    client.call(b"MULTI")
    client.call(b"SET", b"k", b"1")
    client.call(b"CLIENT", b"TRACKING", b"ON", b"NOLOOP")
    assert client.call(b"EXEC") == b"*2\r\n+OK\r\n+OK\r\n" + invalidation(b"k")
    client.call(b"GET", b"k")
    assert client.call(b"SET", b"k", b"1") == b"+OK\r\n"


def test_invalidations_are_sent_after_client_reply_off(server):
    client = caching_client(server)
    client.call(b"GET", b"k")
    client.call(b"CLIENT", b"REPLY", b"OFF")
    assert client.call(b"SET", b"k", b"1") == invalidation(b"k")


def test_tracking_table_max_keys_bounds_the_table_of_readers() -> None:
    server = MemoryServer(config_with(tracking_table_max_keys=b"10"))
    reader, other = caching_client(server), caching_client(server)
    told = b""
    for number in range(50):
        told += reader.call(b"GET", b"k%d" % number) + reader.received()
        told += other.call(b"GET", b"k%d" % number)
        assert server.engine.tracking.readers.size() <= 10
    server.engine.tracking._check()
    assert told.count(b"invalidate") >= 40
    server.engine.config.assign("tracking-table-max-keys", b"0")
    for number in range(50):
        reader.call(b"GET", b"k%d" % number)
    assert server.engine.tracking.readers.size() == 50


def test_broadcasts_are_sent_together_at_the_end_of_a_turn(server):
    all_keys = caching_client(server, b"BCAST")
    some = caching_client(server, b"BCAST", b"NOLOOP", b"PREFIX", b"user:", b"PREFIX", b"u2")
    writer = server.connect()
    writer.send(b"SET user:2 x\r\nSET user:1 y\r\nSET z 1\r\nSET u2 1\r\nSET z 2\r\n")
    assert all_keys.received() == invalidation(b"u2", b"user:1", b"user:2", b"z")
    assert some.received() == invalidation(b"u2") + invalidation(b"user:1", b"user:2")
    server.engine.tracking._check()
    some.call(b"SET", b"user:1", b"own")
    assert some.received() == b""
    some.disconnect()
    all_keys.disconnect()
    assert server.engine.tracking.prefixes == {}
    assert not server.engine.effects.active


def test_a_client_with_noloop_is_notified_if_another_one_changes_its_key_as_well(server):
    client = caching_client(server, b"BCAST", b"NOLOOP")
    other = server.connect()
    tracking = server.engine.tracking
    for sessions, expected in (
        ((client.session, other.session), invalidation(b"k")),
        ((other.session, client.session), b""),
    ):
        for session in sessions:
            server.engine.execute(session, [b"SET", b"k", b"v"])
        tracking.broadcast()
        server.run_woken()
        assert client.received() == expected


def test_a_broken_redirection_is_reported(server):
    receiver = server.connect()
    client = caching_client(server, b"REDIRECT", b"%d" % receiver.session.id)
    receiver.call(b"SUBSCRIBE", b"__redis__:invalidate")
    writer = server.connect()
    client.call(b"GET", b"k")
    writer.call(b"SET", b"k", b"1")
    assert receiver.received() == b"*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\nk\r\n"
    writer.call(b"FLUSHALL")
    assert receiver.received() == b"*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n"
    receiver.disconnect()
    client.call(b"GET", b"k")
    writer.call(b"SET", b"k", b"2")
    assert client.received() == b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % receiver.session.id
    assert b"flags=tR" in client.call(b"CLIENT", b"INFO")
    assert b"broken_redirect" in client.call(b"CLIENT", b"TRACKINGINFO")
    writer.call(b"FLUSHALL")
    client.received()
    quiet = server.connect()
    quiet.call(b"CLIENT", b"TRACKING", b"ON", b"REDIRECT", b"%d" % writer.session.id)
    writer.disconnect()
    quiet.call(b"GET", b"k")
    assert quiet.call(b"FLUSHALL") == b"+OK\r\n"


def test_a_resp2_client_without_redirection_receives_nothing(server, client):
    client.call(b"CLIENT", b"TRACKING", b"ON")
    client.call(b"GET", b"k")
    server.connect().call(b"SET", b"k", b"1")
    assert client.received() == b""


def test_without_tracking_clients_no_changes_are_collected(server):
    client = caching_client(server)
    client.call(b"GET", b"k")
    assert server.engine.effects.active
    client.call(b"RESET")
    assert not server.engine.effects.active
    assert server.engine.tracking.readers.size() == 0
    assert client.session.gates == 0


def test_info_counts_tracking_clients_keys_items_and_prefixes(server):
    for client in (caching_client(server), caching_client(server)):
        client.call(b"MGET", b"a", b"b")
    caching_client(server, b"BCAST", b"PREFIX", b"x", b"PREFIX", b"y")
    text = server.connect().call(b"INFO", b"clients", b"stats")
    assert b"tracking_clients:3\r\n" in text
    assert b"tracking_total_keys:2\r\ntracking_total_items:4\r\ntracking_total_prefixes:2\r\n" in text


def test_invalid_tracking_options_are_refused(client):
    def tracking(text: str) -> bytes:
        return client.call(b"CLIENT", b"TRACKING", *text.encode().split())

    assert tracking("ON REDIRECT 1 REDIRECT 1").startswith(b"-ERR A client can only redirect to a single")
    assert tracking("ON REDIRECT x") == b"-ERR value is not an integer or out of range\r\n"
    assert tracking("ON REDIRECT 77") == b"-ERR The client ID you want redirect to does not exist\r\n"
    assert tracking("ON PREFIX a") == b"-ERR PREFIX option requires BCAST mode to be enabled\r\n"
    assert tracking("ON BCAST OPTIN") == b"-ERR OPTIN and OPTOUT are not compatible with BCAST\r\n"
    assert tracking("ON OPTIN OPTOUT") == b"-ERR You can't specify both OPTIN mode and OPTOUT mode\r\n"
    assert tracking("ON FOO") == tracking("MAYBE") == b"-ERR syntax error\r\n"
    assert b"another provided prefix 'ab'" in tracking("ON BCAST PREFIX a PREFIX ab")
    assert tracking("ON BCAST PREFIX a PREFIX b") == b"+OK\r\n"
    assert b"an existing prefix 'b'" in tracking("ON BCAST PREFIX bc")
    assert tracking("ON").startswith(b"-ERR You can't switch BCAST mode on/off before")
    assert client.call(b"CLIENT", b"TRACKINGINFO").endswith(b"*2\r\n$1\r\na\r\n$1\r\nb\r\n")
    assert tracking("OFF") == tracking("OFF") == b"+OK\r\n"
    assert client.call(b"CLIENT", b"CACHING", b"YES").startswith(b"-ERR CLIENT CACHING can be called only when")
    assert client.call(b"CLIENT", b"GETREDIR") == b":-1\r\n"


def test_optin_and_optout_track_the_reads_chosen_by_client_caching(server):
    client, writer = caching_client(server, b"OPTIN"), server.connect()
    client.call(b"GET", b"a")
    client.call(b"CLIENT", b"CACHING", b"YES")
    assert b"caching-yes" in client.call(b"CLIENT", b"TRACKINGINFO")
    client.call(b"GET", b"b")
    client.call(b"GET", b"c")
    writer.call(b"MSET", b"a", b"1", b"b", b"1", b"c", b"1")
    assert client.received() == invalidation(b"b")
    assert client.call(b"CLIENT", b"CACHING", b"NO").startswith(b"-ERR CLIENT CACHING NO is only valid when")
    assert client.call(b"CLIENT", b"TRACKING", b"ON", b"OPTOUT").startswith(b"-ERR You can't switch OPTIN/OPTOUT")
    client.call(b"CLIENT", b"TRACKING", b"OFF")
    client.call(b"CLIENT", b"TRACKING", b"ON", b"OPTOUT", b"NOLOOP")
    assert client.call(b"CLIENT", b"CACHING", b"YES").startswith(b"-ERR CLIENT CACHING YES is only valid when")
    assert client.call(b"CLIENT", b"CACHING", b"MAYBE") == b"-ERR syntax error\r\n"
    client.call(b"CLIENT", b"CACHING", b"NO")
    assert b"caching-no" in client.call(b"CLIENT", b"TRACKINGINFO")
    client.call(b"GET", b"a")
    client.call(b"GET", b"b")
    writer.call(b"MSET", b"a", b"1", b"b", b"1")
    assert client.received() == invalidation(b"b")


def test_reads_of_a_broadcasting_client_are_not_tracked(server):
    client = caching_client(server, b"BCAST", b"PREFIX", b"a")
    client.call(b"GET", b"k")
    client.call(b"SET", b"k", b"v")
    client.call(b"SET", b"a", b"v")
    assert server.engine.tracking.readers.size() == 0
    client.call(b"CLIENT", b"TRACKING", b"OFF")
    assert b"$3\r\noff\r\n" in client.call(b"CLIENT", b"TRACKINGINFO")


def test_repeated_reads_of_a_key_are_tracked_once_for_each_client(server):
    one, other = caching_client(server), caching_client(server)
    for client in (one, one, other, one, other):
        client.call(b"GET", b"k")
    assert server.engine.tracking.items == 2
    server.engine.tracking._check()


def test_further_prefixes_add_to_the_earlier_ones(server):
    client = caching_client(server, b"BCAST", b"PREFIX", b"a")
    client.call(b"CLIENT", b"TRACKING", b"ON", b"BCAST", b"PREFIX", b"b")
    server.connect().send(b"MSET a 1 b 1 c 1\r\n")
    assert client.received() == invalidation(b"a") + invalidation(b"b")


def test_a_script_tracks_the_keys_that_it_reads_and_not_those_that_it_declares(server):
    client = caching_client(server)
    client.call(b"EVAL_RO", b"redis.call('GET', 'read')", b"1", b"declared")
    server.connect().send(b"MSET read 1 declared 1\r\n")
    assert client.received() == invalidation(b"read")
