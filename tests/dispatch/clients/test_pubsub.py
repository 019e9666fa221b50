"""Channels: which clients receive which messages, in both protocols."""


def test_a_message_reaches_the_subscribers_of_its_channel(server):
    listener, speaker = server.connect(), server.connect()
    assert listener.call(b"SUBSCRIBE", b"news") == b"*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n"
    assert speaker.call(b"PUBLISH", b"news", b"hi") == b":1\r\n"
    assert listener.received() == b"*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$2\r\nhi\r\n"
    server.engine.pubsub._check()


def test_a_pattern_subscriber_receives_messages_of_matching_channels(server):
    listener, speaker = server.connect(), server.connect()
    listener.call(b"PSUBSCRIBE", b"n*")
    assert speaker.call(b"PUBLISH", b"news", b"hi") == b":1\r\n"
    assert listener.received() == b"*4\r\n$8\r\npmessage\r\n$2\r\nn*\r\n$4\r\nnews\r\n$2\r\nhi\r\n"
    assert speaker.call(b"PUBSUB", b"NUMPAT") == b":1\r\n"
    assert listener.call(b"PUNSUBSCRIBE") == b"*3\r\n$12\r\npunsubscribe\r\n$2\r\nn*\r\n:0\r\n"
    assert speaker.call(b"PUBLISH", b"news", b"hi") == b":0\r\n"


def test_resp3_subscribers_receive_pushes_and_can_run_any_command(server):
    listener, speaker = server.connect(), server.connect()
    listener.call(b"HELLO", b"3")
    assert listener.call(b"SUBSCRIBE", b"c") == b">3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"
    speaker.call(b"PUBLISH", b"c", b"m")
    assert listener.received() == b">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n"
    assert listener.call(b"GET", b"k") == b"_\r\n"


MESSAGE = b">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n"


def test_a_message_to_oneself_follows_the_reply(client, other):
    client.call(b"HELLO", b"3")
    client.call(b"SUBSCRIBE", b"c")
    assert client.call(b"PUBLISH", b"c", b"m") == b":1\r\n" + MESSAGE
    client.call(b"MULTI")
    client.call(b"PUBLISH", b"c", b"m")
    client.call(b"PING")
    assert client.call(b"EXEC") == b"*2\r\n:1\r\n+PONG\r\n" + MESSAGE
    assert client.call(b"EVAL", b"return redis.call('PUBLISH', 'c', 'm')", b"0") == b":1\r\n" + MESSAGE
    other.call(b"PUBLISH", b"c", b"m")
    assert client.received() == MESSAGE


def test_a_blocked_or_paused_subscriber_receives_messages_at_once(server, client, other):
    client.call(b"HELLO", b"3")
    client.call(b"SUBSCRIBE", b"c")
    assert client.call(b"BLPOP", b"l", b"0") == b""
    other.call(b"PUBLISH", b"c", b"m")
    assert client.received() == MESSAGE
    other.call(b"RPUSH", b"l", b"a")
    client.received()
    other.call(b"CLIENT", b"PAUSE", b"1000", b"WRITE")
    assert client.call(b"BLPOP", b"l", b"0") == b""
    server.advance(2)  # now it is blocked
    other.call(b"PUBLISH", b"c", b"m")
    assert client.received() == MESSAGE
    other.call(b"RPUSH", b"l", b"a")
    assert client.received() == b"*2\r\n$1\r\nl\r\n$1\r\na\r\n"
    other.call(b"CLIENT", b"PAUSE", b"1000", b"ALL")
    assert client.call(b"PUBLISH", b"c", b"m") == b""
    server.advance(2)
    assert client.received() == b":1\r\n" + MESSAGE


def test_no_message_is_kept_when_a_command_ends_the_subscription(client, other):
    client.call(b"HELLO", b"3")
    client.call(b"SUBSCRIBE", b"c")
    client.call(b"MULTI")
    client.call(b"PUBLISH", b"c", b"m")
    client.call(b"UNSUBSCRIBE", b"c")
    assert MESSAGE in client.call(b"EXEC")
    client.call(b"SUBSCRIBE", b"c")
    assert client.call(b"RESET") == b"+RESET\r\n"
    client.call(b"HELLO", b"3")
    client.call(b"SUBSCRIBE", b"c")
    other.call(b"PUBLISH", b"c", b"m")
    assert client.received() == MESSAGE


