"""Directives about stored data: encodings, snapshots, the append-only file, keyspace events."""

from typing import Final

from miniredis.config.directive import Directive, DirectiveGroup
from miniredis.config.structured import Events, PowerOfTwo, SavePoints
from miniredis.config.values import INT_MAX, INT_MIN, LONG_MAX, Choice, Flag, Integer, Lines, Memory, Text

_COUNT: Final = Integer(0, INT_MAX)
_LONG_COUNT: Final = Integer(0, LONG_MAX)
_SIZE: Final = Memory(0, LONG_MAX)
_YES_NO: Final = Flag()

VALUES: Final = DirectiveGroup(
    "Values",
    "OBJECT ENCODING reports a compact encoding for values up to these sizes, as Redis does.",
    [
        Directive(
            "hash-max-listpack-entries",
            _LONG_COUNT,
            "512",
            "Most fields of a hash with a compact encoding.",
            aliases=["hash-max-ziplist-entries"],
        ),
        Directive(
            "hash-max-listpack-value",
            _SIZE,
            "64",
            "Longest field or value of a hash with a compact encoding, in bytes.",
            aliases=["hash-max-ziplist-value"],
        ),
        *[
            Directive(name, _LONG_COUNT, "0", summary, "accepted recent")
            for name, summary in (
                ("hash-min-template-entries", "Fewest fields of a hash that shares its field names with others."),
                ("hash-max-template-entries", "Most fields of a hash that shares its field names with others."),
                ("hash-rdb-load-min-template-entries", "As hash-min-template-entries, for hashes in RDB files."),
                ("hash-rdb-load-max-template-entries", "As hash-max-template-entries, for hashes in RDB files."),
                ("hash-rdb-load-template-disassembly-threshold", "Fewest loaded hashes that share field names."),
            )
        ],
        Directive(
            "list-max-listpack-size",
            Integer(INT_MIN, INT_MAX),
            "-2",
            "Most elements of a list with a compact encoding, or its largest size: -1 to -5 for 4, 8, 16, 32 or 64 kB.",
            aliases=["list-max-ziplist-size"],
        ),
        Directive("list-compress-depth", _COUNT, "0", "Blocks at each end of a list that are not compressed."),
        Directive(
            "set-max-intset-entries", _LONG_COUNT, "512", "Most members of a set of integers with a compact encoding."
        ),
        Directive(
            "set-max-listpack-entries", _LONG_COUNT, "128", "Most members of a set of strings with a compact encoding."
        ),
        Directive(
            "set-max-listpack-value", _LONG_COUNT, "64", "Longest member of a set with a compact encoding, in bytes."
        ),
        Directive(
            "zset-max-listpack-entries",
            _LONG_COUNT,
            "128",
            "Most members of a sorted set with a compact encoding.",
            aliases=["zset-max-ziplist-entries"],
        ),
        Directive(
            "zset-max-listpack-value",
            _SIZE,
            "64",
            "Longest member of a sorted set with a compact encoding, in bytes.",
            aliases=["zset-max-ziplist-value"],
        ),
        Directive(
            "hll-sparse-max-bytes", _SIZE, "3000", "Largest size in bytes of a HyperLogLog with the sparse encoding."
        ),
        Directive("stream-node-max-bytes", _SIZE, "4096", "Most bytes in a block of a stream; 0 for no limit."),
        Directive(
            "stream-node-max-entries", _LONG_COUNT, "100", "Most entries in a block of a stream; 0 for no limit."
        ),
        Directive(
            "stream-idmp-duration",
            Integer(1, 86_400),
            "100",
            "Seconds for which a new stream remembers the message IDs of producers (XADD IDMP).",
        ),
        Directive(
            "stream-idmp-maxsize",
            Integer(1, 10_000),
            "100",
            "Most message IDs that a new stream remembers for each producer (XADD IDMP).",
        ),
        Directive("array-slice-size", PowerOfTwo(256, 65536), "4096", "Indexes in each block of an array.", "accepted"),
        Directive(
            "array-sparse-kmax",
            Integer(0, 256),
            "10",
            "Most elements in a block of an array with a compact encoding.",
            "accepted",
        ),
        Directive(
            "array-sparse-kmin",
            Integer(0, 256),
            "5",
            "Elements at which a block of an array returns to the compact encoding.",
            "accepted",
        ),
        Directive(
            "bitmap-default-roaring",
            _YES_NO,
            "no",
            "Compress new bitmaps.  Compressed ones of other servers become strings here.",
            "accepted recent",
        ),
        Directive(
            "list-max-ziplist-entries", Lines("number", 1, 1), "", "Accepted for configurations of Redis 3.", "accepted"
        ),
        Directive(
            "list-max-ziplist-value", Lines("number", 1, 1), "", "Accepted for configurations of Redis 3.", "accepted"
        ),
        Directive(
            "notify-keyspace-events",
            Events(),
            '""',
            "Which keyspace events are published: K and E for channels, S, T, I and V for hash fields, A"
            " or letters for event classes.",
        ),
        Directive(
            "stream-keyspace-events",
            Events(),
            '""',
            "Which classes of keyspace events are appended to a stream, where they wait for their readers.",
            "own",
        ),
        Directive("stream-keyspace-events-key", Text(), "__events__", "The key of that stream.", "own"),
        Directive("stream-keyspace-events-match", Text(), "*", "Only events of keys with this pattern.", "own"),
        Directive(
            "stream-keyspace-events-maxlen", Integer(1, LONG_MAX), "100000", "Most entries of that stream.", "own"
        ),
    ],
)

