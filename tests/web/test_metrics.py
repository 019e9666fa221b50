"""The metrics page: the names that common dashboards use, and the server's own figures."""

import re
from functools import partial

import pytest
import yaml
from prometheus_client.openmetrics.parser import text_string_to_metric_families as parse_openmetrics
from prometheus_client.parser import text_string_to_metric_families as parse_text
from twisted.web.resource import Resource

from docs.blocks import ROOT, blocks_of
from miniredis.commands.context import Context
from miniredis.config.config import Config
from miniredis.persistence.checkpoints.damage import DAMAGED_VALUE
from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import MapReply, Verbatim
from miniredis.testing.memory import MemoryServer
from miniredis.web.exposition import metrics_root
from miniredis.web.figures import ProcessFigures, info_fields
from miniredis.web.latencies import label_value, latency_text
from miniredis.web.metrics import registry_of
from miniredis.web.names import COUNTERS, GAUGES
from miniredis.web.sentinel_metrics import watched_families
from web.scrape import fetch

#: Metrics queried by the dashboards 763, 11835 and 14091 of grafana.com, and by redis_exporter's own dashboard and
#: mixin.
ASKED_BY_DASHBOARDS = """
redis_up redis_uptime_in_seconds redis_start_time_seconds redis_instance_info redis_connected_clients
redis_blocked_clients redis_config_maxclients redis_memory_used_bytes redis_memory_max_bytes
redis_memory_used_rss_bytes redis_mem_fragmentation_ratio redis_memory_fragmentation_ratio
redis_commands_processed_total redis_commands_total redis_commands_duration_seconds_total
redis_keyspace_hits_total redis_keyspace_misses_total redis_net_input_bytes_total redis_net_output_bytes_total
redis_db_keys redis_db_keys_expiring redis_db_avg_ttl_seconds redis_expired_keys_total redis_evicted_keys_total
redis_connections_received_total redis_rejected_connections_total redis_connected_slaves redis_slowlog_length
redis_last_slow_execution_duration_seconds redis_rdb_changes_since_last_save redis_pubsub_channels
redis_pubsub_patterns redis_cpu_sys_seconds_total redis_cpu_user_seconds_total redis_memory_used_peak_bytes
redis_replication_backlog_bytes redis_master_repl_offset redis_errors_total redis_commands_failed_calls_total
redis_commands_rejected_calls_total redis_exporter_last_scrape_error redis_config_maxmemory
"""

