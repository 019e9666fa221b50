"""The metrics for Prometheus: with the names that redis_exporter uses, and some of our own.

A scrape reads counters that exist anyway, so metrics cost nothing while there are no scrapes.
"""

import sys
from collections import Counter
from collections.abc import Iterable, Iterator

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily
from prometheus_client.metrics_core import Metric
from prometheus_client.registry import Collector, CollectorRegistry

from miniredis import __version__
from miniredis.config.structured import CLIENT_CLASSES
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.own_commands import look_up_for
from miniredis.dispatch.stats.command_log import SLOW
from miniredis.resp.replies import Verbatim
from miniredis.web.figures import ProcessFigures, info_fields, subfields
from miniredis.web.histogram import cumulative
from miniredis.web.names import ALSO_KNOWN_AS, COUNTERS, FACTORS, GAUGES, INSTANCE_LABELS, number
from miniredis.web.sentinel_metrics import watched_families

SYNC_GAUGES = {
    "sync_available": "1: this server is the primary with enough replicas, or a replica that is connected.",
    "sync_missing_members": "Members of the min-sync-replicas group that this server knows to be missing.",
    "sync_tolerated_failures": "Members that a failover may miss, including those that are missing already.",
    "sync_survivable_failures": "Further members that may fail, as trials of the takeover show, with the rest serving.",
    "sync_witness": "1: this server has everything that it ever acknowledged.",
    "sync_waiting_clients": "Clients whose replies wait for replicas.",
}
#: Fields of INFO about values on disk.
DISK_GAUGES = (
    "hot_memory",
    "hot_bytes",
    "hot_changed_bytes",
    "hot_excess_bytes",
    "cold_bytes",
    "maxdisk",
    "disk_data_bytes",
    "disk_waste_bytes",
    "disk_full",
)
DISK_COUNTERS = ("hot_hits", "cold_hits", "cold_errors", "disk_read_bytes", "disk_written_bytes", "disk_delayed_writes")