SNAPSHOTS: Final = DirectiveGroup(
    "Snapshots",
    "An RDB file with all data, written by SAVE, BGSAVE and the save points.",
    [
        Directive(
            "save",
            SavePoints(),
            "3600 1 300 100 60 10000",
            "Save points: write a snapshot if this many seconds have passed and this many changes were"
            ' made; "" for none.',
        ),
        Directive(
            "dbfilename",
            Text("name", no_slash=b"dbfilename can't be a path, just a filename"),
            "dump.rdb",
            "Name of the RDB file, in `dir`.",
            "protected",
        ),
        Directive(
            "rdb-format",
            Choice([b"auto", b"redis-7.0", b"redis-7.2", b"redis-7.4", b"redis-8", b"valkey-9", b"valkey-9.2"]),
            "auto",
            "Which server's format RDB files and DUMP use; auto: the oldest Redis format that can hold the data.",
            "own",
        ),
        Directive(
            "forkless-policy",
            Choice([b"prefer-fork", b"require-fork", b"prefer-forkless"]),
            "prefer-fork",
            "Whether a forked child writes snapshots, or the server itself, in slices; prefer-fork does the latter if"
            " it cannot fork.",
            "valkey recent",
        ),
        Directive(
            "forkless-infrastructure-enabled",
            _YES_NO,
            "no",
            "Valkey needs this for forkless-policy; here snapshots without a fork need no preparation.",
            "valkey recent accepted fixed",
        ),
        Directive(
            "rdbcompression",
            Flag(also_yes=[b"lzf", b"lz4", b"zstd"]),
            "yes",
            "Compress long strings in RDB files with LZF.  Valkey's lzf, lz4 and zstd mean yes.",
        ),
        Directive(
            "rdbchecksum",
            _YES_NO,
            "yes",
            "Write a checksum at the end of RDB files and verify it when loading.",
            "fixed",
        ),
        Directive(
            "sanitize-dump-payload",
            Choice([b"no", b"yes", b"clients"]),
            "no",
            "Whether values from RDB files and RESTORE are fully verified: always so here.",
            "accepted",
        ),
        Directive(
            "stop-writes-on-bgsave-error", _YES_NO, "yes", "Refuse writes after a snapshot failed, until one succeeds."
        ),
        Directive(
            "rdb-del-sync-files",
            _YES_NO,
            "no",
            "Delete RDB files made for full syncs if no persistence is configured.",
            "accepted",
        ),
        Directive(
            "rdb-save-incremental-fsync", _YES_NO, "yes", "Sync an RDB file to disk regularly while it is written."
        ),
        Directive(
            "rdb-version-check",
            Choice([b"strict", b"relaxed"]),
            "strict",
            "Whether to refuse RDB files of a newer version (strict) or try to load them (relaxed).",
            "valkey",
        ),
    ],
)

