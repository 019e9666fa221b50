"""Copies configuration values into the engine's attributes, at the start and after each CONFIG SET."""

from typing import Final

from miniredis.dispatch.event_stream import EventStream
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOG_REQUESTS
from miniredis.dispatch.stats.command_log import LARGE_REPLY, LARGE_REQUEST, SLOW

#: Larger than any reply: no reply is logged.
NEVER_BYTES: Final = 1 << 62
#: A port reads at most this many bytes at once, so a larger request arrives in pieces.
RECEIVED_AT_ONCE: Final = 64 * 1024


def follow_config(engine: Engine) -> None:
    """Set the engine's values now, and again whenever CONFIG SET changes them."""
    config = engine.config

    def apply_limits() -> None:
        engine.clients.max_bulk = config.int("proto-max-bulk-len")
        for session in engine.clients.sessions.values():
            engine.clients.limit_arguments(session)

    def apply_access_policy() -> None:
        policy = config.text("maxmemory-policy")
        databases = engine.keyspace.databases
        # After a change from LFU to another policy the counters must be replaced by times, for OBJECT IDLETIME.
        had_counters = any(database.access is not None and database.access.counts for database in databases)
        if policy.endswith((b"-lru", b"-lrm", b"-lfu")) or had_counters:
            engine.keyspace.track_access(policy.endswith(b"-lfu"))
        for database in engine.keyspace.databases:
            if database.access is not None:
                database.access.ignores_reads = policy.endswith(b"-lrm")
                database.access.log_factor = config.int("lfu-log-factor")
                database.access.decay_minutes = config.int("lfu-decay-time")
        engine.memory_limit.note_modifications(policy.endswith(b"-lrm"))

    def apply_notifications() -> None:
        engine.delivery.event_stream = None
        if classes := config.int("stream-keyspace-events"):
            engine.delivery.event_stream = EventStream(
                engine.keyspace,
                engine.admission,
                engine.problems,
                classes,
                key=config.text("stream-keyspace-events-key"),
                pattern=config.text("stream-keyspace-events-match"),
                max_length=config.int("stream-keyspace-events-maxlen"),
                maxmemory=config.bytes_of("maxmemory", engine.platform.total_memory_bytes),
            )
        engine.notify_classes(config.int("notify-keyspace-events"))

    def apply_log_limits() -> None:
        slower_us = config.int("slowlog-log-slower-than")
        engine.stats.command_log.slower_ns = slower_us * 1000 if slower_us >= 0 else -1
        engine.stats.latency.threshold_ms = config.int("latency-monitor-threshold")
        engine.timer.refresh_threshold()
        engine.stats.command_log.larger_bytes = config.int("commandlog-request-larger-than")
        if 0 <= engine.stats.command_log.larger_bytes < RECEIVED_AT_ONCE:
            engine.admission.gates |= GATE_LOG_REQUESTS
        else:
            engine.admission.gates &= ~GATE_LOG_REQUESTS
        reply_bytes = config.int("commandlog-reply-larger-than")
        engine.replying.large_reply_bytes = reply_bytes if reply_bytes >= 0 else NEVER_BYTES
        engine.stats.command_log.most_arguments = config.int("slowlog-entry-max-argc")
        engine.stats.command_log.longest_argument = config.int("slowlog-entry-max-string-len")
        engine.stats.command_log.resize(SLOW, config.int("slowlog-max-len"))
        engine.stats.command_log.resize(LARGE_REQUEST, config.int("commandlog-large-request-max-len"))
        engine.stats.command_log.resize(LARGE_REPLY, config.int("commandlog-large-reply-max-len"))

    def apply_latency_tracking() -> None:
        engine.timer.tracks_latency = config.flag("latency-tracking")
        if not engine.timer.tracks_latency:
            for command in engine.commands:
                command.latencies = None

    config.follow(
        [
            "slowlog-log-slower-than",
            "slowlog-max-len",
            "slowlog-entry-max-argc",
            "slowlog-entry-max-string-len",
            "latency-monitor-threshold",
            "commandlog-request-larger-than",
            "commandlog-reply-larger-than",
            "commandlog-large-request-max-len",
            "commandlog-large-reply-max-len",
        ],
        apply_log_limits,
    )
    engine.keyspace.limits.follow(config)
    config.follow(["latency-tracking"], apply_latency_tracking)

    def apply_version_check() -> None:
        engine.keyspace.values.tries_newer = config.text("rdb-version-check") == b"relaxed"

    config.follow(["rdb-version-check"], apply_version_check)
    config.follow(["import-mode"], lambda: engine.keyspace.set_imports(config.flag("import-mode")))
    event_stream = [f"stream-keyspace-events{ending}" for ending in ("", "-key", "-match", "-maxlen")]
    config.follow(["notify-keyspace-events", *event_stream, "maxmemory"], apply_notifications)

    def apply_client_limits() -> None:
        limits = engine.client_limits
        limits.set_output(config.output_limits())
        limits.query_bytes = config.int("client-query-buffer-limit")
        limits.timeout_s = config.int("timeout")

    config.follow(
        ["client-output-buffer-limit", "client-query-buffer-limit", "timeout"],
        apply_client_limits,
    )
    config.follow(["proto-max-bulk-len"], apply_limits)

    def apply_access_rules() -> None:
        engine.acl.all_channels = config.text("acl-pubsub-default") == b"allchannels"
        engine.acl.log.resize(config.int("acllog-max-len"))

    def apply_default_password() -> None:
        engine.acl.set_default_password(config.text("requirepass"))

    config.follow(["acl-pubsub-default", "acllog-max-len"], apply_access_rules)
    config.follow(["requirepass"], apply_default_password)

    def apply_tracking_limit() -> None:
        engine.tracking.most_keys = config.int("tracking-table-max-keys")

    config.follow(["tracking-table-max-keys"], apply_tracking_limit)

    def apply_memory_limit() -> None:
        engine.memory_limit.eviction.policy = config.text("maxmemory-policy")
        engine.memory_limit.eviction.samples = config.int("maxmemory-samples")
        engine.clients.memory.limit = config.bytes_of("maxmemory-clients", config.int("maxmemory"))
        engine.memory_limit.set_limit(config.bytes_of("maxmemory", engine.platform.total_memory_bytes))

    config.follow(["maxmemory", "maxmemory-policy", "maxmemory-samples", "maxmemory-clients"], apply_memory_limit)
    config.follow(["maxmemory-policy", "lfu-log-factor", "lfu-decay-time"], apply_access_policy)
