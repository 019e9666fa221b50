"""Collects the commands that change a large value, and runs them again when the value returns from the disk.

A patch has commands from the records of writes, which give the same result at any time and under any settings.  Each
must name only its own key.  They all have succeeded once, so a failure means that the value is damaged.
keyspace/segments/pages/paged_keys.py keeps them until the next checkpoint.

Some changes cannot be patches, so the next checkpoint writes the whole value:

- a command that takes data from another key, such as RENAME or SUNIONSTORE (SMOVE is an exception);
- any change of a time series that is part of a compaction rule, or of a t-digest;
- a change of the encoding, the first expiry of a field or member, and any new expiry of a sorted set's member;
- any change while a module of your own is loaded.
"""

from random import Random

from miniredis.commands.context import Client, Context
from miniredis.commands.declaration import Command
from miniredis.commands.footprint import MAX_WORDS
from miniredis.datatypes.value import Value
from miniredis.dispatch.calls import positions
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.own_commands import begin_replay, find_for, look_up_for
from miniredis.dispatch.sinks import WriteListener
from miniredis.formats.dialects import Dialect
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import shown_key
from miniredis.formats.rdb_versions import REDIS_7_2_RDB_VERSION
from miniredis.keyspace.database import EXPIRE_IGNORE
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.pages.paged_keys import PagedKey
from miniredis.keyspace.segments.store import backing_of
from miniredis.keyspace.write_record import WriteRecord
from miniredis.resp.encoder import encode_command
from miniredis.resp.errors import ReplyError


class Patches(WriteListener):
    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._session: Session | None = None

    def _own_session(self) -> Session:
        """The session that runs patches.

        It has a keyspace of its own, so that its commands do not affect the server.
        """
        if self._session is None:
            real = self._engine.keyspace
            keyspace = Keyspace(1, Random(0), real.values)
            keyspace.limits = real.limits
            keyspace.set_expire_policy(EXPIRE_IGNORE)
            self._session = self._engine.own_session(ClientConnection())
            self._session.context = Context(keyspace, self._session, self._engine)
            begin_replay(self._session)
            self._session.dialect = Dialect.EARLIER  # a patch may be of that dialect, and ours suit both
        return self._session

    # -- collecting

    def on_write(self, record: WriteRecord, client: Client) -> None:
        """Give each pending key its part of the record's commands."""
        engine = self._engine
        is_exact = not engine.effects.may_lack_keys
        for index in range(engine.keyspace.statistics.used_databases):
            database = engine.keyspace.databases[index]
            backing = backing_of(database)
            if backing is not None and backing.paged.pending:
                own = [each.argv for each in record.commands if each.db_index == index]
                for paged in backing.paged.pending if is_exact else []:
                    for each in self._patch_for(paged, database.table.resident(paged.key), own):
                        backing.paged.add_command(paged, encode_command(each))
                backing.paged.end_command()

    def _patch_for(self, paged: PagedKey, value: object, commands: list[list[bytes]]) -> list[list[bytes]]:
        """The commands to add to the patch of a key; empty if they do not describe the change of this key alone."""
        if isinstance(value, Value) and value.referring_keys():
            return []
        patch: list[list[bytes]] = []
        for argv in commands:
            command = look_up_for(self._own_session(), self._engine.commands, argv)
            if command is None:
                return []
            keys = [argv[at] for at in positions(command, argv)]
            if keys and paged.key not in keys:
                continue
            own = _own_part(command, argv, keys, paged.key, value)
            if not own or not _is_known_to_readers(command, paged.version):
                return []
            patch += own
        return patch

    # -- running

    def run(self, key: bytes, value: object, commands: list[list[bytes]]) -> object:
        """Run the commands of a patch on a value, and return the resulting value.  Raises FormatError."""
        session = self._own_session()
        ctx = session.context
        ctx.keyspace.clock.now_ms = self._engine.keyspace.now_ms
        try:
            # rare: a patch is run
            ctx.db.table.set(key, value)
            for argv in commands:
                try:
                    find_for(session, self._engine.commands, argv).run(ctx, argv)
                except (ReplyError, ValueError) as problem:
                    name = argv[0].decode("latin-1").upper()
                    cause = problem.message.decode(errors="replace") if isinstance(problem, ReplyError) else problem
                    raise FormatError(f"a stored {name} for the key {shown_key(key)} fails: {cause}") from None
            value = ctx.db.table.get(key)
        finally:
            ctx.db.clear()
        if value is None:
            raise FormatError("its patches delete it")
        return value


def _is_known_to_readers(command: Command, version: int) -> bool:
    """Whether every server that loads a value of this RDB version has the command."""
    return version > REDIS_7_2_RDB_VERSION or len(command.module) > 0 or command.since < "7.1"


def _own_part(command: Command, argv: list[bytes], keys: list[bytes], key: bytes, value: object) -> list[list[bytes]]:
    """Commands with the same effect on a key that name no other key; empty if there are none."""
    footprint = command.footprint
    argv = [command.container or command.name, *argv[1:]]  # a later start may give the command another name
    if footprint.cut is not None:
        return footprint.cut(argv, key, value)
    return [argv] if len(keys) == 1 and len(argv) <= MAX_WORDS and not footprint.reads_other_keys else []
