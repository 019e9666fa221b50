"""Receives a snapshot from the primary, loads it and replaces our data with it.

The directive repl-diskless-load chooses the method:
    disabled, on-empty-db     store the whole snapshot in a file first, then load it beside our data
    swapdb                    load it beside our data while it is received
    flushdb                   delete our data as soon as the snapshot's version is known to be readable, and load it
                              while it is received; on-empty-db does the same if we have no data

If we have no keys, a stored snapshot is loaded directly, and clients get LOADING errors.  Valkey calls flushdb
flush-before-load.

"Beside our data" means that clients still use the old data, which is replaced only after the whole snapshot was read
without errors.  If memory becomes short meanwhile, a stored snapshot is first checked to its end without keeping its
keys; then our data is deleted and the snapshot is loaded.

Loading is done in slices: call `step` until it returns True, then `put_in_place`.
"""

from enum import Enum, auto
from typing import Final

from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import GATE_LOADING
from miniredis.dispatch.load_delay import LoadDelay
from miniredis.formats import rdb_file
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import RdbReader
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.replacement import ReplacementData
from miniredis.keyspace.snapshot import LOADED, NEED_INPUT, SnapshotLoader
from miniredis.replication.interfaces import Storage, Store

#: Keys or elements loaded between two checks of the time.
KEYS_A_STEP: Final = 256
#: Bytes read from a store at once.
CHUNK: Final = 1 << 18
#: Steps between two checks of the free memory.
STEPS_BETWEEN_MEMORY_CHECKS: Final = 64


class LoadMode(Enum):
    STORED = auto()
    DIRECT = auto()
    KEEP_OLD_DATA = auto()


class Payload:
    """Separates the snapshot from the data that follows it: it ends after `size` bytes, or at `mark`."""

    def __init__(self, size: int, mark: bytes) -> None:
        self.size: int = size
        self.mark: bytes = mark
        self.received: int = 0
        self.is_complete = False
        #: Data received after the snapshot's end.
        self.rest: bytes = b""
        self._tail: bytes = b""

    def feed(self, data: bytes) -> bytes:
        """The part of `data` that certainly belongs to the snapshot."""
        if not self.mark:
            piece = data[: self.size - self.received]
            self.received += len(piece)
            if self.received == self.size:
                self.is_complete = True
                self.rest = data[len(piece) :]
            return piece
        data = self._tail + data
        place = data.find(self.mark)
        if place >= 0:
            self.is_complete = True
            self.rest = data[place + len(self.mark) :]
            self._tail = b""
            data = data[:place]
        else:
            kept = min(len(self.mark) - 1, len(data))
            self._tail = data[len(data) - kept :]
            data = data[: len(data) - kept]
        self.received += len(data)
        return data


def announced_payload(line: bytes) -> Payload | None:
    """Parse the header line of a snapshot; None if it is invalid."""
    if line.startswith(b"$EOF:") and len(line) == 45:
        return Payload(-1, line[5:])
    return Payload(int(line[1:]), b"") if line.startswith(b"$") and line[1:].isdigit() else None


