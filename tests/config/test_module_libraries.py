"""Configuration files for the modules of Redis and Valkey, and settings that have no effect."""

import pytest

from miniredis.app.programs.local_cluster import node_config
from miniredis.config.config import Config, SetFailed
from miniredis.config.module_libraries import library_name
from miniredis.config.reader import ConfigError, read_lines
from miniredis.config.rewriter import rewrite
from miniredis.modules.search.ft.aggregate_request import parse_aggregation
from miniredis.modules.search.ft.commands.settings import ALIASES, FIXED
from miniredis.modules.search.ft.request import QueryDefaults
from miniredis.modules.search_directives import DIRECTIVES
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.servers import call

STACK = b"""\
loadmodule /opt/redis-stack/lib/rediscompat.so
loadmodule /opt/redis-stack/lib/redisearch.so MAXSEARCHRESULTS 7 NOGC MT_MODE MT_MODE_OFF maxexpansions 9 WORKERS 4
loadmodule redistimeseries.so RETENTION_POLICY 20 OSS_GLOBAL_PASSWORD secret CHUNK_TYPE UNCOMPRESSED
loadmodule /opt/redis-stack/lib/rejson.so
loadmodule /opt/redis-stack/lib/redisbloom.so ERROR_RATE 0.001 INITIAL_SIZE 400 CF_MAX_EXPANSIONS 16
loadmodule /opt/redis-stack/lib/redisgears.so v8-plugin-path /opt/redis-stack/lib/libredisgears_v8_plugin.so
"""


def started(text: bytes) -> tuple[Config, MemoryClient]:
    config = Config()
    config.load(read_lines(text, "redis.conf"))
    return config, MemoryServer(config).connect()


def reports_of(config: Config) -> list[list[str]]:
    reports: list[list[str]] = []
    config.report_without_effect(reports.append)
    return reports


@pytest.mark.parametrize(
    ("path", "name"),
    [
        (b"./modules/redisjson/rejson.so", b"rejson"),
        (b"target/release/librejson.dylib", b"rejson"),
        (b"redisearch.Linux-ubuntu22.04-x86_64.2.10.5.so", b"redisearch"),
        (b"/lib/RedisBloom-2.8.so.1", b"redisbloom"),
        (b"module-oss.so", b"module-oss"),
        (b"C:\\redis\\rejson.dll", b"rejson"),
        (b"/usr/lib/valkey/libvalkey_bloom.so", b"valkey_bloom"),
        (b"rejson.so/own.py", None),
        (b"miniredis.modules.json", None),
    ],
)
def test_a_library_is_known_by_the_start_of_its_file_name(path: bytes, name: bytes | None) -> None:
    assert library_name(path) == name


def test_the_arguments_of_libraries_set_directives() -> None:
    config, client = started(STACK)
    expected = {
        "search-max-search-results": b"7",
        "search-max-prefix-expansions": b"9",
        "search-no-gc": b"yes",
        "search-workers": b"4",
        "ts-retention-policy": b"20",
        "ts-encoding": b"uncompressed",
        "bf-error-rate": b"0.001",
        "cf-max-expansions": b"16",
    }
    assert {name: config.render(name) for name in expected} == expected
    assert call(client, "BF.ADD seen a") == b":1\r\n"
    assert call(client, "BF.INFO seen CAPACITY") == b"*1\r\n:400\r\n"
    (named,) = reports_of(config)
    assert sorted(named) == [
        "MT_MODE of redisearch",
        "OSS_GLOBAL_PASSWORD of redistimeseries",
        "loadmodule rediscompat",
        "loadmodule redisgears",
        "search-no-gc",
        "search-workers",
    ]


def test_a_file_for_the_modules_of_valkey_is_accepted() -> None:
    config, _ = started(
        b"loadmodule libsearch.so --use-coordinator\nloadmodule libjson.so\nloadmodule libvalkey_bloom.so\n"
        b"search.reader-threads 8\njson.max-path-limit 64\nbf.bloom-capacity 500\nbf.bloom-use-random-seed no\n"
    )
    assert config.int("bf-initial-size") == 500
    assert reports_of(config) == [
        ["the arguments of search", "search.reader-threads", "json.max-path-limit", "bf.bloom-use-random-seed"]
    ]


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        (b"loadmodule redisearch.so TIMEOUT soon", "couldn't be parsed into an integer"),
        (b"loadmodule redisearch.so TIMEOUT", "couldn't be parsed into an integer"),
        (b"loadmodule redisearch.so TIMEOT 5", "Did you mean search-timeout?"),
        (b"search-wokers 5", "Did you mean search-workers?"),
        (b"ts-ignore-max-val-diff much", "must be a number"),
        (b"ts-ignore-max-val-diff -1", "must be a number"),
        (b"loadmodule /usr/lib/redisgraph.so", "it is a shared library"),
    ],
)
def test_a_wrong_line_is_named_with_the_reason(line: bytes, reason: str) -> None:
    config = Config()
    config.load(read_lines(b"port 1\n" + line, "redis.conf"))
    with pytest.raises(ConfigError) as raised:
        MemoryServer(config)
    report = config.located(raised.value).report("8")
    assert reason in report
    assert "redis.conf, at line 2" in report


