"""Which values are in memory, who waits for the others, and what a value keeps on its way to the disk and back."""

import shutil

import pytest

from persistence.checkpoints.metered import IN_MEMORY, flip, some_keys

pytestmark = pytest.mark.medium
LONG = "x" * 300
#: Each makes the key K.  Most values get an encoding that their size alone would not give them.
RECIPES = [
    *("SET K 12", "SET K 1; APPEND K 2", f"SET K {LONG}", "SETRANGE K 70000 x"),
    *("SADD K 1 2", "SADD K 1 a; SREM K a", f"SADD K 1 {LONG}; SREM K {LONG}", "RPUSH K a", "RPUSH K a b c d; RPOP K"),
    *("HSET K a 1", f"HSET K a {LONG}; HSET K a 1", "ZADD K 1 a", f"ZADD K 1 {LONG} -0 a; ZREM K {LONG}"),
    *("JSON.SET K $ [1]", "BF.ADD K a", "TS.ADD K 1 1 LABELS a b", "PFADD K a", "HSETEX K EX 999 FIELDS 1 a 1"),
    "HSETEX K EX 999 FIELDS 1 a 1; HPERSIST K FIELDS 1 a",
    f"HSET K a {LONG} b 1; HEXPIRE K 999 FIELDS 1 b",
    "XADD K 1 f v; XGROUP CREATE K g 0; XREADGROUP GROUP g c STREAMS K >",
]


@pytest.mark.parametrize(("limit", "compression"), [(0, "yes"), (128, "no")])
def test_a_cold_value_keeps_its_encoding_under_other_thresholds(folder, limit, compression):
    server, keys = folder.start(rdbcompression=compression), some_keys(len(RECIPES))
    for key, recipe in zip(keys, RECIPES, strict=True):
        server.order(*[[key if word == "K" else word for word in line.split()] for line in recipe.split(";")])
    server.order(["SET", "empty", ""], *[["EXPIRE", key, 9999] for key in keys[::3]])
    verbs = "TYPE", "OBJECT ENCODING", "TOUCH", "DUMP", "OBJECT ENCODING"
    questions = ["TS.QUERYINDEX a=b", "GET empty", *[[*verb.split(), key] for verb in verbs for key in keys]]
    expected = server.order(*questions)
    server.check_at_rest()
    server = folder.restart_cold(**{f"{name}_max_listpack_entries": limit for name in ("hash", "set", "zset")})
    assert server.order(*questions) == expected
    assert server.order("ZADD new 1 a", "OBJECT ENCODING new") == [1, b"listpack" if limit else b"skiplist"]


@pytest.mark.parametrize("is_cached", [False, True])
def test_only_a_command_that_needs_a_value_reads_it_and_never_in_the_reactor(folder, is_cached):
    folder.filled(20).fill_hash("large", 70_000)
    server = folder.restart_cold()
    server.disk.is_cached = is_cached
    for commands, kilobytes in [
        ("TYPE k0; TTL k0; EXISTS k0 large; DEL k1; SET k2 x; MEMORY USAGE k0; EXPIRE k3 99; PERSIST k3", 0),
        ("PEXPIRE k4 1", 0),
        ("GET k4", 0),
        ("GET k5; GET k5", 1),
        ("MGET k6 none k5 k7", 2),
        ("HLEN large", 71),
        ("MULTI; GET k8; TYPE k0; APPEND k9 x; EXEC", 2),
        ("EVAL redis.call('GET',KEYS[1]) 1 k10", 1),
    ]:
        server.turn()
        with server.measured() as costs:
            server.order(*commands.split(";"))
        found = round(costs["read_bytes"] / 1000), costs["disk_delayed_reads"], costs["blocking_reads"]
        assert found == (kilobytes, kilobytes and not is_cached, 0), commands


def test_a_snapshot_and_a_merge_read_in_a_thread_and_load_no_value(folder):
    folder.filled(60)
    server = folder.restart_cold()
    server.order("DEL k0")
    with server.measured() as costs:
        server.order("BGSAVE")
        server.rewrite()
    assert costs["read_bytes"] > 60_000 and costs["blocking_reads"] == 0
    assert len(server.cold_among(some_keys(60))) == 59


@pytest.mark.parametrize("command", ["GET", "SET"])
def test_hot_memory_holds_after_each_command_and_most_of_it_is_used(folder, command):
    server, sizes = folder.filled(150, hot_memory=60_000), []
    with server.measured() as costs:
        for key in some_keys(150):
            server.fill([key]) if command == "SET" else server.order(["GET", key])
            server.turn()
            sizes.append(server.table.contents_memory() - server.table.cold_memory())
    assert 45_000 <= max(sizes) <= 64_000 and costs["aof_checkpoints"] <= 13
    server.rest()
    assert 1 <= server.figure("hot_bytes") / server.resident_bytes() <= 1.4
    server.order("CONFIG SET hot-memory 10000")
    server.rest()
    assert server.resident_bytes() <= 10_000
    server.check_at_rest()


def test_room_is_made_before_a_larger_value_enters_memory(folder):
    server, keys = folder.filled(60, hot_memory=60_000), some_keys(60)
    server.fill(keys[:8], 18_000)
    server = folder.restart_cold()
    for key in [*keys[8:], *keys[:8] * 2]:
        server.order(["GET", key])
        assert server.table.contents_memory() - server.table.cold_memory() <= 60_000


