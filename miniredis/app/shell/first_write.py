"""The shell on a folder that is no database of ours yet: it reads a copy, until a write creates or adopts the folder.

The copy is read-only, so its server decides what a write is, also in a script or a transaction.  Before the refused
command runs again on the folder, the earlier ones do, unseen: they have changed no data, but may have begun a
transaction, loaded a script or chosen a user.
"""

import os
import re
import sys
from collections.abc import Iterator
from dataclasses import replace
from tempfile import TemporaryDirectory
from typing import Final

from miniredis.app.shell.connection import STREAMING, Connection
from miniredis.app.shell.places import FolderPlace
from miniredis.data_folder import names
from miniredis.data_folder.argument import Argument, ArgumentError, Kind, argument_of
from miniredis.data_folder.folder import Directives, Folder
from miniredis.embedded.rival_snapshot import reading_keywords, writing_keywords
from miniredis.resp.errors import ReplyError

#: Commands that a read-only server accepts, but that would have no effect on a copy.
ACTING: Final = re.compile(rb"(bg)?save |bgrewriteaof |replicaof |slaveof |config (set|rewrite)\b", re.IGNORECASE)
#: Commands that have an effect only on a server that runs in the folder.
FOR_A_SERVER: Final = (b"shutdown", b"publish", b"spublish")
#: Commands that count as writes, each with its read-only twin.  With some arguments they only read.
READING_TWINS: Final = {
    b"sort": b"SORT_RO",
    b"georadius": b"GEORADIUS_RO",
    b"georadiusbymember": b"GEORADIUSBYMEMBER_RO",
    b"bitfield": b"BITFIELD_RO",
    b"getex": b"GET",
}


class FirstWriteConnection(Connection):
    """`is_session` lets reads of a missing database answer from an empty one, since a write may follow.

    Methods also raise `OpenError` and `ArgumentError`.
    """

    def __init__(
        self, argument: Argument, directives: Directives, database: int, protocol: int, is_session: bool
    ) -> None:
        self._argument, self._directives, self._start = argument, directives, (database, protocol)
        #: Why reads fail; empty if they do not.
        self._problem = "" if is_session or argument.kind is not Kind.NOTHING else argument.absence()
        #: The commands that ran on the copy, and None where the connection ended.
        self._earlier: list[list[bytes] | None] = []
        self._refusals = 0
        self._files = argument.files(directives)
        #: When the copied files were last written; None once the user knows that the copy is older than they are.
        self._copied_s: float | None = None if argument.user else self._files.last_change_s()
        self._was_ours = Folder(argument.path).was_opened()
        self.is_on_copy = True
        super().__init__(self._open_copy(), database, protocol)
        self._watcher = Connection(self.place, 0, 2)

    def _open_copy(self) -> FolderPlace:
        argument = self._argument
        if argument.kind is not Kind.NOTHING:
            try:
                place = FolderPlace(argument.path, reading_keywords(argument, self._directives), readonly=True)
            except ArgumentError as problem:
                self._problem = str(problem)
            else:
                if argument.user:
                    _tell(f"This is a copy of the files of {argument.user}. The server itself is {argument.address}")
                return place
        elif not self._problem:
            _tell(f"A write will create the database: {argument.absence()}")
        with TemporaryDirectory() as empty:
            os.mkdir(os.path.join(empty, names.LOG_FOLDER))
            others = {name: lines for name, lines in self._directives.items() if name not in names.FILE_NAMES}
            place = FolderPlace(empty, others, readonly=True)
        place.name = os.path.basename(argument.path)
        return place

    def has_read_nothing(self) -> bool:
        """Whether commands were answered from an empty copy, and no write has made the database."""
        return self.is_on_copy and self._argument.kind is Kind.NOTHING and any(self._earlier)

    def close(self) -> None:
        if self.is_on_copy:
            self._earlier.append(None)
        super().close()

    def leave(self) -> None:
        self._watcher.close()
        super().leave()

    def run(self, words: list[bytes]) -> Iterator[object]:
        if self.is_on_copy and not self._is_opened_meanwhile():
            if words[0].lower() in STREAMING:
                raise ArgumentError(self._problem or f"no messages reach {self._argument.name} until it is opened")
            if words[0].lower() in FOR_A_SERVER:
                self._argument.demand_unused()
            if not ACTING.match(b" ".join([*words[:2], b""])):
                replies = self._as_read(words) or list(super().run(words))
                if not self._has_refused_write():
                    if self._problem and not isinstance(replies[-1], ReplyError):
                        raise ArgumentError(self._problem)
                    self._earlier.append(words)
                    self._tell_if_outdated()
                    yield from replies
                    return
        if self.is_on_copy:
            self._go_to_folder()
        yield from super().run(words)

    def _tell_if_outdated(self) -> None:
        if self._copied_s is not None and self._files.last_change_s() != self._copied_s:
            self._copied_s = None
            _tell(f"The files of {self._argument.name} have changed, but this shell reads a copy. Start it again")

    def _is_opened_meanwhile(self) -> bool:
        folder = Folder(self._argument.path)
        return folder.is_served() or (folder.was_opened() and not self._was_ours)

    def _as_read(self, words: list[bytes]) -> list[object]:
        """The reply of the command's read-only twin; none if there is no twin, or it refuses these arguments."""
        twin = READING_TWINS.get(words[0].lower())
        if twin is None or self.is_in_transaction:
            return []
        reply = self.ask(twin, *words[1:])
        return [] if isinstance(reply, ReplyError) and not reply.message.startswith(b"WRONGTYPE") else [reply]

    def _has_refused_write(self) -> bool:
        """Whether the copy has refused a write.  The statistics also count an error that a script has caught."""
        statistics = self._watcher.ask(b"INFO", b"errorstats")
        found = re.search(rb"errorstat_READONLY:count=(\d+)", statistics) if isinstance(statistics, bytes) else None
        before, self._refusals = self._refusals, int(found[1]) if found else 0
        return self._refusals > before

    def _go_to_folder(self) -> None:
        now = argument_of(self._argument.path, self._directives)
        replace(now, name=self._argument.name).demand_unused()
        directives = writing_keywords(now, self._directives)
        # A name with one dot, such as notes.local, may be a folder.
        if self._argument.is_ambiguous and self._argument.name.count(".") > 1:
            raise ArgumentError(self._argument.absence())
        news, earlier = now.news_of_write(self._directives), list(self._earlier)
        has_missed = self._is_opened_meanwhile() and any(words and words[0].lower() == b"watch" for words in earlier)
        self.leave()
        self.place = FolderPlace(now.path, directives, readonly=False)
        self.is_on_copy = False
        _tell(news)
        self.begin_again(*self._start)
        if has_missed:  # a WATCH of the copy has not seen the other program's writes
            raise ConnectionError("another program has opened the database since your WATCH; begin again")
        for words in earlier:
            if words is None:
                self.close()
            else:
                self.ask(*words)


def _tell(text: str) -> None:
    if text:
        print(text, file=sys.stderr)