class ServerCollector(Collector):
    """All metric families of one server."""

    def __init__(self, engine: Engine, edge: ProcessFigures) -> None:
        self.engine = engine
        self.edge = edge
        self._session = engine.own_session(ClientConnection())
        self._scrapes = 0

    def collect(self) -> Iterator[Metric]:
        began_ns = self.engine.time.monotonic_ns()
        self._scrapes += 1
        fields = info_fields(self.engine)
        fields.update(self._more_fields(fields))
        yield GaugeMetricFamily("redis_up", "1: the server replies to scrapes.", value=1)
        yield self._one(
            "redis_exporter_last_scrape_error", "Always 0: a scrape that fails has no metrics.", {"err": ""}, 0
        )
        yield from self._fields(fields)
        yield from self._disk(fields)
        timeouts = self.engine.stats.counters.query_timeouts
        yield CounterMetricFamily("miniredis_search_timeouts", "Queries that reached their timeout.", value=timeouts)
        yield from self._problems()
        yield from self._identity(fields)
        yield from self._databases()
        yield from self._commands()
        yield from self._logs()
        yield from self._replication(fields)
        yield from self._sync_group(fields)
        yield from self._sentinel(fields)
        yield from self._process()
        yield CounterMetricFamily("redis_exporter_scrapes", "Scrapes so far.", value=self._scrapes)
        yield GaugeMetricFamily(
            "redis_exporter_last_scrape_duration_seconds",
            "Duration of this scrape.",
            value=(self.engine.time.monotonic_ns() - began_ns) / 1e9,
        )

    # -- INFO

    def _fields(self, fields: dict[str, str]) -> Iterator[Metric]:
        for field, name in GAUGES.items():
            value = number(fields[field]) if field in fields else None
            if value is not None:
                value *= FACTORS.get(name, 1)
                yield GaugeMetricFamily("redis_" + name, f"{field} of INFO", value=value)
                if name in ALSO_KNOWN_AS:
                    yield GaugeMetricFamily("redis_" + ALSO_KNOWN_AS[name], f"{field} of INFO", value=value)
        for field, name in COUNTERS.items():
            value = number(fields[field]) if field in fields else None
            if value is not None:
                yield CounterMetricFamily("redis_" + name, f"{field} of INFO", value=value)

    def _disk(self, fields: dict[str, str]) -> Iterator[Metric]:
        if "hot_bytes" not in fields:
            return
        for field in DISK_GAUGES:
            yield GaugeMetricFamily("miniredis_" + field, f"{field} of INFO", value=int(fields[field]))
        for field in DISK_COUNTERS:
            yield CounterMetricFamily("miniredis_" + field, f"{field} of INFO", value=int(fields[field]))
        seconds = int(fields["disk_read_usec"]) / 1e6
        yield CounterMetricFamily("miniredis_disk_read_seconds", "Time spent reading segments.", value=seconds)

    def _more_fields(self, fields: dict[str, str]) -> dict[str, str]:
        """Fields that only a command returns: CLUSTER INFO for a cluster node, INFO for a sentinel."""
        if fields.get("cluster_enabled") == "1":
            return self._fields_of_reply([b"CLUSTER", b"INFO"])
        if self.engine.role.mode == b"sentinel":
            return self._fields_of_reply([b"INFO", b"sentinel"])
        return {}

    def _fields_of_reply(self, argv: list[bytes]) -> dict[str, str]:
        """The lines name:value of a command's reply; empty if there is no such command."""
        reply = self._run(argv)
        text = reply.text if isinstance(reply, Verbatim) else reply if isinstance(reply, bytes) else b""
        lines = [line.partition(":") for line in text.decode("utf-8", "replace").splitlines()]
        return {name: value for name, _, value in lines}

    def _identity(self, fields: dict[str, str]) -> Iterator[Metric]:
        labels = {name: fields.get(name, "") for name in INSTANCE_LABELS}
        yield self._one("redis_instance_info", "Role, version and mode of the server.", labels, 1)
        started = GaugeMetricFamily("redis_start_time_seconds", "When the server started, Unix time.")
        started.add_metric([], self.engine.stats.started_ms / 1000)
        yield started
        config = self.engine.config
        yield GaugeMetricFamily("redis_config_maxclients", "maxclients", value=config.int("maxclients"))
        yield GaugeMetricFamily("redis_config_maxmemory", "maxmemory", value=float(fields["maxmemory"]))
        yield GaugeMetricFamily(
            "redis_config_io_threads", "Threads that serve clients; io-threads does not change this.", value=1
        )
        yield from self._output_limits()
        about = {
            "version": __version__,
            "build": fields["miniredis_build"],
            "endpoint": fields["miniredis_endpoint"],
            "python": sys.version.split()[0],
        }
        yield self._one("miniredis_build_info", "Version and build of miniredis.", about, 1)

    def _output_limits(self) -> Iterator[Metric]:
        sizes = GaugeMetricFamily(
            "redis_config_client_output_buffer_limit_bytes",
            "Limits for the unsent output of a client.",
            labels=["class", "limit"],
        )
        seconds = GaugeMetricFamily(
            "redis_config_client_output_buffer_limit_overcome_seconds",
            "How long a client may exceed the soft limit.",
            labels=["class", "limit"],
        )
        for name, (hard, soft, soft_s) in zip(CLIENT_CLASSES, self.engine.config.output_limits(), strict=True):
            sizes.add_metric([name.decode(), "hard"], hard)
            sizes.add_metric([name.decode(), "soft"], soft)
            seconds.add_metric([name.decode(), "soft"], soft_s)
        yield from (sizes, seconds)

    def _databases(self) -> Iterator[Metric]:
        keys = GaugeMetricFamily("redis_db_keys", "Keys in a database.", labels=["db"])
        expiring = GaugeMetricFamily("redis_db_keys_expiring", "Keys with an expiry.", labels=["db"])
        ttl = GaugeMetricFamily("redis_db_avg_ttl_seconds", "Mean time to live of these keys.", labels=["db"])
        parts = GaugeMetricFamily(
            "redis_db_keys_with_expiring_items", "Keys with fields or members that expire.", labels=["db"]
        )
        for database in self.engine.keyspace.databases:
            # Empty databases are included: a series that appears and disappears leaves gaps in charts.
            name = f"db{database.index}"
            keys.add_metric([name], database.size() - database.foreign_keys())
            expiring.add_metric([name], database.table.expiring())
            ttl.add_metric([name], database.average_ttl_ms / 1000)
            parts.add_metric([name], database.volatile_keys.size())
        yield from (keys, expiring, ttl, parts)

    # -- commands

    def _commands(self) -> Iterator[Metric]:
        calls = CounterMetricFamily("redis_commands", "Calls of a command.", labels=["cmd"])
        seconds = CounterMetricFamily("redis_commands_duration_seconds", "Time spent in a command.", labels=["cmd"])
        rejected = CounterMetricFamily(
            "redis_commands_rejected_calls", "Calls refused before they ran.", labels=["cmd"]
        )
        failed = CounterMetricFamily("redis_commands_failed_calls", "Calls that failed.", labels=["cmd"])
        for command in self.engine.commands:
            if not (command.calls or command.rejected or command.failed):
                continue
            label = [command.full_name.decode()]
            calls.add_metric(label, command.calls)
            seconds.add_metric(label, command.nanoseconds / 1e9)
            rejected.add_metric(label, command.rejected)
            failed.add_metric(label, command.failed)
        errors = CounterMetricFamily("redis_errors", "Error replies by their code.", labels=["err"])
        for code, count in self.engine.stats.error_counts.items():
            errors.add_metric([code.decode("latin-1")], count)
        yield from (calls, seconds, rejected, failed, errors)

    def _logs(self) -> Iterator[Metric]:
        slow = self.engine.stats.command_log.entries[SLOW]
        yield GaugeMetricFamily("redis_slowlog_length", "Entries of the slow log.", value=len(slow))
        yield GaugeMetricFamily(
            "redis_slowlog_last_id", "ID of the newest entry of the slow log.", value=slow[0].number if slow else 0
        )
        yield GaugeMetricFamily(
            "redis_last_slow_execution_duration_seconds",
            "Duration of the newest entry of the slow log.",
            value=slow[0].amount / 1e6 if slow else 0,
        )
        last = GaugeMetricFamily(
            "redis_latency_spike_last", "Unix time of the last latency spike.", labels=["event_name"]
        )
        spent = GaugeMetricFamily(
            "redis_latency_spike_duration_seconds", "Duration of the last latency spike.", labels=["event_name"]
        )
        for name, event in self.engine.stats.latency.events.items():
            when_s, spent_ms = event.samples[-1]
            last.add_metric([name.decode()], when_s)
            spent.add_metric([name.decode()], spent_ms / 1000)
        yield from (last, spent)

    # -- other servers

    def _replication(self, fields: dict[str, str]) -> Iterator[Metric]:
        offset = GaugeMetricFamily(
            "redis_connected_slave_offset_bytes",
            "Replication offset of a replica.",
            labels=["slave_ip", "slave_port", "slave_state"],
        )
        lag = GaugeMetricFamily(
            "redis_connected_slave_lag_seconds",
            "Seconds since the last message of a replica.",
            labels=["slave_ip", "slave_port", "slave_state"],
        )
        for replica in replicas_of(fields):
            labels = [replica.get("ip", ""), replica.get("port", ""), replica.get("state", "")]
            offset.add_metric(labels, number(replica.get("offset", "")) or 0)
            lag.add_metric(labels, number(replica.get("lag", "")) or 0)
        yield from (offset, lag)
        if "master_host" not in fields:
            return
        primary = {"master_host": fields["master_host"], "master_port": fields.get("master_port", "")}
        for field, name in (
            ("master_link_status", "redis_master_link_up"),
            ("master_last_io_seconds_ago", "redis_master_last_io_seconds_ago"),
            ("master_sync_in_progress", "redis_master_sync_in_progress"),
            ("slave_repl_offset", "redis_slave_repl_offset"),
        ):
            value = number(fields.get(field, ""))
            if value is not None:
                yield self._one(name, f"{field} of INFO", primary, value)
        about = {**primary, "read_only": fields.get("slave_read_only", "")}
        yield self._one("redis_slave_info", "The primary of this replica.", about, 1)

    def _sentinel(self, fields: dict[str, str]) -> Iterator[Metric]:
        watched = [subfields(text) for name, text in fields.items() if _is_numbered(name, "master")]
        if watched:
            yield from watched_families(watched, self._run)

    def _run(self, words: list[bytes]) -> object:
        """The reply of a command; None if it does not exist.  Raises `ReplyError`."""
        command = look_up_for(self._session, self.engine.commands, words)
        return command.run(self._session.context, words) if command is not None else None

    # -- metrics of miniredis only

    def _problems(self) -> Iterator[Metric]:
        """Without subjects and causes, which may name keys."""
        listed = self.engine.problems.listed()
        yield GaugeMetricFamily("miniredis_problems", "Standing problems; see INFO problems.", value=len(listed))
        kinds = GaugeMetricFamily("miniredis_problem", "Standing problems of one kind.", labels=["kind"])
        for kind, count in Counter(each.kind.name for each in listed).items():
            kinds.add_metric([kind], count)
        yield kinds

    def _sync_group(self, fields: dict[str, str]) -> Iterator[Metric]:
        if "sync_state" not in fields:
            return
        for field, text in SYNC_GAUGES.items():
            yield GaugeMetricFamily(f"miniredis_{field}", text, value=int(fields[field]))
        yield CounterMetricFamily(
            "miniredis_sync_unconfirmed_replies",
            "Replies that became UNCONFIRMED.",
            value=int(fields["sync_unconfirmed_replies"]),
        )
        members = GaugeMetricFamily(
            "miniredis_sync_member_info",
            "A member of the min-sync-replicas group, as this server sees it.",
            labels=["id", "address", "voter", "status", "has_newest_data"],
        )
        for each in sync_members_of(fields):
            is_newest = each["address"] == fields["sync_newest_data"]
            members.add_metric([each["id"], each["address"], each["voter"], each["status"], str(int(is_newest))], 1)
        yield members

    def _process(self) -> Iterator[Metric]:
        edge = self.edge
        yield _seconds(
            "miniredis_reactor_stall_seconds",
            "Delay of periodic work because the reactor was busy.",
            edge.stalls.counts,
            edge.stalls.total,
        )
        yield _seconds(
            "miniredis_aof_fsync_seconds",
            "How long the disk took to sync the append-only file (and snapshots).",
            edge.syncs.counts,
            edge.syncs.total,
        )
        counts, total = edge.batches()
        family = HistogramMetricFamily("miniredis_hub_batch_size", "Connections that one turn of the hub served.")
        # The hub's buckets include their upper bound, which is one less than a power of two.
        buckets = [(f"{bound - 1}.0" if bound else "+Inf", float(count)) for bound, count in cumulative(counts, 1, 9)]
        family.add_metric([], buckets, total)
        yield family

    def _one(self, name: str, text: str, labels: dict[str, str], value: float) -> Metric:
        family = GaugeMetricFamily(name, text, labels=list(labels))
        family.add_metric(list(labels.values()), value)
        return family


def _seconds(name: str, text: str, counts: list[int], total_us: int) -> Metric:
    family = HistogramMetricFamily(name, text)
    # From 16 microseconds to 17 seconds.
    buckets = [(repr(bound / 1e6) if bound else "+Inf", float(count)) for bound, count in cumulative(counts, 4, 24)]
    family.add_metric([], buckets, total_us / 1e6)
    return family


def _is_numbered(name: str, word: str) -> bool:
    return name.startswith(word) and name[len(word) :].isdecimal()


def sync_members_of(fields: dict[str, str]) -> list[dict[str, str]]:
    """The members of the min-sync-replicas group in these fields of INFO."""
    return [subfields(text) for name, text in fields.items() if _is_numbered(name, "sync_member")]


def replicas_of(fields: dict[str, str]) -> Iterable[dict[str, str]]:
    """Each `slave0` field of INFO as a dict."""
    return [subfields(text) for name, text in fields.items() if _is_numbered(name, "slave")]


def registry_of(engine: Engine, edge: ProcessFigures) -> CollectorRegistry:
    """A registry with the metrics of this server only, without those of the process."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(ServerCollector(engine, edge))
    return registry
