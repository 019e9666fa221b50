"""SAVE, BGSAVE, LASTSAVE, BGREWRITEAOF."""

from collections.abc import Iterator

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.data_folder.disk import Disk
from miniredis.dispatch.contexts import engine_of
from miniredis.engine_commands.debug_commands import add_subcommand
from miniredis.formats.errors import FormatError
from miniredis.keyspace.snapshot import LOADED, NEED_INPUT, SnapshotLoader, SnapshotWriter
from miniredis.persistence.functions import StoredFunctions
from miniredis.persistence.loading import CHUNK, LoadError
from miniredis.persistence.persistence import Persistence
from miniredis.persistence.set_aside import SetAside, restore_module_data, saved_module_data
from miniredis.resp.errors import ReplyError, error, syntax_error
from miniredis.resp.replies import OK, Status

group = CommandGroup("server")


def persistence_of(ctx: Context) -> Persistence:
    """The persistence of the server; raises an error if it has none."""
    persistence = engine_of(ctx).parts.find(Persistence)
    if persistence is None:
        raise error(b"this server keeps nothing on disk")
    return persistence


@group.command(
    "SAVE",
    flags="admin noscript no_async_loading no_multi",
    complexity="O(N) where N is the total number of keys in all databases",
    summary="Writes all keys to the RDB file, and does nothing else meanwhile.",
    reply="status",
)
def save(ctx: Context, argv: list[bytes]) -> object:
    snapshots = persistence_of(ctx).snapshots
    if snapshots.child is not None:
        raise error(b"Background save already in progress")
    if not snapshots.save():
        raise ReplyError(b"ERR")
    return OK


@group.command(
    "BGSAVE",
    flags="admin noscript no_async_loading",
    summary="Writes all keys to the RDB file, in the background.",
    syntax="[SCHEDULE | CANCEL]",
    reply="status",
)
def bgsave(ctx: Context, argv: list[bytes]) -> object:
    persistence = persistence_of(ctx)
    snapshots = persistence.snapshots
    schedule = False
    if len(argv) > 1:
        word = argv[1].upper()
        if len(argv) > 2 or word not in (b"SCHEDULE", b"CANCEL"):
            raise syntax_error()
        if word == b"CANCEL":
            return _cancel(persistence)
        schedule = True
    if snapshots.child is not None:
        raise error(b"Background save already in progress")
    # A fork during a transaction would save only some of its writes.
    if persistence.has_child() or not ctx.may_block:
        if not schedule and ctx.may_block:
            raise error(
                b"Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to "
                b"schedule a BGSAVE whenever possible."
            )
        snapshots.is_scheduled = True
        return Status(b"Background saving scheduled")
    if not snapshots.begin():
        raise ReplyError(b"ERR")
    return Status(b"Background saving started")


def _cancel(persistence: Persistence) -> object:
    snapshots = persistence.snapshots
    was_running = snapshots.child is not None
    if not snapshots.cancel():
        raise error(b"Background saving is currently not in progress or scheduled")
    return Status(b"Background saving cancelled" if was_running else b"Scheduled background saving cancelled")


@group.command(
    "LASTSAVE",
    flags="loading stale fast",
    summary="Tells when the RDB file was last written.",
    reply="int",
    acl="admin dangerous",
    tips="nondeterministic_output",
)
def lastsave(ctx: Context, argv: list[bytes]) -> object:
    return persistence_of(ctx).snapshots.last_save_s


