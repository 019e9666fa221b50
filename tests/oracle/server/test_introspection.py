"""CLIENT, LATENCY, MEMORY, SLOWLOG, COMMANDLOG and the statistics of INFO, compared with real servers."""

import re

import pytest

from oracle.comparison import Peer
from oracle.wire import Command, script


def test_refusals_of_client_commands_agree_with_redis(redis8_oracle: Peer) -> None:
    words: list[str | Command] = [
        *script(
            """
            CLIENT LIST x|CLIENT LIST TYPE|CLIENT LIST TYPE foo|CLIENT LIST TYPE replica|CLIENT LIST ID|CLIENT LIST ID x
            CLIENT LIST ID 0|CLIENT LIST ID 99999 88888|CLIENT KILL|CLIENT KILL 1.1.1.1:1|CLIENT KILL ID|CLIENT KILL ID x
            CLIENT KILL ID 0|CLIENT KILL ID 999999|CLIENT KILL TYPE foo|CLIENT KILL USER nosuch|CLIENT KILL SKIPME maybe
            CLIENT KILL ADDR 1:1 SKIPME yes|CLIENT KILL FOO bar|CLIENT NO-EVICT maybe|CLIENT NO-EVICT on|CLIENT NO-EVICT off
            CLIENT UNBLOCK 99999|CLIENT UNBLOCK x|CLIENT UNBLOCK 99999 foo|CLIENT SETNAME ab|CLIENT GETNAME|CLIENT REPLY foo
            CLIENT PAUSE x|CLIENT PAUSE -1|CLIENT PAUSE 1 foo|CLIENT PAUSE 0 WRITE|CLIENT UNPAUSE|CLIENT NOSUCH|CLIENT
            """
        ),
        [b"CLIENT", b"SETNAME", b"a b"],
    ]
    redis8_oracle.compare(words)


def test_client_list_filters_agree_with_valkey(valkey_oracle: Peer) -> None:
    """Compares which clients each filter returns, because client ids differ."""
    words = script(
        """
        CLIENT LIST NOT-TYPE pubsub|CLIENT LIST NOT-USER default|CLIENT LIST NOT-FLAGS x|CLIENT LIST NOT-FLAGS N|CLIENT LIST FLAGS N
        CLIENT LIST NOT-MAXAGE 5|CLIENT LIST NOT-IDLE 5|CLIENT LIST NOT-SKIPME yes|CLIENT LIST FLAGS xyz|CLIENT LIST FLAGS ?
        CLIENT LIST CAPA x|CLIENT LIST NOT-CAPA r|CLIENT LIST CAPA r|CLIENT LIST DB x|CLIENT LIST DB 99|CLIENT LIST DB -1
        CLIENT LIST NOT-DB 0|CLIENT LIST DB 0|CLIENT LIST IDLE x|CLIENT LIST IDLE 0|CLIENT LIST MAXAGE -1|CLIENT LIST NAME me
        CLIENT LIST NOT-NAME me|CLIENT LIST NOT-NAME other|CLIENT LIST IP 127.0.0.1|CLIENT LIST NOT-IP 127.0.0.1|CLIENT LIST NOT-FOO x
        CLIENT LIST LIB-NAME x|CLIENT LIST NOT-LIB-NAME x|CLIENT LIST NOT-ID 999999|CLIENT LIST ID 999999|CLIENT LIST USER nosuch
        """
    )

    def left(reply: bytes) -> bytes:
        return b"%d" % len(re.findall(rb"name=me ", reply)) if reply[:1] == b"$" else reply

    valkey_oracle.compare(["CLIENT SETNAME me", *words], normalise={b"CLIENT": left})


