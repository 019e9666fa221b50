"""The counters and figures of INFO."""

import pytest

from config.building import config_with
from miniredis.app.upkeep import Upkeep
from miniredis.datatypes.records import END
from miniredis.datatypes.table import position_of
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.engine_commands import key_sizes
from miniredis.keyspace.samples import Purpose, Sample
from miniredis.testing.memory import MemoryClient, MemoryServer


def configured(**values: str) -> MemoryServer:
    return MemoryServer(config_with(**{name: value.encode() for name, value in values.items()}))


def fields(client: MemoryClient, section: str = "everything") -> dict[str, str]:
    lines = client.call(b"INFO", section.encode()).decode().split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line and not line.startswith("#"))


def test_info_shows_a_line_for_each_listener() -> None:
    server = configured(bind="127.0.0.1 -::1", port="7000", tls_port="7001", unixsocket="/run/redis.sock")
    shown = fields(server.connect(), "server")
    assert [value for name, value in shown.items() if name.startswith("listener")] == [
        "name=tcp,bind=127.0.0.1,bind=-::1,port=7000",
        "name=unix,bind=/run/redis.sock",
        "name=tls,bind=127.0.0.1,bind=-::1,port=7001",
    ]


def test_info_shows_no_listener_without_a_port() -> None:
    assert "listener0" not in fields(configured(port="0").connect(), "server")


def test_info_and_hello_show_the_availability_zone() -> None:
    client = configured(availability_zone="attic").connect()
    assert fields(client, "server")["availability_zone"] == "attic"
    assert client.call(b"HELLO", b"2").endswith(b"$17\r\navailability_zone\r\n$5\r\nattic\r\n")
    assert b"availability_zone" not in MemoryServer().connect().call(b"HELLO", b"2")


def test_info_shows_no_certificates_without_tls() -> None:
    shown = fields(MemoryServer().connect(), "tls")
    assert set(shown.values()) == {"none", "0"} and len(shown) == 6


@pytest.mark.parametrize(("words", "actions"), [((b"WRITE",), "write"), ((b"ALL",), "all")])
def test_info_shows_paused_actions_and_the_remaining_time(words, actions, server, client):
    assert fields(client)["paused_actions"] == "none"
    client.call(b"CLIENT", b"PAUSE", b"5000", *words)
    server.advance(2)
    pause = server.engine.pause
    assert pause.is_on()
    if actions == "write":
        shown = fields(client)
        assert (shown["paused_reason"], shown["paused_actions"]) == ("client_pause", actions)
        assert shown["paused_timeout_milliseconds"] == "3000"
    else:
        assert client.call(b"INFO") == b""  # INFO waits for the pause, too
    server.advance(4)
    client.received()
    assert fields(client)["paused_timeout_milliseconds"] == "0"


def test_info_counts_the_time_over_maxmemory() -> None:
    server = configured(maxmemory="1mb")
    client = server.connect()
    client.call(b"SET", b"k", b"x" * 900_000)
    client.call(b"APPEND", b"k", b"x" * 300_000)
    assert client.call(b"SET", b"l", b"v").startswith(b"-OOM")
    server.advance(3)
    shown = fields(client)
    assert shown["current_eviction_exceeded_time"] == shown["total_eviction_exceeded_time"] == "3000"
    client.call(b"DEL", b"k")
    client.call(b"GET", b"k")
    server.advance(5)
    shown = fields(client)
    assert (shown["current_eviction_exceeded_time"], shown["total_eviction_exceeded_time"]) == ("0", "3000")
    client.call(b"CONFIG", b"RESETSTAT")
    assert fields(client)["total_eviction_exceeded_time"] == "0"


