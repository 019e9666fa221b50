"""HOTKEYS: the keys that cause most traffic and use most CPU time; nothing is measured while it is off."""

import pytest

from miniredis.dispatch.stats.hot_keys import HeaviestKeys
from miniredis.resp.encoder import encode_command
from miniredis.testing.memory import MemoryClient, MemoryServer

from cluster.harness import formed, nodes_of
from oracle.grammar import parse


def facts(client: MemoryClient) -> dict[bytes, object]:
    reply = parse(client.call(b"HOTKEYS", b"GET"))
    assert isinstance(reply, list)
    [flat] = reply
    return dict(zip(flat[::2], flat[1::2], strict=True))


def size(*words: bytes) -> int:
    """The bytes of a request and of its +OK."""
    return len(encode_command(list(words)) + b"+OK\r\n")


def test_hot_keys_are_ranked_by_network_bytes(client: MemoryClient) -> None:
    assert client.call(b"HOTKEYS", b"GET") == b"$-1\r\n"
    assert client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET", b"COUNT", b"2") == b"+OK\r\n"
    client.call(b"SET", b"large", b"v" * 1000)
    client.call(b"SET", b"small", b"v")
    client.call(b"MSET", b"half", b"v" * 500, b"other", b"")
    client.call(b"PING")
    found = facts(client)
    sent = size(b"SET", b"large", b"v" * 1000)
    pair = size(b"MSET", b"half", b"v" * 500, b"other", b"")
    assert found[b"by-net-bytes"] == [b"large", sent, b"half", pair // 2]
    small = size(b"SET", b"small", b"v")
    assert found[b"net-bytes-all-commands-all-slots"] == sent + pair + small
    assert found[b"total-net-bytes"] == sent + pair // 2 * 2 + small
    assert found[b"selected-slots"] == [[0, 16383]]
    assert found[b"tracking-active"] == 1
    assert b"by-cpu-time-us" not in found and b"total-cpu-time-user-ms" not in found


def test_hot_keys_are_ranked_by_cpu_time(server, client) -> None:
    client.call(b"HOTKEYS", b"START", b"METRICS", b"2", b"CPU", b"NET")
    engine = server.engine
    session = client.session
    for key, spent_us in ((b"a", 5), (b"b", 700), (b"a", 10)):
        for listener in engine.timer.on_timed:
            listener(session, engine.commands.commands[b"get"], [b"GET", key], spent_us * 1000, None)
    found = facts(client)
    assert found[b"by-cpu-time-us"] == [b"b", 700, b"a", 15]
    assert found[b"all-commands-all-slots-us"] == 715


def test_hotkeys_measures_only_between_start_and_stop(server: MemoryServer, client: MemoryClient) -> None:
    engine = server.engine
    usual_ns = engine.timer.slow_ns
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"CPU")
    assert engine.timer.slow_ns == 0 and engine.timer.on_timed
    assert client.call(b"HOTKEYS", b"STOP") == b"+OK\r\n"
    assert engine.timer.slow_ns == usual_ns and not engine.timer.on_timed
    assert client.call(b"HOTKEYS", b"STOP") == b"$-1\r\n"
    assert facts(client)[b"tracking-active"] == 0
    assert client.call(b"HOTKEYS", b"RESET") == b"+OK\r\n"
    assert client.call(b"HOTKEYS", b"GET") == b"$-1\r\n"


def test_duration_ends_a_hotkeys_session(server: MemoryServer, client: MemoryClient) -> None:
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET", b"DURATION", b"3")
    server.advance(2)
    assert facts(client)[b"collection-duration-ms"] == 2000
    refusal = client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET")
    assert refusal == b"-ERR hotkey tracking session already in progress\r\n"
    assert client.call(b"HOTKEYS", b"RESET") == b"-ERR hotkey tracking session in progress, stop tracking first\r\n"
    server.advance(1)
    found = facts(client)
    assert (found[b"tracking-active"], found[b"collection-duration-ms"]) == (0, 3000)
    server.advance(5)
    assert facts(client)[b"collection-duration-ms"] == 3000
    assert client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET") == b"+OK\r\n"


def test_the_duration_of_a_stopped_session_does_not_end_the_next(server: MemoryServer, client: MemoryClient) -> None:
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET", b"DURATION", b"3")
    client.call(b"HOTKEYS", b"STOP")
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET")
    server.advance(5)
    assert facts(client)[b"tracking-active"] == 1


def test_a_blocked_command_counts_without_its_reply(server: MemoryServer, client: MemoryClient) -> None:
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET")
    assert server.connect().call(b"BLPOP", b"list", b"0") == b""
    assert facts(client)[b"by-net-bytes"] == [b"list", len(encode_command([b"BLPOP", b"list", b"0"]))]


def test_keys_of_queued_commands_count_and_scripts_count_their_named_keys(client: MemoryClient) -> None:
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET")
    client.call(b"MULTI")
    client.call(b"SET", b"in", b"v")
    client.call(b"EXEC")
    client.call(b"EVAL", b"return redis.call('SET', 'hidden', 'v')", b"1", b"named")
    keys = facts(client)[b"by-net-bytes"]
    assert isinstance(keys, list)
    assert set(keys[::2]) == {b"in", b"named"}


def test_sampled_traffic_is_multiplied_by_the_sample_ratio(client: MemoryClient) -> None:
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET", b"SAMPLE", b"10")
    for _ in range(1000):
        client.call(b"GET", b"key")
    found = facts(client)
    assert found[b"sample-ratio"] == 10
    [key, estimated] = found[b"by-net-bytes"]  # type: ignore[misc]
    assert key == b"key" and estimated == found[b"total-net-bytes"]
    exact = found[b"net-bytes-all-commands-all-slots"]
    assert isinstance(exact, int) and exact / 2 < estimated < exact * 2