APPEND_ONLY: Final = DirectiveGroup(
    "Append-only file",
    "Every change is appended to a log of commands, which is rewritten when it has grown too long.",
    [
        Directive(
            "appendonly",
            _YES_NO,
            "yes",
            "Write every change to the append-only file. If the server starts without save points, the default is no.",
        ),
        Directive(
            "appendfilename",
            Text(
                "name",
                no_slash=b"appendfilename can't be a path, just a filename",
                needed=b"appendfilename can't be empty",
            ),
            "appendonly.aof",
            "Prefix of the names of the append-only files.",
            "fixed",
        ),
        Directive(
            "appenddirname",
            Text(
                "name",
                no_slash=b"appenddirname can't be a path, just a dirname",
                needed=b"appenddirname can't be empty",
            ),
            "appendonlydir",
            "Folder of the append-only files, in `dir`.",
            "fixed",
        ),
        Directive(
            "preload-file",
            Text("rdb:path|aof:path"),
            "",
            "Load this RDB file, or the append-only files of this manifest, instead of the files in `dir`.",
            "fixed recent",
        ),
        Directive(
            "backupdirname",
            Text(
                "name",
                no_slash=b"backupdirname can't be a path, just a dirname",
                needed=b"backupdirname can't be empty",
            ),
            "backupdir",
            "Folder for the files of BACKUP, in `dir`.",
            "fixed recent",
        ),
        Directive(
            "backup-sealed-ttl",
            Integer(0, INT_MAX),
            "0",
            "Seconds after which a sealed backup is deleted; 0 to keep it until BACKUP CLEANUP.",
            "recent",
        ),
        Directive(
            "appendfsync",
            Choice([b"everysec", b"always", b"no"]),
            "everysec",
            "When the append-only file is synced to disk: every second, always before the reply is sent,"
            " or when the system decides (no).",
        ),
        Directive(
            "no-appendfsync-on-rewrite",
            _YES_NO,
            "no",
            "Do not sync the append-only file while a snapshot or rewrite runs.",
        ),
        Directive(
            "auto-aof-rewrite-percentage",
            _COUNT,
            "100",
            "Rewrite the append-only file when it has grown by this percentage; 0 for never.",
        ),
        Directive(
            "auto-aof-rewrite-min-size", _SIZE, "67108864", "Smallest append-only file that is rewritten automatically."
        ),
        Directive(
            "aof-load-truncated",
            _YES_NO,
            "yes",
            "Start even if the last record of the append-only file is cut off; that record is dropped.",
        ),
        Directive(
            "aof-load-corrupt-tail-max-size",
            _LONG_COUNT,
            "0",
            "Start even if up to this many bytes at the end of the append-only file are damaged; they are dropped.",
        ),
        Directive(
            "aof-use-rdb-preamble",
            _YES_NO,
            "yes",
            "Write the base of the append-only file in RDB format, which loads faster.",
        ),
        Directive(
            "aof-timestamp-enabled",
            _YES_NO,
            "no",
            "Write timestamps into the append-only file, so that the data of an earlier time can be restored.",
        ),
        Directive(
            "aof-checksum",
            _YES_NO,
            "yes",
            "Write a checksum after each write to the append-only file, to detect damage when loading.",
            "own",
        ),
        Directive(
            "aof-checkpoints",
            _YES_NO,
            "no",
            "Shorten the append-only file by writing only the changed keys, and start without reading the values.",
            "own",
        ),
        Directive(
            "aof-history-seconds",
            _LONG_COUNT,
            "0",
            "Keep replaced append-only files this long, so that miniredis restore can go back in time; 0 for off.",
            "own",
        ),
        Directive(
            "aof-history-dir",
            Text("path"),
            "",
            "Move the files of aof-history-seconds to this folder; if empty, they stay in dir.",
            "own protected",
        ),
        Directive("aof-disable-auto-gc", _YES_NO, "no", "Keep old append-only files after a rewrite."),
        Directive(
            "aof-rewrite-incremental-fsync",
            _YES_NO,
            "yes",
            "Sync a rewritten append-only file to disk regularly while it is written.",
        ),
    ],
)

GROUPS: Final = [VALUES, SNAPSHOTS, APPEND_ONLY]