def test_latency_memory_and_slowlog_agree_with_redis(redis8_oracle: Peer) -> None:
    redis8_oracle.compare(
        script(
            """
            LATENCY FOO|LATENCY RESET|LATENCY LATEST|LATENCY HISTORY foo|LATENCY GRAPH foo|LATENCY RESET foo
            LATENCY HISTOGRAM nosuch|LATENCY LATEST x|LATENCY|MEMORY USAGE|MEMORY USAGE nokey|SET k v|MEMORY USAGE k SAMPLES
            MEMORY USAGE k SAMPLES x|MEMORY USAGE k SAMPLES -1|MEMORY USAGE k FOO 1|MEMORY FOO|MEMORY|SLOWLOG RESET|SLOWLOG GET x
            SLOWLOG GET -2|SLOWLOG GET 1 2|SLOWLOG FOO|SLOWLOG LEN|SLOWLOG GET|SLOWLOG LEN x|OBJECT FREQ k|OBJECT IDLETIME k
            """
        )
    )
    redis8_oracle.compare(
        ["SET k v", "MEMORY STATS"], normalise={b"MEMORY": lambda reply: b"" if reply[:1] == b"*" else reply}
    )


def test_the_fields_of_memory_stats_agree_with_redis(redis8_oracle: Peer) -> None:
    names = []
    for backend in (redis8_oracle.theirs, redis8_oracle.ours):
        connection = backend.connect()
        connection.pipeline([[b"FLUSHALL"], [b"SET", b"k", b"v"]])
        names.append(re.findall(rb"\$\d+\r\n([a-z][^\r]*)\r\n", connection(b"MEMORY", b"STATS")))
        connection.close()
    assert names[0] == names[1]


def test_a_latency_spike_is_reported_as_in_redis(redis8_oracle: Peer) -> None:
    def without_times(reply: bytes) -> bytes:
        """Both servers slept as long as requested, with a difference of a few milliseconds."""
        return re.sub(rb"\d+", b"0", reply)

    redis8_oracle.compare(
        script(
            """
            LATENCY RESET|CONFIG SET latency-monitor-threshold 20|DEBUG SLEEP 0.03|LATENCY LATEST|LATENCY HISTORY command
            LATENCY GRAPH command|LATENCY RESET command foo|LATENCY LATEST|CONFIG SET latency-monitor-threshold 0
            """
        ),
        normalise={b"LATENCY": without_times},
    )


def test_commandlog_agrees_with_valkey(valkey_oracle: Peer) -> None:
    def without_chance(reply: bytes) -> bytes:
        """Entry numbers, times and addresses are removed; sizes and arguments stay."""
        return re.sub(rb":\d+\r\n:\d{10}\r\n|\$\d+\r\n127\.0\.0\.1:\d+\r\n", b"", reply)

    valkey_oracle.compare(
        script(
            """
            RPUSH l aaaaaaaaaa bbbbbbbbbbbbbb|SET k v|CONFIG SET commandlog-reply-larger-than 10 commandlog-request-larger-than 20
            COMMANDLOG RESET large-reply|COMMANDLOG RESET large-request|LRANGE l 0 -1|GET k|PING|ECHO 123456|ECHO 12345
            ECHO 12345678901234567890|COMMANDLOG GET -1 large-reply|COMMANDLOG LEN large-request|COMMANDLOG LEN foo
            COMMANDLOG GET x slow|COMMANDLOG GET -2 slow|COMMANDLOG GET 1 foo|COMMANDLOG FOO|COMMANDLOG GET 1
            CONFIG SET commandlog-reply-larger-than 1048576 commandlog-request-larger-than 1048576
            """
        ),
        normalise={b"COMMANDLOG": without_chance},
    )


@pytest.mark.parametrize("which", ["redis8_oracle", "valkey_oracle"])
def test_command_and_error_statistics_agree_with_real_servers(which: str, request: pytest.FixtureRequest) -> None:
    peer: Peer = request.getfixturevalue(which)
    found = []
    for backend in (peer.theirs, peer.ours):
        connection = backend.connect()
        connection.pipeline([[b"FLUSHALL"], [b"SET", b"k", b"v"], [b"CONFIG", b"RESETSTAT"]])
        for command in script(
            """
            GET k|GET|LPUSH k a|NOSUCH|MULTI|GET k|LPUSH k a|EXEC|MULTI|GET|EXEC|MULTI|EXEC x|CONFIG GET x|CONFIG NOSUCH
            AUTH a b c|AUTH a b|XADD s 0-0 a b|EVALUATE|OBJECT HELP|HGET k f|SUBSCRIBE c|GET k|UNSUBSCRIBE c|CLIENT KILL 1:1
            """
        ):
            connection(*command.encode().split())
        text = connection(b"INFO", b"commandstats", b"errorstats")
        stats = set(re.findall(rb"(cmdstat_\S+?):calls=(\d+),\S*?rejected_calls=(\d+),failed_calls=(\d+)", text))
        found.append((stats, sorted(re.findall(rb"(errorstat_\S+?):count=(\d+)", text))))
        latencies = connection(b"INFO", b"latencystats")
        assert re.search(rb"latency_percentiles_usec_get:p50=\d+\.\d{3},p99=\d+\.\d{3},p99.9=\d+\.\d{3}\r\n", latencies)
        connection.close()
    assert found[0] == found[1]