def test_a_large_value_stays_in_memory_longer_each_time_it_returns(folder):
    server, small = folder.filled(5), some_keys(5)
    for key in "abcdef":
        server.fill_hash(key, 30_000)
    server = folder.restart_cold(hot_memory=20_000)

    def resident_after(used, idle_s):
        server.order(*[f"HLEN {key}" for key in used], ["MGET", *small])
        server.rest()
        server.rest(idle_s)
        found = "".join(key for key in "abcdef" if not server.cold_among([key.encode()]))
        assert (server.figure("hot_excess_bytes") > 0) == bool(found)
        return found

    assert [resident_after("a", 3), resident_after("a", 3), resident_after("", 3)] == ["a", "a", ""]
    assert [resident_after("a", 50), resident_after("a", 50), resident_after("", 20)] == ["a", "a", ""]
    assert [resident_after("bcdef", 6), resident_after("bcdef", 6), resident_after("c", 56)] == ["", "bcde", "c"]
    assert [resident_after("", 700), resident_after("c", 6), resident_after("c", 6)] == ["", "", "c"]
    assert not server.cold_among(small)
    server.order("DEL c")
    server.fill(some_keys(40))
    server.check_at_rest()
    assert server.resident_bytes() <= 20_000


def test_a_value_that_has_lost_half_of_its_size_is_written_again(folder):
    server = folder.start()
    server.fill_hash("h", 20_000)
    server.checkpoint()
    server.order(["HDEL", "h", *range(36)])
    server.check_at_rest()
    assert 2000 <= server.figure("disk_data_bytes") <= 3000


def test_without_rdbcompression_a_string_counts_with_its_whole_size(folder):
    server = folder.start(maxdisk=50_000)
    server.order(["SET", "k", bytes(9000)])
    assert server.error(["SET", "k", bytes(60_000)]).startswith(b"OOM")
    server.check_at_rest()
    assert 9000 <= server.figure("disk_data_bytes") <= 9300


@pytest.mark.parametrize(("policy", "question", "slack"), [("lru", "IDLETIME", 3), ("lfu", "FREQ", 0)])
def test_idle_times_and_frequencies_survive_kills_stops_and_snapshots(folder, policy, question, slack):
    server = folder.start(maxmemory_policy=f"allkeys-{policy}", lfu_log_factor=0, lfu_decay_time=1)
    server.fill("abc")
    server.fill_hash("h", 70_000)
    server.order("TOUCH a a a b h h")
    server.checkpoint()
    server.rest(120)
    server.order("EXPIRE b 9999")
    server.checkpoint()
    # Only the file of uses has the reads since a key was written, and a snapshot copies the record of its value.
    for ending, kept in [("kill", "abch"), ("stop", "abch"), ("damage", "abh"), ("stop", "abch"), ("snapshot", "ah")]:
        server.order(*["GET c"] * 3 * (ending == "stop"))
        server.rest(60)
        questions = [f"OBJECT {question} {key}" for key in kept]
        expected = server.order(*questions)
        if ending == "snapshot":
            server.order("SAVE")
            shutil.rmtree(folder.path / "appendonlydir")
        elif ending != "kill":
            folder.stop()
        if ending == "damage":
            flip(next(folder.path.glob("*/*.uses")), 30)
        server = folder.start(**IN_MEMORY if ending == "snapshot" else {})
        assert server.order(*questions) == pytest.approx(expected, abs=slack), ending


@pytest.mark.parametrize("command", ["CONFIG SET hot-memory 0 appendonly no", "DEBUG LOADAOF"])
def test_a_command_that_needs_all_values_changes_nothing_while_reads_fail(folder, command):
    expected = folder.filled(9).digest()
    server = folder.restart_cold(hot_memory=1)
    server.disk.failing = "read".__eq__
    assert server.error(command).startswith(b"ERR")
    server.disk.failing = lambda kind: False
    assert server.order("CONFIG GET appendonly", "CONFIG GET hot-memory") == [
        [b"appendonly", b"yes"],
        [b"hot-memory", b"1"],
    ]
    assert server.digest() == expected
    server.order("SET late x")
    folder.recover()


@pytest.mark.parametrize("command", ["DEL d0", "SET d0 text", "RENAME d7 d0", "COPY d7 d0 REPLACE"])
def test_a_saved_index_lacks_a_damaged_document_until_its_key_is_replaced(folder, monkeypatch, command):
    monkeypatch.setattr("miniredis.modules.search.ft.index_files.term_file.MIN_DOCUMENTS", 4)
    server = folder.start()
    server.order("FT.CREATE i SCHEMA t TEXT", *[f"HSET d{number} t red" for number in range(8)], "SAVE")
    server.checkpoint()
    server.damage(server.table.backing.address_of(server.table, b"d0"))
    server = folder.start()
    server.order("CONFIG SET search-on-timeout fail", "HSET d1 t red other 1")
    assert b"lacks documents" in server.error("FT.SEARCH i red") and "index_lacks_documents" in server.problems()
    assert server.order(command, "FT.SEARCH i red LIMIT 0 0")[1] == [8 if "COPY" in command else 7]
    assert "index_lacks_documents" not in server.problems()
