"""BACKUP and its subcommands."""

from collections.abc import Callable
from typing import Final

from twisted.internet.defer import Deferred

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.persistence.backups.backup import Backup
from miniredis.persistence.commands import persistence_of
from miniredis.resp.errors import error
from miniredis.resp.replies import OK, MapReply

group = CommandGroup("server")
group.container("BACKUP", since="8.10.0", summary="Commands about the backup of all data.")

CHANGES: Final = "admin noscript"


def _answer_later(
    ctx: Context, backup: Backup, begin: Callable[[Callable[[OSError | None], None]], None], problem: bytes
) -> object:
    """Reply OK when the files are complete; a transaction cannot wait for a reply, so there the server blocks."""
    failures: list[OSError] = []
    answer: Deferred[object] = Deferred()

    def done(failure: OSError | None) -> None:
        if failure is not None:
            failures.append(failure)
        answer.callback(OK if failure is None else error(problem + (failure.strerror or str(failure)).encode()))

    begin(done)
    if not ctx.may_block:
        backup.settle()
        return error(problem + (failures[0].strerror or "").encode()) if failures else OK
    return answer


@group.command("BACKUP START", flags=CHANGES, since="8.10.0", summary="Begins a backup of all data.", reply="status")
def backup_start(ctx: Context, argv: list[bytes]) -> object:
    persistence_of(ctx).backup.start(ctx.may_block)
    return OK


@group.command(
    "BACKUP SEAL",
    flags=CHANGES,
    since="8.10.0",
    summary="Completes the backup with what was written since.",
    reply="status",
)
def backup_seal(ctx: Context, argv: list[bytes]) -> object:
    backup = persistence_of(ctx).backup
    return _answer_later(ctx, backup, backup.seal, b"Can't seal the backup: ")


@group.command(
    "BACKUP ABORT", flags=CHANGES, since="8.10.0", summary="Aborts a backup that is not sealed.", reply="status"
)
def backup_abort(ctx: Context, argv: list[bytes]) -> object:
    backup = persistence_of(ctx).backup
    return _answer_later(ctx, backup, backup.abort, b"Can't delete the files: ")


@group.command(
    "BACKUP CLEANUP", flags=CHANGES, since="8.10.0", summary="Deletes the files of a sealed backup.", reply="status"
)
def backup_cleanup(ctx: Context, argv: list[bytes]) -> object:
    backup = persistence_of(ctx).backup
    return _answer_later(ctx, backup, backup.clean_up, b"Can't delete the files: ")


@group.command(
    "BACKUP STATUS", flags="admin stale", since="8.10.0", summary="Returns the progress of the backup.", reply="any"
)
def backup_status(ctx: Context, argv: list[bytes]) -> object:
    backup = persistence_of(ctx).backup
    return MapReply(
        [
            b"state", backup.state, b"error", backup.problem.encode(), b"start_time", b"%d" % backup.started_s,
            b"end_time", b"%d" % backup.sealed_s,
        ]
    )  # fmt: skip


@group.command(
    "BACKUP LIST",
    flags="admin stale",
    since="8.10.0",
    summary="Lists the files of the backup that are complete.",
    reply="texts",
)
def backup_list(ctx: Context, argv: list[bytes]) -> object:
    return persistence_of(ctx).backup.files()


group.help("BACKUP", since="8.10.0")