class Incoming:
    """One snapshot that is being received.  After a FormatError or OSError in `feed` or `step`, call `give_up`."""

    def __init__(self, engine: Engine, payload: Payload, storage: Storage) -> None:
        self.engine: Engine = engine
        self.payload: Payload = payload
        self.storage: Storage = storage
        self.mode: LoadMode = self._choose_mode()
        self.delay: LoadDelay = LoadDelay(engine.config)
        #: Whether our data was deleted: without this snapshot it is incomplete.
        self.has_begun: bool = False
        self.loaded_bytes: int = 0
        #: Bytes that were received but not loaded yet.
        self.unread_bytes: int = 0
        self._store: Store | None = storage.open() if self.mode == LoadMode.STORED else None
        self._loader: SnapshotLoader | None = None
        self._beside: ReplacementData | None = None
        self._pieces: list[bytes] = []
        self._steps: int = 0
        #: Whether the data received so far is too short to contain the version.
        self._needs_more: bool = False

    def _choose_mode(self) -> LoadMode:
        config = self.engine.config
        wanted = config.text("repl-diskless-load")
        if wanted == b"swapdb":
            return LoadMode.KEEP_OLD_DATA
        flushes = wanted in (b"flushdb", b"flush-before-load")
        if flushes or (wanted == b"on-empty-db" and self.engine.keyspace.total_keys() == 0):
            return LoadMode.DIRECT
        return LoadMode.STORED

    def feed(self, data: bytes) -> None:
        """Process data from the connection."""
        self._needs_more = False
        piece = self.payload.feed(data)
        if self._store is not None:
            if piece:
                self._store.write(piece)
        elif piece:
            self._pieces.append(piece)
            self.unread_bytes += len(piece)

    def may_step(self) -> bool:
        """Whether there is data to load now."""
        if self._store is not None:
            return self.payload.is_complete
        return (self.unread_bytes > 0 or self.payload.is_complete) and not self._needs_more

    def keeps_old_data(self) -> bool:
        """Whether clients still use the old data while the new data is loaded."""
        return self._beside is not None

    def aux(self) -> dict[bytes, bytes]:
        return self._loader.aux if self._loader is not None else {}

    def functions(self) -> list[bytes]:
        return self._loader.functions if self._loader is not None else []

    def keys(self) -> int:
        return self._loader.keys if self._loader is not None else 0

    # -- loading

    def step(self) -> bool:
        """Load the next part; return True when everything is loaded."""
        loader = self._loader
        if loader is None:
            if not self._is_readable():
                return False
            loader = self._loader = self._begin()
        # With a delay for each key, load the keys one by one.
        state = loader.run(1 if self.engine.config.int("key-load-delay") else KEYS_A_STEP)
        if self._beside is not None:
            self._beside.new.effects.clear()
            self._check_memory()
        elif self.has_begun:
            self.engine.effects.clear()
        if state == NEED_INPUT:
            self._feed_loader(loader)
        elif state == LOADED:
            if self.has_begun or self._beside is not None:
                return True
            self._replace_checked()
        return False

    def _is_readable(self) -> bool:
        """Whether the version is readable, which must be known before our data is deleted; FormatError if it is not."""
        if self.mode != LoadMode.DIRECT:
            return True
        head = b"".join(self._pieces)
        reader = RdbReader(self.engine.keyspace.values, verify=False)
        reader.feed(head)
        if self.payload.is_complete:
            reader.finish()
        self._needs_more = reader.next_event() == rdb_file.NEED_INPUT
        return not self._needs_more

    def _begin(self) -> SnapshotLoader:
        keyspace = self.engine.keyspace
        if self.mode == LoadMode.DIRECT or (self.mode == LoadMode.STORED and keyspace.total_keys() == 0):
            self._drop_our_data()
        else:
            self._beside = ReplacementData(keyspace)
            keyspace = self._beside.new
        return self._new_loader(keyspace)

    def _new_loader(self, keyspace: Keyspace) -> SnapshotLoader:
        verify = self.engine.config.flag("rdbchecksum")
        return SnapshotLoader(
            keyspace, drop_expired=False, verify=verify, total_size=self.payload.size if not self.payload.mark else -1
        )

    def _drop_our_data(self) -> None:
        self.has_begun = True
        self.engine.admission.gates |= GATE_LOADING
        self._flush()

    def _flush(self) -> None:
        for database in self.engine.keyspace.databases:
            self.engine.keyspace.flush(database.index)
        for aux in self.engine.keyspace.values.module_aux.values():
            aux.replace([])

    def _check_memory(self) -> None:
        """If memory is short for both data sets, drop the new one and load it again later, or give up."""
        self._steps += 1
        if self._steps % STEPS_BETWEEN_MEMORY_CHECKS or not self.storage.is_memory_short():
            return
        if self._store is None:
            raise FormatError(
                "there is not enough memory for the new data beside our own; with repl-diskless-load disabled it is "
                "checked first and then takes its place"
            )
        self.engine.log(
            "warning", "Memory is short: the new data is checked first, then ours is dropped and it is loaded"
        )
        self._drop_new_data()
        self._store.rewind()
        self._loader = self._new_loader(self.engine.keyspace)
        self._loader.keeps_keys = False

    def _replace_checked(self) -> None:
        """Load the checked snapshot for good: the check did not keep any keys."""
        assert self._store is not None
        self._store.rewind()
        self._drop_our_data()
        self._loader = self._new_loader(self.engine.keyspace)

    def _feed_loader(self, loader: SnapshotLoader) -> None:
        if self._store is not None:
            piece = self._store.read(CHUNK)
        else:
            piece = b"".join(self._pieces)
            self._pieces = []
            self.unread_bytes = 0
        self.loaded_bytes += len(piece)
        if piece:
            loader.reader.feed(piece)
        elif self.payload.is_complete:
            loader.reader.finish()

    def put_in_place(self) -> None:
        """Replace our data by the new data."""
        if self._beside is not None:
            self._beside.exchange()
        if self._loader is not None:
            self._loader.replace_module_data()
        self._close()

    def give_up(self) -> None:
        """Abort, and delete data that was loaded partly."""
        if self.has_begun:
            self._flush()
        self._close()

    def _drop_new_data(self) -> None:
        if self._beside is not None:
            self._beside.drop()
            self._beside = None

    def _close(self) -> None:
        if self.has_begun:
            self.engine.admission.gates &= ~GATE_LOADING
        self._drop_new_data()
        self._pieces = []
        if self._store is not None:
            self._store.close()
            self._store = None