#: Fields of CLIENT LIST that only Redis 8 shows.
OF_REDIS_8 = b"io-thread omem-shared omem-unshared read-events avg-pipeline-len-sum avg-pipeline-len-cnt".split()


@pytest.mark.parametrize(("server", "unknown"), [("valkey_oracle", OF_REDIS_8), ("redis8_oracle", [b"capa"])])
def test_the_fields_of_client_list_agree_with_real_servers(
    request: pytest.FixtureRequest, server: str, unknown: list[bytes]
) -> None:
    """Compares the fields that both servers have, in their order."""
    peer: Peer = request.getfixturevalue(server)
    lines = []
    for backend in (peer.theirs, peer.ours):
        connection = backend.connect()
        connection(b"CLIENT", b"SETNAME", b"somebody")
        fields = re.findall(rb"([a-z-]+)=(\S*)", connection(b"CLIENT", b"INFO"))
        steady = {
            b"name",
            b"flags",
            b"db",
            b"sub",
            b"psub",
            b"ssub",
            b"multi",
            b"watch",
            b"cmd",
            b"user",
            b"redir",
            b"resp",
        }
        lines.append([(name, value if name in steady else b"") for name, value in fields if name not in unknown])
        connection.close()
    assert lines[0] == lines[1]


FLAGS: list[tuple[list[str], bytes]] = [
    ([], b"N"),
    (["MULTI"], b"x"),
    (["SUBSCRIBE a"], b"P"),
    (["CLIENT TRACKING ON"], b"t"),
    (["CLIENT TRACKING ON BCAST"], b"tB"),
    (["CLIENT NO-EVICT ON"], b"e"),
    (["MONITOR"], b"O"),
    (["WATCH k", "SET k v"], b"d"),
]


@pytest.mark.parametrize(("commands", "letters"), FLAGS, ids=[letters.decode() for _, letters in FLAGS])
def test_the_flags_of_a_client_agree_with_redis(redis8_oracle: Peer, commands: list[str], letters: bytes) -> None:
    for backend in (redis8_oracle.theirs, redis8_oracle.ours):
        client, other = backend.connect(), backend.connect()
        number = client(b"CLIENT", b"ID")[1:-2]
        for command in commands:
            client(*command.encode().split())
        line = other(b"CLIENT", b"LIST", b"ID", number)
        assert re.search(rb" flags=(\w+) ", line)[1] == letters  # type: ignore[index]
        client.close()
        other.close()
        backend.settle()


def test_client_no_touch_agrees_with_valkey(valkey_oracle: Peer) -> None:
    """With these settings OBJECT FREQ counts every access, so no time has to pass."""
    valkey_oracle.compare(
        script(
            """
            CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0 lfu-decay-time 0
            SET k v|GET k|OBJECT FREQ k|CLIENT NO-TOUCH ON|GET k|OBJECT FREQ k|STRLEN k
            MULTI|GET k|EXEC|OBJECT FREQ k|SET k w|OBJECT FREQ k|APPEND k x|OBJECT FREQ k|SET new v
            OBJECT FREQ new|TOUCH k|OBJECT FREQ k|MULTI|GET k|TOUCH k|EXEC|OBJECT FREQ k
            GET k|GET|NOSUCH|CLIENT NO-TOUCH maybe|OBJECT FREQ k|CLIENT NO-TOUCH OFF|GET k|OBJECT FREQ k
            CONFIG SET maxmemory-policy noeviction lfu-log-factor 10 lfu-decay-time 1
            """
        )
    )
