"""The persistence section of INFO."""

from miniredis.dispatch.forkless import forkless_snapshots
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.persistence.checkpoints import policy
from miniredis.persistence.child import Child
from miniredis.persistence.forkless_writer import ForklessWriter
from miniredis.persistence.persistence import Persistence
from miniredis.persistence.writers import method_of

type Fields = list[tuple[str, object]]


def _status(good: bool) -> str:
    return "ok" if good else "err"


def provide_info(persistence: Persistence) -> None:
    """Add the persistence fields to INFO."""
    sources = persistence.engine.stats.info_sources
    sources.setdefault(b"persistence", []).append(lambda: persistence_fields(persistence))
    sources.setdefault(b"memory", []).append(lambda: [("mem_aof_buffer", buffered_bytes(persistence))])


def buffered_bytes(persistence: Persistence) -> int:
    """The number of bytes not written to the append-only file yet."""
    log = persistence.log
    return log.gathered_bytes() if log is not None else 0


def persistence_fields(persistence: Persistence) -> Fields:
    """The fields, with the names used by Redis."""
    snapshots = persistence.snapshots
    log = persistence.log
    loading = persistence.startup.loading
    loaded = persistence.last_loading()
    loaded_keys, expired_keys = (loaded.keys, loaded.expired) if loaded is not None else (0, 0)
    if loading is None:
        loaded_keys, expired_keys = persistence.engine.keyspace.statistics.last_load or (loaded_keys, expired_keys)
    now_s = persistence.engine.keyspace.now_ms // 1000
    child = snapshots.child
    replication = persistence.engine.role.replication
    rewrite_s = persistence.rewriter.started_s()
    writer = persistence.writer()
    keys = writer.keys() if writer is not None else 0
    total_keys = persistence.engine.keyspace.total_keys() if persistence.has_child() else 0
    forkless = forkless_snapshots(persistence.engine)
    if forkless.running and not isinstance(writer, Child):
        keys, total_keys = forkless.running[0].view.keys, forkless.running[0].view.total_keys
    elif isinstance(writer, ForklessWriter):
        total_keys = writer.snapshot.view.total_keys
    fields: Fields = [
        ("loading", int(loading is not None or bool(persistence.engine.admission.gates & GATE_LOADING))),
        ("async_loading", int(replication is not None and replication.is_async_loading())),
        ("current_cow_peak", sum(max(each.peak_bytes, each.extra_bytes()) for each in forkless.running)),
        ("current_cow_size", forkless.extra_bytes()),
        ("current_cow_size_age", 0),
        ("current_fork_perc", f"{min(keys * 100 / max(total_keys, 1), 100):.2f}" if keys else "0.00"),
        ("current_save_keys_processed", keys),
        ("current_save_keys_total", total_keys),
        ("rdb_bgsave_in_progress", int(child is not None)),
        ("rdb_last_save_time", snapshots.last_save_s),
        ("rdb_last_bgsave_status", _status(snapshots.last_ok)),
        ("rdb_last_bgsave_time_sec", snapshots.last_duration_s),
        ("rdb_current_bgsave_time_sec", now_s - int(child.started_s) if child is not None else -1),
        ("rdb_current_bgsave_type", method_of(child)),
        ("rdb_last_bgsave_type", snapshots.last_method),
        ("rdb_saves", snapshots.saves),
        ("rdb_saves_consecutive_failures", snapshots.failures),
        ("rdb_last_cow_size", snapshots.last_copied_bytes),
        ("rdb_last_load_keys_expired", expired_keys),
        ("rdb_last_load_keys_loaded", loaded_keys),
        ("aof_enabled", int(log is not None)),
        ("aof_rewrite_in_progress", int(persistence.rewriter.is_shown())),
        ("aof_rewrite_scheduled", int(persistence.rewriter.is_scheduled)),
        ("aof_last_rewrite_time_sec", persistence.rewriter.last_duration_s),
        ("aof_current_rewrite_time_sec", now_s - rewrite_s if rewrite_s >= 0 else -1),
        ("aof_last_bgrewrite_status", _status(persistence.rewriter.last_ok)),
        ("aof_rewrites", persistence.rewriter.rewrites),
        ("aof_rewrites_consecutive_failures", persistence.rewriter.failures),
        ("aof_last_write_status", _status(log is None or not log.trouble())),
        ("aof_last_cow_size", persistence.rewriter.last_copied_bytes),
        ("backup_in_progress", int(persistence.backup.is_under_way())),
        ("module_fork_in_progress", 0),
        ("module_fork_last_cow_size", 0),
        ("forkless_snapshots_in_progress", len(forkless.running)),
        ("forkless_delayed_commands", forkless.delayed_commands),
        ("forkless_longest_slice_usec", forkless.longest_slice_ns // 1000),
    ]
    if log is not None:
        fields += [
            ("aof_current_size", persistence.live.current_size()),
            ("aof_base_size", persistence.live.size_after_rewrite),
            ("aof_pending_rewrite", int(persistence.rewriter.is_scheduled)),
            ("aof_buffer_length", buffered_bytes(persistence)),
            ("aof_pending_bio_fsync", int(log.is_syncing())),
            ("aof_delayed_fsync", log.delayed_syncs),
        ]
    if persistence.checkpoints.is_wanted() or persistence.checkpoints.store.backings:
        fields += checkpoint_fields(persistence)
    if loading is not None:
        total = max(loading.total_bytes, 1)
        fields += [
            ("loading_start_time", loading.began_ms // 1000),
            ("loading_total_bytes", loading.total_bytes),
            ("loading_rdb_used_mem", 0),
            ("loading_loaded_bytes", loading.loaded_bytes),
            ("loading_loaded_perc", f"{loading.loaded_bytes * 100 / total:.2f}"),
            ("loading_eta_seconds", loading.eta_s()),
        ]
    return fields


def checkpoint_fields(persistence: Persistence) -> Fields:
    checkpoints = persistence.checkpoints
    store, files = checkpoints.store, checkpoints.segments
    now = checkpoints.room.measure()
    return [
        ("aof_checkpoints", checkpoints.checkpoints),
        ("aof_checkpoint_in_progress", int(persistence.rewriter.is_running())),
        ("aof_merges", checkpoints.merges),
        ("aof_segments", len(store.segments)),
        ("hot_memory", now.hot_memory),
        ("hot_bytes", store.account.in_memory()),
        ("hot_changed_bytes", now.dirty),
        ("hot_excess_bytes", store.excess_of_pinned()),
        ("hot_hits", max(store.lookups - store.misses, 0)),
        ("cold_bytes", store.account.cold()),
        ("cold_hits", store.misses + store.cache.misses),
        ("cold_errors", store.failures.count),
        ("maxdisk", persistence.engine.config.int("maxdisk")),
        ("disk_data_bytes", policy.shown_data_bytes(now, store.account.removed())),
        ("disk_waste_bytes", store.account.waste()),
        ("disk_read_bytes", files.time.bytes),
        ("disk_read_usec", files.time.nanoseconds // 1000),
        ("disk_written_bytes", files.written_bytes),
        ("disk_delayed_reads", checkpoints.gate.fetches),
        ("disk_delayed_writes", checkpoints.gate.delayed_writes),
        ("disk_full", int(now.is_reserve_spent)),
    ]