@group.command(
    "BGREWRITEAOF",
    flags="admin noscript no_async_loading",
    summary="Rewrites the append-only file in the background, as short as possible.",
    reply="status",
)
def bgrewriteaof(ctx: Context, argv: list[bytes]) -> object:
    persistence = persistence_of(ctx)
    if persistence.rewriter.is_shown():
        raise error(b"Background append only file rewriting already in progress")
    if persistence.log is not None and (persistence.checkpoints.is_on() or persistence.rewriter.is_running()):
        persistence.rewriter.schedule()
        persistence.checkpoints.request_compaction()
        return Status(b"Background append only file rewriting " + (b"started" if ctx.may_block else b"scheduled"))
    if persistence.has_child() or not ctx.may_block:
        persistence.rewriter.schedule()
        return Status(b"Background append only file rewriting scheduled")
    if not persistence.rewriter.begin():
        raise error(b"Can't execute an AOF background rewriting. Please check the server logs for more information.")
    return Status(b"Background append only file rewriting started")


def debug_reload(ctx: Context, argv: list[bytes]) -> object:
    """Save everything to the RDB file and load it (NOSAVE: only load it); in memory if the server has no files."""
    words = [word.upper() for word in argv[2:]]
    for word in words:
        if word not in (b"MERGE", b"NOFLUSH", b"NOSAVE"):
            raise error(b"DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.")
    engine = engine_of(ctx)
    functions = StoredFunctions(engine.scripting)
    loader = SnapshotLoader(ctx.keyspace, not engine.role.is_replica)
    loader.refuse_existing = b"NOFLUSH" in words and b"MERGE" not in words
    try:
        persistence = engine.parts.find(Persistence)
        if persistence is not None:
            snapshots = persistence.snapshots
            functions = snapshots.functions
            if b"NOSAVE" not in words and not snapshots.save():
                raise ReplyError(b"ERR")
            chunks = _chunks_of(snapshots.disk, snapshots.path())
        else:
            writer = SnapshotWriter(ctx.keyspace)
            writer.begin([], functions.sources())
            chunks = iter(list(iter(writer.step, b"")))
        own = SetAside(engine, functions) if b"NOFLUSH" not in words else None
        try:
            while (state := loader.run()) != LOADED:
                if state == NEED_INPUT and (chunk := next(chunks, b"")):
                    loader.reader.feed(chunk)
                elif state == NEED_INPUT:
                    loader.reader.finish()
            if own is not None:
                functions.load(loader.functions)
        except FormatError, OSError:
            if own is not None:
                own.give_back()
            raise
        if own is not None:
            own.drop()
            loader.replace_module_data()
        else:
            restore_module_data(saved_module_data(engine))  # indexes have not seen the keys that were loaded
        _note_flushed(ctx)
    except (FormatError, OSError) as problem:
        engine.log("warning", f"DEBUG RELOAD: {problem}")
        raise error(b"Error trying to load the RDB dump, check server logs.") from None
    ctx.replay_nothing()
    engine.log("warning", "DB reloaded by DEBUG RELOAD")
    return OK


def debug_loadaof(ctx: Context, argv: list[bytes]) -> object:
    """Delete all data and load the append-only files."""
    engine = engine_of(ctx)
    persistence = persistence_of(ctx)
    if not ctx.may_block:
        raise error(b"Error trying to load the AOF files, check server logs.")
    try:
        persistence.startup.load_again()
    except (LoadError, OSError) as problem:
        engine.log("warning", f"DEBUG LOADAOF: {problem}")
        raise error(b"Error trying to load the AOF files, check server logs.") from None
    _note_flushed(ctx)
    ctx.replay_nothing()
    engine.log("warning", "Append Only File loaded by DEBUG LOADAOF")
    return OK


def _note_flushed(ctx: Context) -> None:
    """Mark watched keys as changed, and client-side caches as outdated."""
    ctx.effects.note_reload(len(ctx.keyspace.databases))


add_subcommand("LOADAOF", "Flush all data and load the append-only files.", 2, 2, debug_loadaof)
add_subcommand("RELOAD [MERGE] [NOFLUSH] [NOSAVE]", "Save all keys and load them again.", 2, 5, debug_reload)


def _chunks_of(disk: Disk, path: str) -> Iterator[bytes]:
    for offset in range(0, disk.size(path), CHUNK):
        yield disk.read_part(path, offset, CHUNK)