#: Metrics that redis_exporter derives from INFO, for other dashboards and alerts.
SHOWN_BY_THE_EXPORTER = """
redis_acl_access_denied_auth_total redis_acl_access_denied_channel_total redis_acl_access_denied_cmd_total
redis_acl_access_denied_key_total redis_active_defrag_running redis_allocator_active_bytes
redis_allocator_allocated_bytes redis_allocator_frag_bytes redis_allocator_frag_ratio
redis_allocator_muzzy_bytes redis_allocator_resident_bytes redis_allocator_rss_bytes redis_allocator_rss_ratio
redis_aof_base_size_bytes redis_aof_buffer_length redis_aof_current_rewrite_duration_sec
redis_aof_current_size_bytes redis_aof_delayed_fsync redis_aof_enabled redis_aof_last_bgrewrite_status
redis_aof_last_cow_size_bytes redis_aof_last_rewrite_duration_sec redis_aof_last_write_status
redis_aof_pending_bio_fsync redis_aof_pending_rewrite redis_aof_rewrite_buffer_length
redis_aof_rewrite_in_progress redis_aof_rewrite_scheduled redis_async_loading redis_blocked_clients
redis_client_output_buffer_limit_disconnections_total redis_client_query_buffer_limit_disconnections_total
redis_client_recent_max_input_buffer_bytes redis_client_recent_max_output_buffer_bytes
redis_clients_in_timeout_table redis_cluster_enabled redis_cluster_messages_received_total
redis_cluster_messages_sent_total redis_commands_processed_total redis_configured_hz redis_connected_clients
redis_connected_slaves redis_connections_received_total redis_cpu_sys_children_seconds_total
redis_cpu_sys_main_thread_seconds_total redis_cpu_sys_seconds_total redis_cpu_user_children_seconds_total
redis_cpu_user_main_thread_seconds_total redis_cpu_user_seconds_total redis_current_eviction_exceeded_time_ms
redis_defrag_hits redis_defrag_key_hits redis_defrag_key_misses redis_defrag_misses
redis_dump_payload_sanitizations redis_eventloop_cycles_total redis_eventloop_duration_cmd_sum_usec_total
redis_eventloop_duration_sum_usec_total redis_evicted_clients_total redis_evicted_keys_total
redis_evicted_scripts_total redis_eviction_exceeded_time_ms_total redis_expire_cycle_cpu_time_ms_total
redis_expired_keys_total redis_expired_stale_percentage redis_expired_subkeys_total
redis_expired_time_cap_reached_total redis_hz redis_instantaneous_eventloop_cycles_per_sec
redis_instantaneous_eventloop_duration_usec redis_io_threaded_reads_processed redis_io_threaded_writes_processed
redis_io_threads_active redis_keyspace_hits_total redis_keyspace_misses_total redis_latest_fork_seconds
redis_lazyfree_pending_objects redis_lazyfreed_objects redis_loading_dump_file redis_master_repl_offset
redis_max_clients redis_mem_aof_buffer_bytes redis_mem_clients_normal redis_mem_clients_slaves
redis_mem_cluster_links_bytes redis_mem_fragmentation_bytes redis_mem_fragmentation_ratio
redis_mem_not_counted_for_eviction_bytes redis_mem_overhead_db_hashtable_rehashing_bytes
redis_mem_replication_backlog_bytes redis_mem_total_replication_buffers_bytes redis_memory_max_bytes
redis_memory_used_bytes redis_memory_used_dataset_bytes redis_memory_used_functions_bytes
redis_memory_used_lua_bytes redis_memory_used_overhead_bytes redis_memory_used_peak_bytes
redis_memory_used_rss_bytes redis_memory_used_scripts_bytes redis_memory_used_scripts_eval_bytes
redis_memory_used_startup_bytes redis_memory_used_vm_eval_bytes redis_memory_used_vm_functions_bytes
redis_memory_used_vm_total redis_migrate_cached_sockets_total redis_module_fork_in_progress
redis_module_fork_last_cow_size redis_net_input_bytes_total redis_net_output_bytes_total
redis_net_repl_input_bytes_total redis_net_repl_output_bytes_total redis_number_of_cached_scripts
redis_number_of_functions redis_number_of_libraries redis_process_id redis_pubsub_channels redis_pubsub_clients
redis_pubsub_patterns redis_pubsubshard_channels redis_rdb_bgsave_in_progress redis_rdb_changes_since_last_save
redis_rdb_current_bgsave_duration_sec redis_rdb_last_bgsave_duration_sec redis_rdb_last_bgsave_status
redis_rdb_last_cow_size_bytes redis_rdb_last_load_expired_keys redis_rdb_last_load_loaded_keys
redis_rdb_last_save_timestamp_seconds redis_rdb_saves_total redis_rejected_connections_total
redis_repl_backlog_first_byte_offset redis_repl_backlog_history_bytes redis_repl_backlog_is_active
redis_replica_partial_resync_accepted redis_replica_partial_resync_denied redis_replica_resyncs_full
redis_replication_backlog_bytes redis_reply_buffer_expands_total redis_reply_buffer_shrinks_total
redis_second_repl_offset redis_slave_expires_tracked_keys redis_slave_priority redis_total_blocking_keys
redis_total_blocking_keys_on_nokey redis_total_error_replies redis_total_reads_processed
redis_total_system_memory_bytes redis_total_watched_keys redis_total_writes_processed redis_tracking_clients
redis_tracking_total_items redis_tracking_total_keys redis_tracking_total_prefixes
redis_unexpected_error_replies redis_uptime_in_seconds redis_watching_clients
redis_config_io_threads redis_config_client_output_buffer_limit_bytes redis_db_keys_with_expiring_items
redis_config_client_output_buffer_limit_overcome_seconds redis_exporter_scrapes_total
redis_exporter_last_scrape_duration_seconds redis_tls_server_cert_expires_in_seconds
"""


class Scraped:
    """A server in memory and its metrics page."""

    def __init__(self, **config: str) -> None:
        settings = Config()
        for name, value in config.items():
            settings.assign(name.replace("_", "-"), value.encode())
        self.server = MemoryServer(settings)
        self.client = self.server.connect()
        self.edge = ProcessFigures()
        self.root: Resource = metrics_root(
            registry_of(self.server.engine, self.edge),
            partial(latency_text, self.server.engine.commands, self.server.engine.config),
        )

    def samples(self) -> dict[tuple[str, tuple[tuple[str, str], ...]], float]:
        page = fetch(self.root, "/metrics")
        assert page.code == 200
        return {
            (sample.name, tuple(sorted(sample.labels.items()))): sample.value
            for family in parse_text(page.text)
            for sample in family.samples
        }

    def value(self, name: str, **labels: str) -> float:
        return self.samples()[name, tuple(sorted(labels.items()))]