def test_info_shows_rate_and_mean_duration_of_event_loop_turns(server):
    engine = server.engine
    for _ in range(5):
        engine.stats.sample_rates()
        for _ in range(100):
            began_ns = engine.time.monotonic_ns()
            engine.stats.note_turn(began_ns - 20_000)
        server.advance(1)
    engine.stats.sample_rates()
    shown = fields(server.connect(), "stats")
    assert shown["eventloop_cycles"] == "500"
    assert shown["eventloop_duration_sum"] == "10000"
    assert shown["instantaneous_eventloop_cycles_per_sec"] == "100"
    assert shown["instantaneous_eventloop_duration_usec"] == "20"


def test_turns_with_clients_exclude_those_of_periodic_tasks(server, client):
    upkeep = Upkeep(server.engine, server.engine.own_session(ClientConnection()))
    for _ in range(3):
        upkeep.run()
    server.engine.stats.note_turn(server.engine.time.monotonic_ns())
    shown = fields(client, "stats")
    assert (shown["eventloop_cycles"], shown["eventloop_cycles_with_clients_processing"]) == ("4", "1")


def test_the_duration_of_a_command_excludes_commands_run_within_it(server, client):
    client.call(b"DEBUG", b"SLEEP", b"0")  # refused, so it takes no time
    before = int(fields(client)["eventloop_duration_cmd_sum"])
    server.engine.config.assign("enable-debug-command", b"yes")
    client.call(b"DEBUG", b"SLEEP", b"0.25")
    assert int(fields(client)["eventloop_duration_cmd_sum"]) - before == 250_000

    def of_another() -> None:
        server.connect().call(b"DEBUG", b"SLEEP", b"1")

    server.engine.run_interlude(of_another)
    assert int(fields(client)["eventloop_duration_cmd_sum"]) - before == 250_000


def test_output_to_replicas_is_counted_separately_once_they_are_replicas(server):
    client, replica = server.connect(), server.connect()
    replica.call(b"PING")
    before = server.engine.stats.total_bytes_out()
    server.engine.stats.counters.replication_bytes_out -= replica.session.bytes_out
    replica.session.is_replica = True
    replica.call(b"PING")
    assert fields(client, "stats")["total_net_repl_output_bytes"] == "7"
    assert server.engine.stats.total_bytes_out() >= before + 7
    assert fields(client, "clients")["connected_clients"] == "1"
    client.call(b"CONFIG", b"RESETSTAT")
    assert fields(client, "stats")["total_net_repl_output_bytes"] == "0"
    replica.call(b"PING")
    replica.disconnect()
    assert fields(client, "stats")["total_net_repl_output_bytes"] == "7"


def test_info_counts_hashes_with_expiring_fields(server, client):
    client.call(b"HSET", b"h", b"f", b"v", b"g", b"v")
    assert fields(client)["db0"] == "keys=1,expires=0,avg_ttl=0,subexpiry=0"
    client.call(b"HPEXPIRE", b"h", b"10", b"FIELDS", b"1", b"f")
    assert fields(client, "keyspace") == {"db0": "keys=1,expires=0,avg_ttl=0,subexpiry=1"}
    assert fields(client, "stats")["keys_with_volatile_items"] == "1"
    server.advance(1)
    server.engine.active_expiry.run(lambda: True)
    shown = fields(client)
    assert shown["db0"].endswith("subexpiry=0") and shown["keys_with_volatile_items"] == "0"
    assert float(shown["expired_keys_with_volatile_items_stale_perc"]) == 5


def test_info_counts_acl_denials_by_reason(client):
    client.call(
        b"ACL", b"SETUSER", b"alice", b"on", b">secret", b"~a*", b"&a*", b"+get", b"+publish", b"+info", b"db=0"
    )
    client.call(b"AUTH", b"alice", b"wrong")
    client.call(b"AUTH", b"alice", b"secret")
    for command in (b"SET a 1", b"GET b", b"GET c", b"PUBLISH b 1", b"SELECT 1"):
        client.call(*command.split())
    client.call(b"GET", b"a")
    shown = fields(client, "stats")
    counts = [shown[f"acl_access_denied_{reason}"] for reason in ("auth", "cmd", "key", "channel", "tls_cert", "db")]
    assert counts == ["1", "1", "2", "1", "0", "1"]


