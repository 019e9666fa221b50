"""Replies of a server in memory to commands about its disk and its replicas, which it does not have.

A tested program may save a snapshot or wait for replicas, and should not get an error for that.
"""

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandCode
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.stats.statistics import ServerStatistics
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.replies import OK, Status


class NoDisk:
    """The commands about snapshots, each of which is complete at once."""

    def __init__(self, stats: ServerStatistics) -> None:
        self._stats = stats
        self._saved_ms: int | None = None

    def last_save_s(self) -> int:
        return (self._stats.started_ms if self._saved_ms is None else self._saved_ms) // 1000

    def save(self, ctx: Context, argv: list[bytes]) -> object:
        self._saved_ms = ctx.now_ms
        return OK

    def bgsave(self, ctx: Context, argv: list[bytes]) -> object:
        options = [word.upper() for word in argv[1:]]
        if options == [b"CANCEL"]:
            raise error(b"Background saving is currently not in progress or scheduled")
        if options not in ([], [b"SCHEDULE"]):
            raise syntax_error()
        self._saved_ms = ctx.now_ms
        return Status(b"Background saving started")

    def lastsave(self, ctx: Context, argv: list[bytes]) -> object:
        return self.last_save_s()

    def info_fields(self) -> list[tuple[str, object]]:
        """The fields that programs read to see whether the server is ready and a snapshot has ended."""
        return [
            ("loading", 0),
            ("rdb_bgsave_in_progress", 0),
            ("rdb_last_save_time", self.last_save_s()),
            ("rdb_last_bgsave_status", "ok"),
            ("aof_enabled", 0),
            ("aof_rewrite_in_progress", 0),
        ]


def bgrewriteaof(ctx: Context, argv: list[bytes]) -> object:
    return Status(b"Background append only file rewriting started")


def wait(ctx: Context, argv: list[bytes]) -> object:
    parse_int(argv[1])
    if parse_int(argv[2]) < 0:
        raise error(b"timeout is negative")
    return 0


def answer_without_disk(engine: Engine) -> None:
    disk = NoDisk(engine.stats)
    answers: dict[bytes, CommandCode] = {
        b"save": disk.save,
        b"bgsave": disk.bgsave,
        b"bgrewriteaof": bgrewriteaof,
        b"lastsave": disk.lastsave,
        b"wait": wait,
    }
    for name, code in answers.items():
        command = engine.commands.named(name)
        if command is not None:
            command.run = code
    engine.stats.info_sources.setdefault(b"persistence", []).append(disk.info_fields)