@pytest.fixture
def scraped() -> Scraped:
    return Scraped()


def test_all_metrics_of_common_dashboards_exist(scraped: Scraped) -> None:
    scraped.client.call(b"SET", b"k", b"v")
    scraped.client.call(b"NOSUCH")
    names = {name for name, _ in scraped.samples()}
    assert [name for name in ASKED_BY_DASHBOARDS.split() if name not in names] == []


def test_all_metrics_of_redis_exporter_exist(scraped: Scraped) -> None:
    fields = info_fields(scraped.server.engine)
    names = {name for name, _ in scraped.samples()}
    wanted = SHOWN_BY_THE_EXPORTER.split()
    missing = [name for name in wanted if name not in names]
    # Fields of INFO that a server in memory does not have.
    of_other_parts = {
        "redis_" + name.removesuffix("_total")
        for table in (GAUGES, COUNTERS)
        for field, name in table.items()
        if field not in fields
    }
    assert [name for name in missing if name.removesuffix("_total") not in of_other_parts] == []


def test_the_fork_time_is_shown_in_seconds(scraped: Scraped) -> None:
    scraped.server.engine.stats.counters.note_fork(1500)
    assert scraped.value("redis_latest_fork_seconds") == 0.0015


@pytest.mark.medium
def test_commands_are_counted_by_name(scraped: Scraped) -> None:
    scraped.client.call(b"SET", b"k", b"v")
    scraped.client.call(b"GET", b"k")
    scraped.client.call(b"GET", b"k")
    scraped.client.call(b"LPUSH", b"k", b"v")
    scraped.client.call(b"GET")
    scraped.client.call(b"CONFIG", b"GET", b"port")
    assert scraped.value("redis_commands_total", cmd="get") == 2
    assert scraped.value("redis_commands_total", cmd="config|get") == 1
    assert scraped.value("redis_commands_failed_calls_total", cmd="lpush") == 1
    assert scraped.value("redis_commands_rejected_calls_total", cmd="get") == 1
    assert scraped.value("redis_errors_total", err="WRONGTYPE") == 1
    assert scraped.value("redis_keyspace_hits_total") == 2


def test_databases_have_the_names_of_info(scraped: Scraped) -> None:
    scraped.client.call(b"SET", b"k", b"v", b"EX", b"100")
    scraped.client.call(b"SET", b"l", b"v")
    assert scraped.value("redis_db_keys", db="db0") == 2
    assert scraped.value("redis_db_keys_expiring", db="db0") == 1
    assert scraped.value("redis_db_keys", db="db15") == 0


def test_latency_histograms_have_the_same_bounds_for_every_command(scraped: Scraped) -> None:
    command = scraped.server.engine.commands.by_name[b"get"]
    scraped.client.call(b"GET", b"k")
    assert command.latencies is not None
    command.latencies[0] += 1  # up to 1.024 us
    command.latencies[3] += 1  # up to 4.096 us
    command.calls += 2
    bounds = {
        labels: value
        for (name, labels), value in scraped.samples().items()
        if name == "redis_commands_latencies_usec_bucket" and ("cmd", "get") in labels
    }
    by_bound = {dict(labels)["le"]: value for labels, value in bounds.items()}
    assert list(by_bound)[:4] == ["1.0", "2.0", "4.0", "8.0"]
    assert (by_bound["1.0"], by_bound["2.0"], by_bound["4.0"], by_bound["8.0"]) == (0, 2, 2, 3)
    assert by_bound["+Inf"] == 3
    assert len(by_bound) == 26
    assert scraped.value("redis_latency_percentiles_usec", cmd="get", quantile="99.9") == pytest.approx(4.096)


@pytest.mark.parametrize("percent", ["0", "50", "90", "99", "99.9", "100"])
def test_percentiles_equal_those_of_info(scraped: Scraped, percent: str) -> None:
    scraped.client.call(b"CONFIG", b"SET", b"latency-tracking-info-percentiles", percent.encode())
    command = scraped.server.engine.commands.by_name[b"get"]
    scraped.client.call(b"GET", b"k")
    assert command.latencies is not None
    for bucket, calls in ((2, 50), (30, 45), (80, 4), (559, 1)):
        command.latencies[bucket] += calls
        command.calls += calls
    told = scraped.client.call(b"INFO", b"latencystats").decode()
    found = re.search(r"latency_percentiles_usec_get:p[\d.]+=([\d.]+)", told)
    assert found
    assert scraped.value("redis_latency_percentiles_usec", cmd="get", quantile=percent) == pytest.approx(
        float(found[1])
    )


