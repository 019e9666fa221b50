"""Lets merges take unusual segments, and checks that none brings a deleted key back.

An audit seldom sees such a key, because the next merge may remove it again.
"""

from contextlib import suppress
from pathlib import Path

from miniredis.formats import aof
from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import SEGMENT_SUFFIX, parse_manifest
from miniredis.keyspace.segments import merging
from miniredis.persistence.checks.segment_repair import has_pages


def draw_segments(chance) -> None:
    """Add a segment to some merges.  The server chooses only by costs, so any choice must keep the data."""
    usual = merging.choose

    def choose(backing, *limits) -> list:
        merged = usual(backing, *limits)
        if not merged or chance.random() < 0.7:
            return merged
        readable = [each for each in backing.segments if each.unreadable_at != each.dead_bytes]
        added = chance.choice([each for each in readable if each.deletion_bytes] or readable or merged)
        return [each for each in backing.segments if each in merged or each is added]

    merging.choose = choose


def _changes_in(text: bytes) -> dict:
    """For each place that a segment names, whether the key exists afterwards."""
    reader, database, changes = aof.AofReader(0, len(text)), 0, {}
    reader.feed(text)
    reader.finish()
    while (event := reader.next_event()) not in (aof.END, aof.TORN):
        name = reader.argv[0] if event == aof.COMMAND else b""
        if name == b"SELECT":
            database = int(reader.argv[1])
        elif name in (b"SET", b"RESTORE", b"DEL"):
            changes[database, reader.argv[1]] = name != b"DEL"
    return changes


class MergeWatch:
    """Compares the keys in the segments of each manifest with those of the one before, if both have the same base."""

    def __init__(self, machine) -> None:
        self._machine, self._manifests = machine, 0
        #: By the name of a segment, which never changes.
        self._changes: dict[bytes, dict] = {}
        #: The process, the name of the base, and the keys.
        self._last: tuple = (None, None, set())

    def __call__(self) -> None:
        machine = self._machine
        if machine.disk.manifests == self._manifests or not machine.is_ready or machine.is_sentinel:
            return
        self._manifests, (process, base, keys) = machine.disk.manifests, self._last
        self._last = None, None, set()
        with machine.process.inspected(), suppress(FormatError, FileNotFoundError):  # a fault has spoilt a file
            self._read()
        if self._last[0] is process and self._last[1] == base and (places := sorted(self._last[2] - keys)):
            machine.world.fail(f"A merge of {machine} brings deleted keys back: {places[:4]}", places[0][1])

    def _read(self) -> None:
        config = self._machine.engine.config
        folder = Path(self._machine.disk.folder, config.string("appenddirname"))
        manifest = parse_manifest((folder / f"{config.string('appendfilename')}.manifest").read_bytes())
        exists: dict = {}
        for name in [each.name for each in manifest.segments if each.name.endswith(SEGMENT_SUFFIX)]:
            if name not in self._changes:
                text = (folder / name.decode()).read_bytes()
                self._changes[name] = {} if has_pages(text) else _changes_in(text)
            exists |= self._changes[name]
        keys = {key for key, is_there in exists.items() if is_there}
        self._last = self._machine.process, manifest.base and manifest.base.name, keys
