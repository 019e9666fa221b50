"""Small values for the thresholds that threshold_search.py finds, and why the others keep theirs.

Compiled code has these constants inline, since a lookup would slow down each command.  So only interpreted modules
get them; directives.CONSTANTS has those that compiled code looks up.
"""

import re
import sys
from importlib import import_module
from importlib.machinery import SourceFileLoader
from pathlib import Path

from simulation.directives import table

#: Each line has a module and its constants.
_BY_MODULE = """
resp.decoder BIG_ARGUMENT=64 FIRST_ROOM=16 SMALL_CHUNK=64 SPLIT=2
resp.drawn DRAWN_AT_ONCE=2 PIECE_BYTES=64 PIECE_ITEMS=2
resp.encoder LARGE_BULK=64
resp.reply_parser DROP_BYTES=64
datatypes.discarded LARGE=4 _STEPS_AT_ONCE=2
datatypes.flat_forms FLAT_LIMIT=64
datatypes.hashes _MAX_PACK_SEARCHES=2
datatypes.lists.list_row TAIL_ADVANTAGE=2
datatypes.paging.queues MAX_OPEN_BYTES=200
datatypes.path_hashes BATCH=2
datatypes.records BLOCK_KEYS=4
datatypes.sorted_numbers MAX_BLOCK=4
datatypes.sorted_sets.frozen_scores STEP_PAIRS=2
datatypes.sorted_sets.score_pairs BLOCK_PAIRS=4
datatypes.sorted_sets.sorted_sets PIECE_PAIRS=2
datatypes.streams.id_maps CHUNK=4 BATCH=2
datatypes.streams.stream_groups IDLE_BATCH=2
datatypes.streams.streams MAX_COUNTED_BYTES=200
datatypes.strings.bitmaps _SLICE=8
datatypes.table STEP_KEYS=2
formats.codecs.item_codec PIECE_BYTES=64
formats.codecs.long_pending PASS_PAGES=2
formats.codecs.sorted_set_codec BATCH=2 BATCH_BYTES=64
formats.codecs.stream_codec PENDING_BATCH=2
formats.compact.packed BATCH=2
formats.compressed_stream READ_BYTES=256
formats.crc64 SHORT_BYTES=16
formats.long_strings CACHE_BYTES=256 FUTILE_STRINGS=2 PROBED_PIECES=2
formats.rdb_primitives LARGE_PART=64 FUTILE_TRIES=2 FEW_STRINGS=2
formats.registry ITEMS_PER_COMMAND=2 ENTRIES_AT_ONCE=2
keyspace.eviction BATCHED_FROM=4
keyspace.expiry SAMPLE=4 HASH_SAMPLE=4
keyspace.field_expiry DELETED_IN_PASSING=2 DELETED_FOR_COUNT=2
keyspace.segments.account MEASURED_KEYS=4 SAMPLED_NAMES=2
keyspace.segments.backing SMALL_STRING_BYTES=8 SMALL_RECORD_BYTES=40
keyspace.segments.checkpoint_form PROBE_BYTES=64 FUTILE_PROBES=2
keyspace.segments.expiries STEP_KEYS=2
keyspace.segments.pages.page_format JUDGED_BYTES=64
keyspace.segments.segment MAX_RECENT=2
keyspace.segments.text BLOCK_BYTES=512
keyspace.slot_form CHUNK_BYTES=64 SMALL_BYTES=16|200 READY_BYTES=256 MAX_COPIED_BYTES=2000
keyspace.slot_view STEP_KEYS=2
keyspace.snapshot CHUNK=512
keyspace.snapshot_forms SLICE=4
commands.random_replies DRAWN_WHOLE=2
commands.scanning LONGEST_KEPT_PATTERN=2
commands.sets.sets REPLAY_BATCH=2
commands.sorted_sets.geo_search BATCH=2
dispatch.clients.session LARGE_CHUNK=64 CHUNKS_JOINED=4
dispatch.forkless MIN_OUTPUT_BYTES=2048 MAX_OUTPUT_BYTES=4096
dispatch.freeing PLACES_AT_ONCE=2 PLACES_INLINE=2
dispatch.log_buffer SMALL_BYTES=64
dispatch.postponing.read_budget MIN_WOKEN=2
dispatch.replying MANY_CHUNKS=2
scripting.sandbox SMALL_BYTES=64 MAX_PASSED=2
persistence.aof_log COVER_BYTES=256
persistence.checkpoints.policy CLOSING_TAIL_BYTES=512 SHORT_TAIL_BYTES=2048
persistence.checkpoints.segment_files PIECE_BYTES=512 QUICK_READS=2
persistence.checkpoints.small_keys STEP_KEYS=2
persistence.forkless_writer PIECE_BYTES=512
persistence.loading CHUNK=4096
persistence.persistence CHECKED_SEGMENTS=2
replication.backlog BLOCK_BYTES=4096 GRAIN_BYTES=256
replication.incoming CHUNK=4096
replication.link PENDING_READS=2
replication.local_writes SAMPLE=2
cluster.host DROP_SLICE=2
cluster.migration.link MAX_KEPT=2
cluster.migration.long_queues REQUEST_BYTES=256
cluster.migration.slot_senders MAX_UNSENT=512 REQUEST_BYTES=512
"""
SMALL = table(
    "\n".join(f"{line.split()[0]}.{each}" for line in _BY_MODULE.strip().splitlines() for each in line.split()[1:])
)