def test_label_values_are_escaped() -> None:
    assert label_value('a"b\\c\nd') == 'a\\"b\\\\c\\nd'


def test_slow_log_and_latency_spikes_are_shown(scraped: Scraped) -> None:
    scraped.client.call(b"CONFIG", b"SET", b"latency-monitor-threshold", b"10", b"slowlog-log-slower-than", b"0")
    scraped.client.call(b"DEBUG", b"SLEEP", b"0.25")
    scraped.server.engine.stats.latency.note(b"command", 1234, 250)
    assert scraped.value("redis_slowlog_length") >= 1
    assert scraped.value("redis_latency_spike_last", event_name="command") == 1234
    assert scraped.value("redis_latency_spike_duration_seconds", event_name="command") == 0.25


def test_replication_metrics_show_replicas_and_the_primary(scraped: Scraped) -> None:
    scraped.server.engine.stats.info_sources[b"replication"] = [
        lambda: [
            ("role", b"slave"),
            ("slave0", "ip=10.0.0.1,port=6380,state=online,offset=420,lag=1"),
            ("master_host", "10.0.0.2"),
            ("master_port", 6379),
            ("master_link_status", "up"),
            ("master_last_io_seconds_ago", 3),
            ("slave_repl_offset", 410),
            ("slave_read_only", 1),
        ]
    ]
    replica = {"slave_ip": "10.0.0.1", "slave_port": "6380", "slave_state": "online"}
    assert scraped.value("redis_connected_slave_offset_bytes", **replica) == 420
    assert scraped.value("redis_connected_slave_lag_seconds", **replica) == 1
    primary = {"master_host": "10.0.0.2", "master_port": "6379"}
    assert scraped.value("redis_master_link_up", **primary) == 1
    assert scraped.value("redis_master_last_io_seconds_ago", **primary) == 3
    assert scraped.value("redis_slave_info", **primary, read_only="1") == 1


def test_sentinel_metrics_show_the_monitored_primaries(scraped: Scraped) -> None:
    def info(ctx: Context, argv: list[bytes]) -> object:
        assert argv == [b"INFO", b"sentinel"]
        text = b"sentinel_masters:1\r\nmaster0:name=mymaster,status=ok,address=10.0.0.2:6379,slaves=2,sentinels=3\r\n"
        return Verbatim(b"txt", b"# Sentinel\r\n" + text)

    scraped.server.engine.role.mode = b"sentinel"
    scraped.server.engine.commands.by_name[b"info"].run = info
    names = {"master_name": "mymaster", "master_address": "10.0.0.2:6379"}
    assert scraped.value("redis_sentinel_masters") == 1
    assert scraped.value("redis_sentinel_master_status", **names, master_status="ok") == 1
    assert scraped.value("redis_sentinel_master_slaves", **names) == 2
    assert scraped.value("redis_sentinel_master_sentinels", **names) == 3


def test_sentinel_metrics_show_settings_and_reachable_servers() -> None:
    def describe(name: str, flags: str, **more: int) -> MapReply:
        words: list[object] = [b"name", name.encode(), b"flags", flags.encode()]
        for field, value in more.items():
            words += [field.replace("_", "-").encode(), b"%d" % value]
        return MapReply(words)

    def ask(words: list[bytes]) -> object:
        assert words[2] == b"mymaster"
        if words[1] == b"CKQUORUM":
            raise ReplyError(b"NOQUORUM 1 usable Sentinels.")
        if words[1] == b"MASTER":
            return describe("mymaster", "master", quorum=2, last_ok_ping_reply=250, config_epoch=7)
        return [describe("a", "sentinel"), describe("b", "s_down,sentinel,disconnected")]

    watched = {"name": "mymaster", "status": "odown", "address": "10.0.0.2:6379", "slaves": "2", "sentinels": "3"}
    found = {sample.name: sample for family in watched_families([watched], ask) for sample in family.samples}
    assert found["redis_sentinel_master_setting_ckquorum"].value == 2
    assert found["redis_sentinel_master_last_ok_ping_reply_seconds"].value == 0.25
    assert found["redis_sentinel_master_ok_sentinels"].value == 2
    assert found["redis_sentinel_master_ok_slaves"].value == 1
    assert found["redis_sentinel_master_ckquorum_status"].labels["message"] == "NOQUORUM 1 usable Sentinels."
    assert found["redis_sentinel_master_status"].labels["master_status"] == "odown"