@pytest.mark.parametrize("value", [b"500", b"7"])
@pytest.mark.parametrize("before", [b"", b"search-timeout 1\n"])
def test_a_rewritten_file_keeps_libraries_and_overrides_their_arguments(before: bytes, value: bytes) -> None:
    text = before + b"loadmodule redisearch.so TIMEOUT 100\nenable-module-command yes\n"
    config, client = started(text)
    assert call(client, "MODULE LOAD miniredis.modules.ratelimit") == b"+OK\r\n"
    config.set_many([(b"search-timeout", value)])
    written = rewrite(text, config, lambda pattern: [])
    assert b"loadmodule redisearch.so TIMEOUT 100\n" in written
    assert started(written)[0].render("search-timeout") == value


def test_module_load_of_a_library_applies_all_its_arguments_or_none() -> None:
    config, client = started(b"enable-module-command yes")
    assert call(client, "MODULE LOAD redisearch.so TIMEOUT 9") == b"+OK\r\n"
    assert call(client, "MODULE LOAD redisearch.so TIMEOUT 8 MINPREFIX x").startswith(b"-ERR")
    assert call(client, "MODULE LOADEX redisearch.so CONFIG hz 20").startswith(b"-ERR Unknown option")
    assert config.int("search-timeout") == 9


def test_the_nodes_of_a_local_cluster_get_the_directives_of_built_in_modules() -> None:
    config = Config()
    config.load(read_lines(b"search-timeout 9\nloadmodule redisbloom.so INITIAL_SIZE 400"))
    lines = [line for line in node_config(config).splitlines() if not line.startswith(b"#")]
    assert lines == [b"loadmodule redisbloom.so INITIAL_SIZE 400", b"search-timeout 9", b"bf-initial-size 400"]


def test_a_directive_without_effect_is_reported_once() -> None:
    config, _ = started(b"hash-min-template-entries 2\nport 1\nio-threads 2\nio-threads 4\nsearch-threads 2")
    reports = reports_of(config)
    with pytest.raises(SetFailed):
        config.set_many([(b"dynamic-hz", b"no"), (b"hz", b"x")])
    for _ in range(2):
        config.set_many([(b"search-threads", b"3"), (b"activerehashing", b"no"), (b"hz", b"5")])
    assert reports == [["hash-min-template-entries", "io-threads", "search-threads"], ["activerehashing"]]


def test_ft_config_sets_each_option_to_the_value_that_it_shows() -> None:
    _, client = started(b"ts-ignore-max-val-diff 0.5")
    lines = call(client, "FT.CONFIG GET *").replace(b"$-1\r\n", b"$0\r\n\r\n").split(b"\r\n")[1:]
    assert len(lines) // 4 == len(DIRECTIVES) + len(ALIASES) + len(FIXED)
    for name, value in zip(lines[1::4], lines[3::4], strict=True):
        reply = call(client, f"FT.CONFIG SET {name[1:].decode()} {value.decode() or 'none'}")
        assert reply.endswith(b"Not modifiable at runtime\r\n" if name[1:] in FIXED else b"+OK\r\n")
    assert call(client, "FT.CONFIG GET NOGC").endswith(b"\r\nfalse\r\n")


def test_a_cursor_is_kept_no_longer_than_the_directive_allows() -> None:
    config, _ = started(b"search-cursor-max-idle 700")
    for words, idle_ms in ((b"", 700), (b"MAXIDLE 800", 700), (b"MAXIDLE 600", 600)):
        request = parse_aggregation((b"FT.AGGREGATE i * WITHCURSOR " + words).split(), QueryDefaults(config))
        assert request.cursor_idle_ms == idle_ms


def test_directives_limit_results_and_cursors() -> None:
    _, client = started(
        b"search-max-aggregate-results 5\nsearch-max-search-results -1\nsearch-index-cursor-limit 1\n"
        b"search-on-timeout return-strict"
    )
    call(client, "FT.CREATE i SCHEMA t TEXT")
    for key in "abc":
        call(client, f"HSET {key} t word")
    assert call(client, "FT.SEARCH i word NOCONTENT LIMIT 0 2000000").startswith(b"*4\r\n")
    assert call(client, "FT.AGGREGATE i word LIMIT 0 6") == b"-SEARCH_LIMIT_OVER LIMIT exceeds maximum of 5\r\n"
    assert call(client, "FT.AGGREGATE i word LIMIT 6 5") == b"-SEARCH_LIMIT_OVER OFFSET exceeds maximum of 5\r\n"
    assert call(client, "FT.AGGREGATE i word LIMIT 0 5 WITHCURSOR COUNT 1").startswith(b"*2\r\n")
    assert call(client, "FT.AGGREGATE i word WITHCURSOR COUNT 1").startswith(b"-SEARCH_LIMIT_OVER Too many cursors")