def test_resp2_subscribers_can_run_only_subscription_commands(server):
    listener = server.connect()
    listener.call(b"SUBSCRIBE", b"c")
    assert listener.call(b"GET", b"k").startswith(b"-ERR Can't execute 'get'")
    assert listener.call(b"PING") == b"*2\r\n$4\r\npong\r\n$0\r\n\r\n"
    assert listener.call(b"UNSUBSCRIBE") == b"*3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:0\r\n"
    assert listener.call(b"UNSUBSCRIBE") == b"*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n"
    assert listener.call(b"GET", b"k") == b"$-1\r\n"


def test_shard_channels_are_separate_from_channels(server):
    listener, speaker = server.connect(), server.connect()
    listener.call(b"SSUBSCRIBE", b"c")
    assert speaker.call(b"PUBLISH", b"c", b"m") == b":0\r\n"
    assert speaker.call(b"SPUBLISH", b"c", b"m") == b":1\r\n"
    assert listener.received() == b"*3\r\n$8\r\nsmessage\r\n$1\r\nc\r\n$1\r\nm\r\n"
    assert speaker.call(b"PUBSUB", b"SHARDCHANNELS") == b"*1\r\n$1\r\nc\r\n"
    assert speaker.call(b"PUBSUB", b"SHARDNUMSUB", b"c") == b"*2\r\n$1\r\nc\r\n:1\r\n"
    assert listener.call(b"SUNSUBSCRIBE") == b"*3\r\n$12\r\nsunsubscribe\r\n$1\r\nc\r\n:0\r\n"


def test_disconnecting_and_reset_end_subscriptions(server):
    first, second, asker = server.connect(), server.connect(), server.connect()
    for client in (first, second):
        client.call(b"SUBSCRIBE", b"c")
        client.call(b"PSUBSCRIBE", b"*")
        client.call(b"SSUBSCRIBE", b"s")
    assert asker.call(b"PUBSUB", b"NUMSUB", b"c") == b"*2\r\n$1\r\nc\r\n:2\r\n"
    first.disconnect()
    assert second.call(b"RESET") == b"+RESET\r\n"
    assert asker.call(b"PUBSUB", b"CHANNELS", b"*") == b"*0\r\n"
    server.engine.pubsub._check()


def test_notify_keyspace_events_selects_the_published_classes(server):
    listener, writer = server.connect(), server.connect()
    writer.call(b"CONFIG", b"SET", b"notify-keyspace-events", b"KE$")
    listener.call(b"PSUBSCRIBE", b"__key*")
    writer.call(b"SET", b"k", b"v")
    writer.call(b"RPUSH", b"l", b"v")
    assert listener.received().count(b"pmessage") == 2
    writer.call(b"CONFIG", b"SET", b"notify-keyspace-events", b"")
    writer.call(b"SET", b"k", b"v")
    assert listener.received() == b""


def test_pubsub_channels_takes_at_most_one_pattern(client):
    assert client.call(b"PUBSUB", b"CHANNELS", b"a", b"b").startswith(b"-ERR unknown subcommand or wrong number")


def test_subscriptions_are_confirmed_after_client_reply_off(client):
    client.call(b"CLIENT", b"REPLY", b"OFF")
    assert client.call(b"SUBSCRIBE", b"a") == b"*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n"
    assert client.call(b"PING") == b""
    assert client.call(b"UNSUBSCRIBE") == b"*3\r\n$11\r\nunsubscribe\r\n$1\r\na\r\n:0\r\n"
    assert client.call(b"UNSUBSCRIBE") == b"*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n"
    for command in (b"MULTI", b"PING", b"PSUBSCRIBE p", b"PING"):
        assert client.call(*command.split()) == b""
    assert client.call(b"EXEC") == b"*3\r\n$10\r\npsubscribe\r\n$1\r\np\r\n:1\r\n"


def test_ssubscribe_is_refused_within_a_transaction(client):
    client.call(b"MULTI")
    client.call(b"SSUBSCRIBE", b"a")
    assert client.call(b"EXEC") == b"*1\r\n-ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client\r\n"
    assert client.call(b"GET", b"k") == b"$-1\r\n"