#: For each reason, patterns of paths.
EXCUSED = {
    "A format, a protocol or an algorithm fixes them.": """*.TYPE_* *.OPCODE_* *.NOTIFY_* *HEADER_* *_AT *.FIRST
        *.ID_BYTES *.RECORD_BYTES *.CLAIM_BYTES *_SIZE *.CHECKSUM_BYTES *._TIME_BYTES *._LENGTH_BYTES *.NONCE_BYTES
        formats.rdb_versions.* formats.rdb_file.* formats.lzf.* formats.lz4_frame.* formats.compact.listpack.*
        formats.compact.zipmap.* formats.codecs.bitmap_loader.* formats.codecs.hash_codec.* formats.aof.*
        formats.manifest.* formats.compressed_stream.PIECE resp.numbers.* resp.encoder.READY_HEADERS
        datatypes.strings.hyperloglog.* datatypes.sorted_sets.geo.* datatypes.vectors.vector_numbers.*
        datatypes.flat_forms.SHORT_STREAM datatypes.records.ADDRESS_BYTES datatypes.table.SEED_BITS
        datatypes.sorted_sets.score_packs.* datatypes.sorted_sets.score_pairs.SCORES datatypes.streams.pending_pages.*
        keyspace.segments.key_list.* keyspace.segments.segment.LOCATION keyspace.usage.* commands.declaration.*
        commands.field_arguments.* commands.streams.* commands.strings.string_conditions.* dispatch.clients.clients.*
        dispatch.clients.client_limits.PUBSUB scripting.structs.* cluster.bus.* persistence.log_state.END_BYTES
        persistence.start_files.HEAD_BYTES persistence.aof_log._LAST_MARK_BYTES *.TESTIMONY_WORDS""",
    "They are Redis's, and decide an encoding or a reply, which the oracles compare.": """datatypes.item_packs.*
        datatypes.lists.list_blocks.* datatypes.strings.strings.* datatypes.arrays.* formats.codecs.list_codec.*
        formats.rdb_primitives.INTEGER_TEXT_LIMIT formats.rdb_primitives.COMPRESS_FROM keyspace.eviction.POOL
        datatypes.streams.stream_producers.* scripting.scripts.MAX_EVALUATED""",
    "They refuse what is too large; a plain test passes each.": """resp.automaton.* resp.regex.* resp.bytework.*
        resp.decoder.MAX_* *.LONGEST_LINE *.LONGEST_ADDRESS *.LONGEST_REPL* *.LONGEST_HEADER *.LONGEST_GAP
        datatypes.streams.stream_ids.* datatypes.streams.streams.MAX_BLOCK_BYTES commands.arrays.* commands.strings.*
        commands.footprint.* commands.random_replies.DRAWN_WITHIN dispatch.clients.client_limits.*
        dispatch.clients.session.DRAWN_AHEAD_BYTES cluster.protocol.messages.* cluster.migration.redis_fetch.*
        cluster.migration.slot_stream.MAX_BUFFER_BYTES persistence.child.*""",
    "They change only what the server reports or logs.": """engine_commands.* dispatch.stats.* dispatch.problems.*
        dispatch.acl.acl_log.* keyspace.samples.* *.FAILURES_LOGGED *.MAX_LISTED *.health.* replication.stream.*""",
    "They are times.  The waits and proofs of the checks rest on them, and slow disks and stalls pass them.": """*_MS
        *_S *_SECONDS *_NS *_TIMEOUTS""",
    "They are ratios or counts of attempts, which small data meets as large data does.": """*_PART *_FACTOR *_SHARE
        *_DIVISOR *_PRESSURE *.MAX_PASSES *.MAX_RESTARTS *.MAX_CATCH_UPS *.TWIN_ERRORS *.FUTILE_LOOKS *.OUTWEIGHS
        *.PAGES_AHEAD *.ROWS_PER_SEARCH *.MIN_PAGES *.MIN_PINNED *._MOVE_COST *.WIDER *.READERS
        *.MAX_CHECKSUMS *.MAX_VISITS_PER_DELETION keyspace.eviction.BATCH keyspace.eviction.DRAWS
        *_PERCENT *.AMPLIFICATION *.DESCRIPTORS_AT_ONCE
        dispatch.forkless.MAX_LIMIT cluster.migration.slot_senders.SLICES""",
    "They are slack of a limit, on which the checks of room.py rest.": """persistence.checkpoints.room.*
        persistence.checkpoints.reserve.* persistence.checkpoints.refusals.* persistence.checkpoints.gate.*
        persistence.checkpoints.policy.SMALL_BYTES persistence.checkpoints.policy.RESERVING_BYTES
        dispatch.forkless.STALL_BYTES dispatch.clients.session.ALL_CHECKED_UP_TO""",
    "They bound a size that follows a limit, or a constant that shrinks.": """keyspace.segments.output.*
        keyspace.segments.store.MAX_PAGE_BYTES keyspace.segments.pinned.REMEMBERED replication.full_sync.*
        keyspace.segments.checkpoint_form.PLAIN_BYTES keyspace.segments.store.PAGED_BYTES""",
    "The profiles of the protocols have the many nodes and histories that pass them.": """cluster.protocol.*
        cluster.ownership.* replication.synchronous.ledger.*""",
    "They concern vectors of many numbers, or graphs of many; tests/datatypes compares both paths.": """
        datatypes.vectors.* formats.rdb_primitives.VECTOR_*""",
    "Only a program, or the pipe of a real child, uses them.": """persistence.checks.* persistence.history.show.*
        replication.service.*""",
}


def shrink(path: str, value: int) -> None:
    """Also in each module that has imported it.  Does nothing to a compiled module."""
    name, _, constant = f"miniredis.{path}".rpartition(".")
    module = import_module(name)
    if not isinstance(module.__spec__.loader, SourceFileLoader):
        return
    usual = getattr(module, constant)
    for other in [each for name, each in sys.modules.items() if name.startswith("miniredis.")]:
        if vars(other).get(constant) is usual and (other is module or not _defines(other, constant)):
            setattr(other, constant, value)


def _defines(module, constant: str) -> bool:
    source = Path(module.__file__)
    return source.suffix != ".py" or re.search(rf"^{constant}\b", source.read_text(), re.MULTILINE) is not None