def test_hotkeys_get_replies_with_a_map_in_resp3(client: MemoryClient) -> None:
    client.call(b"HELLO", b"3")
    client.call(b"HOTKEYS", b"START", b"METRICS", b"2", b"CPU", b"NET")
    assert client.call(b"HOTKEYS", b"GET").startswith(b"*1\r\n%12\r\n$15\r\ntracking-active\r\n:1\r\n")


@pytest.mark.parametrize(
    ("words", "problem"),
    [
        ("", "METRICS parameter is required"),
        ("COUNT 3 NET", "METRICS parameter is required"),
        ("METRICS 3 CPU", "METRICS count must be > 0 and <= 2"),
        ("METRICS x CPU", "METRICS count must be > 0 and <= 2"),
        ("METRICS 2 CPU", "METRICS count does not match number of metric types provided"),
        ("METRICS 2 net NET", "METRICS NET defined more than once!"),
        ("METRICS 1 DISK", "METRICS no valid metrics passed. Supported: CPU|NET"),
        ("METRICS 1 CPU COUNT 65", "COUNT must be between 1 and 64"),
        ("METRICS 1 CPU DURATION -1", "DURATION must be between 1 and 1000000"),
        ("METRICS 1 CPU SAMPLE 0", "SAMPLE ratio must be positive"),
        ("METRICS 1 CPU SLOTS 1 0", "SLOTS parameter cannot be used in non-cluster mode"),
        ("METRICS 1 CPU COUNT", "syntax error"),
        ("METRICS 1 CPU NET", "syntax error"),
        ("METRICS 1 CPU KEYS 3", "syntax error"),
    ],
)
def test_invalid_hotkeys_arguments_are_refused(
    server: MemoryServer, client: MemoryClient, words: str, problem: str
) -> None:
    refusal = client.call(b"HOTKEYS", b"START", *words.encode().split())
    assert refusal == f"-ERR {problem}\r\n".encode()
    assert not server.engine.timer.on_timed


def test_hotkeys_slots_measures_only_the_chosen_slots() -> None:
    node, *_ = nodes_of(formed(3))
    start = ["HOTKEYS", "START", "METRICS", "1", "NET", "SLOTS"]
    assert node.call(*start, 1, 16383) == b"-ERR slot 16383 not handled by this node\r\n"
    assert node.call(*start, 2, 0) == b"-ERR not enough slot numbers provided\r\n"
    assert node.call(*start, 2, 0, 0) == b"-ERR duplicate slot number\r\n"
    assert node.call(*start, 1, 16384) == b"-ERR Invalid or out of range slot\r\n"
    assert node.call(*start, 1, 0, "SLOTS", 1, 0) == b"-ERR SLOTS parameter already specified\r\n"
    assert node.call(*start, 3, 2, 0, 1, "SAMPLE", 1) == b"+OK\r\n"
    node.call("SET", "{06S}", "v")  # of slot 0
    node.call("SET", "{5L5}3", "v")  # 2
    node.call("SET", "{4gY}", "v")  # 4
    [flat] = parse(node.call("HOTKEYS", "GET"))  # type: ignore[misc]
    found = dict(zip(flat[::2], flat[1::2], strict=True))
    assert found[b"selected-slots"] == [[0, 2]]
    assert set(found[b"by-net-bytes"][::2]) == {b"{06S}", b"{5L5}3"}
    assert found[b"net-bytes-all-commands-selected-slots"] < found[b"net-bytes-all-commands-all-slots"]


def test_sampled_and_total_traffic_of_chosen_slots_are_both_shown() -> None:
    node, *_ = nodes_of(formed(3))
    node.call("HOTKEYS", "START", "METRICS", 1, "NET", "SAMPLE", 2, "SLOTS", 1, 0)
    for _ in range(100):
        node.call("SET", "{06S}", "v")  # of slot 0
    [flat] = parse(node.call("HOTKEYS", "GET"))  # type: ignore[misc]
    found = dict(zip(flat[::2], flat[1::2], strict=True))
    sampled = found[b"net-bytes-sampled-commands-selected-slots"]
    assert 0 < sampled < found[b"net-bytes-all-commands-selected-slots"]
    assert found[b"total-net-bytes"] == sampled * 2
    assert b"sampled-commands-selected-slots-us" in found


def test_a_full_table_of_keys_keeps_the_heaviest() -> None:
    keys = HeaviestKeys(100)
    for number in range(10_000):
        keys.add(b"rare%d" % number, 1)
        keys.add(b"hot", 5)
        keys.add(b"warm", 2)
    [(first, hot), (second, warm)] = keys.largest(2)
    assert (first, second) == (b"hot", b"warm")
    assert 50_000 <= hot <= 50_000 + keys.total // 50
    assert 20_000 <= warm <= 20_000 + keys.total // 50
    assert keys.total == 80_000


def test_a_command_within_which_other_clients_were_served_is_measured(server: MemoryServer) -> None:
    client, other = server.connect(), server.connect()
    engine = server.engine
    ticks = iter(range(0, 1 << 62, 1_000_000_000))  # each look at the clock takes a second
    engine.time.monotonic_ns = ticks.__next__
    engine.process.while_busy = lambda: engine.run_interlude(lambda: other.call(b"GET", b"short"))
    client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"NET")
    script = [b"EVAL", b"for i = 1, 1e6 do end return 1", b"1", b"long"]
    assert client.call(*script) == b":1\r\n"
    assert other.session.commands_run > 0
    assert facts(client)[b"by-net-bytes"] == [b"long", len(encode_command(script)) + 4]