@pytest.mark.interpreted
def test_cluster_metrics_show_the_state_of_the_cluster() -> None:
    scraped = Scraped(cluster_enabled="yes")
    table = scraped.server.engine.commands

    class Found:
        def run(self, ctx: Context, argv: list[bytes]) -> object:
            return b"cluster_state:ok\r\ncluster_known_nodes:6\r\n"

    table.find([b"CLUSTER", b"INFO"]).run = Found().run
    table.rename(b"cluster", b"secret")  # that is for clients only
    assert scraped.value("redis_cluster_state") == 1
    assert scraped.value("redis_cluster_known_nodes") == 6


def test_stalls_fsyncs_and_batches_are_shown_as_histograms(scraped: Scraped) -> None:
    scraped.edge.stalls.note(300_000)
    scraped.edge.syncs.note(5)
    scraped.edge.batches = lambda: ([0, 3, 0, 1, 0, 0, 0, 0, 0, 0], 8)
    assert scraped.value("miniredis_reactor_stall_seconds_sum") == 0.3
    assert scraped.value("miniredis_reactor_stall_seconds_bucket", le="0.524288") == 1
    assert scraped.value("miniredis_reactor_stall_seconds_bucket", le="0.262144") == 0
    assert scraped.value("miniredis_aof_fsync_seconds_count") == 1
    assert scraped.value("miniredis_hub_batch_size_sum") == 8
    assert scraped.value("miniredis_hub_batch_size_bucket", le="1.0") == 3
    assert scraped.value("miniredis_hub_batch_size_bucket", le="7.0") == 4


def test_the_accept_header_selects_openmetrics(scraped: Scraped) -> None:
    scraped.client.call(b"GET", b"k")
    page = fetch(scraped.root, "/metrics", accept="application/openmetrics-text; version=1.0.0")
    assert page.header("content-type").startswith("application/openmetrics-text")
    assert "redis_commands" in {family.name for family in parse_openmetrics(page.text)}


def test_a_failed_scrape_returns_500_without_details(scraped: Scraped) -> None:
    scraped.edge.batches = lambda: 1 / 0  # type: ignore[assignment,return-value]
    page = fetch(scraped.root, "/metrics")
    assert page.code == 500
    assert "ZeroDivision" not in page.text


def test_the_start_page_links_to_the_metrics(scraped: Scraped) -> None:
    page = fetch(scraped.root, "/")
    assert page.code == 200
    assert re.search("href=/metrics", page.text)
    assert fetch(scraped.root, "/elsewhere").code == 404
    assert page.header("server") == "miniredis"


def test_status_words_of_info_become_numbers(scraped: Scraped) -> None:
    scraped.server.engine.stats.info_sources[b"persistence"] = [
        lambda: [("rdb_last_bgsave_status", "ok"), ("aof_last_write_status", "err"), ("loading", "?")]
    ]
    assert scraped.value("redis_rdb_last_bgsave_status") == 1
    assert scraped.value("redis_aof_last_write_status") == 0
    assert ("redis_loading_dump_file", ()) not in scraped.samples()


def test_standing_problems_are_counted_by_kind_without_their_subjects(scraped: Scraped) -> None:
    assert scraped.value("miniredis_problems") == 0
    for key in ("secret:1", "secret:2"):
        scraped.server.engine.problems.enter(DAMAGED_VALUE, key, f"{key} is damaged")
    assert scraped.value("miniredis_problems") == 2
    assert scraped.samples()["miniredis_problem", (("kind", "damaged_value"),)] == 2
    assert "secret" not in repr(scraped.samples())


def test_recommended_alerts_use_metrics_that_exist_and_can_change(scraped: Scraped) -> None:
    (rules,) = (block for block in blocks_of(ROOT / "docs" / "monitoring.rst") if block.caption == "alerts.yml")
    queries = [rule["expr"] for group in yaml.safe_load(rules.text)["groups"] for rule in group["rules"]]
    scraped.server.engine.stats.info_sources[b"replication"] = [
        lambda: [("slave0", "ip=10.0.0.1,state=online,lag=1"), ("master_host", "a"), ("master_link_status", "down")]
    ]
    scraped.server.engine.stats.info_sources[b"persistence"] = [
        lambda: [(f"{name}_status", "ok") for name in ("rdb_last_bgsave", "aof_last_write", "aof_last_bgrewrite")]
    ]
    scraped.server.engine.problems.enter(DAMAGED_VALUE, "key", "It is damaged")
    # A server that exports them is up, so these never change.
    constant = {"redis_up", "redis_exporter_last_scrape_error"}
    usable = {name for name, _ in scraped.samples()} - constant
    assert set(re.findall(r"\w*redis_\w+", " ".join(queries))) - usable == set()
    assert 'up{job="redis"} == 0' in queries