def test_keysizes_counts_elements_and_bytes_in_powers_of_two(client):
    client.call(b"SET", b"empty", b"")
    client.call(b"SET", b"kilo", b"x" * 1024)
    client.call(b"RPUSH", b"list", b"a", b"b", b"c")
    client.call(b"XADD", b"stream", b"*", b"f", b"v")
    client.call(b"CONFIG", b"SET", b"key-memory-histograms", b"yes")
    shown = client.call(b"INFO", b"keysizes")
    assert b"db0_distrib_strings_sizes:0=1,1K=1\r\n" in shown
    assert b"db0_distrib_lists_items:2=1\r\n" in shown
    assert b"db0_distrib_lists_sizes:" in shown
    assert b"stream" not in shown


def test_keysizes_of_a_large_database_are_extrapolated_from_a_sample(server):
    database = server.engine.keyspace.databases[0]
    for number in range(20_000):
        database.put(b"%d" % number, b"xy")
    sample = Sample(database, key_sizes.MAX_KEYS, Purpose.ELEMENT_COUNTS)
    assert sample.keys < 5000
    assert key_sizes.count_sizes(sample, b"string", database.size()) == {2: 20_000}


def test_keysizes_counts_unevenly_spread_keys_once() -> None:
    database = MemoryServer().engine.keyspace.databases[0]
    keys = [key for key in (b"%d" % number for number in range(2000)) if position_of(key) < END // 4]
    for key in [*keys, *(b"other %d" % number for number in range(10))]:
        database.put(key, b"xy")
    sample = Sample(database, key_sizes.MAX_KEYS, Purpose.ELEMENT_COUNTS)
    assert sample.keys == len(keys) + 10
    assert key_sizes.count_sizes(sample, b"string", database.size()) == {2: len(keys) + 10}


@pytest.mark.parametrize(
    ("number", "name"), [(0, "0"), (1, "1"), (10, "512"), (11, "1K"), (21, "1M"), (31, "1G"), (41, "1T"), (51, "1024T")]
)
def test_buckets_are_named_after_their_smallest_size(number: int, name: str) -> None:
    assert key_sizes.bucket_name(number) == name


def test_the_section_hotkeys_shows_whether_keys_are_tracked(client):
    assert fields(client, "hotkeys") == {}
    assert client.call(b"HOTKEYS", b"START", b"METRICS", b"1", b"CPU") == b"+OK\r\n"
    assert fields(client, "hotkeys")["hotkeys-tracking-active"] == "1"
    client.call(b"HOTKEYS", b"STOP")
    assert fields(client, "hotkeys")["hotkeys-tracking-active"] == "0"


def test_every_line_of_info_is_a_value_or_a_list_of_pairs() -> None:
    server = configured(availability_zone="a,b=c,d\ne:f=,g", unixsocket="/run/a,b/redis.sock")
    server.engine.process.config_file = "/etc/one,two=2/\udcff.conf"
    client = server.connect()
    client.call(b"SET", b"k", b"v")
    client.call(b"EVAL", b"return redis.error_reply(ARGV[1])", b"0", b"A:b,c#\x0b\x85 text")
    body = client.call(b"INFO", b"everything").split(b"\r\n", 1)[1].decode()
    for line in body.splitlines():
        if line and not line.startswith("# "):
            _, value = line.split(":", 1)
            if "," in value and "=" in value:
                assert all("=" in part for part in value.split(",")), line
    shown = fields(client)
    assert shown["availability_zone"] == "a_b=c,d_e:f=_g"
    assert shown["errorstat_A_b,c___"] == "count=1"
    assert "options=[]\r\nmodule_bf:path=miniredis.modules.bloom,types=[MBbloom--|MBbloomCF|" in body


def test_info_counts_the_days_since_the_start(server):
    server.advance(2 * 86400)
    assert fields(server.connect())["uptime_in_days"] == "2"
