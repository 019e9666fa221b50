"""The AOF manifest: a list of the files of the log, in order.

Each line is `file <name> seq <number> type <b|h|i>`, with a quoted name if needed: at most one base (b), increments (i)
in ascending sequence, and history files (h) that will be deleted.  Lines that start with `#` are comments.

The first line may be `#CRC64:<16 hex digits>:<bytes>`, the checksum of the rest.  It detects a missing line or a
changed letter, which could turn an increment into history and load wrong data.  A line `#SIZE:<bytes>` after the line
of a file says how many bytes it had when it was closed; the last increment grows again after a start.  A line
`#FORMAT:` has the record of data_folder/format_record.py.  redis-server ignores all three.

The first increments may be *segments* (persistence/checkpoints/checkpoints.py), which differ only by their names.
"""

import re
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.format_record import (
    PENDING_PAGES,
    RECORD_LINE,
    SEGMENTS,
    FormatRecord,
    read_record,
)
from miniredis.formats.crc64 import crc64
from miniredis.formats.errors import FormatError
from miniredis.resp.quoting import quote, split_arguments

BASE: Final = b"b"
INCREMENT: Final = b"i"
HISTORY: Final = b"h"
SEGMENT_SUFFIX: Final = names.SEGMENT.encode()
SWAPS_SUFFIX: Final = names.SWAPS.encode()
#: The other increments follow this sequence once there are segments, so that merges can add further ones before them.
LAST_SEGMENT_SEQUENCE: Final = 1_000_000_000
MAX_LINE: Final = 1024
_USUAL_LINE: Final = re.compile(rb"file ([\w.-]{1,255}) seq ([1-9][0-9]{0,17}) type ([bhi])")
NOTHING_YET: Final = b"# no files yet\n"
_CHECKSUM: Final = re.compile(rb"#CRC64:([0-9a-f]{16}):([0-9]{1,18})\n")
_SIZE: Final = re.compile(rb"#SIZE:([0-9]{1,18})")
_SPECIAL: Final = re.compile(rb"[^!#-&(-\[\]-~]")  # space, quotes, backslashes, unprintable bytes


class ManifestEntry:
    """One file of the log."""

    def __init__(self, name: bytes, sequence: int, kind: bytes, size: int = -1) -> None:
        self.name: bytes = name
        self.sequence: int = sequence
        self.kind: bytes = kind
        self.size: int = size  # the file has at least this many bytes; -1: unknown
        #: Whether a segment may need this feature.  The text of a manifest says that only of all segments together.
        self.has_pending_pages: bool = False

    def format(self) -> bytes:
        return b"file %b seq %d type %b\n" % (
            quote(self.name) if _SPECIAL.search(self.name) else self.name,
            self.sequence,
            self.kind,
        )


class Manifest:
    """The base, the increments from oldest to newest, and the files to delete."""

    def __init__(self) -> None:
        self.base: ManifestEntry | None = None
        self.segments: list[ManifestEntry] = []
        self.increments: list[ManifestEntry] = []
        self.history: list[ManifestEntry] = []
        self.is_verified: bool = False  # the file had a checksum, which matches
        self.record: FormatRecord | None = None

    def copy(self) -> Manifest:
        """A copy that shares the entries, because they do not change after they were read or saved."""
        other = Manifest()
        other.base, other.record = self.base, self.record
        other.segments = self.segments.copy()
        other.increments = self.increments.copy()
        other.history = self.history.copy()
        return other

    def record_format(self) -> None:
        """Say that this release writes the log, and which features its files have."""
        features = [SEGMENTS] if self.segments else []
        if any(entry.has_pending_pages for entry in self.segments):
            features.append(PENDING_PAGES)
        self.record = FormatRecord(features=frozenset(features))

    def files(self) -> list[ManifestEntry]:
        """The files to load, in order."""
        found = self.segments + self.increments
        if self.base is not None:
            found.insert(0, self.base)
        return found

    def is_empty(self) -> bool:
        """Whether there is no file to load."""
        return self.base is None and not self.segments and not self.increments

    def next_base_sequence(self) -> int:
        return self.base.sequence + 1 if self.base is not None else 1

    def next_increment_sequence(self) -> int:
        return 1 + (self.increments[-1].sequence if self.increments else LAST_SEGMENT_SEQUENCE if self.segments else 0)

    def format(self, checksum: bool = False) -> bytes:
        """The text of the manifest; never empty, because an empty file is invalid."""
        lines: list[bytes] = []
        if self.base is not None:
            _put(self.base, lines, checksum)
        for entry in self.history:
            lines.append(entry.format())
        for entry in self.segments + self.increments:
            _put(entry, lines, checksum)
        if not lines:
            lines.append(NOTHING_YET)
        if self.record is not None:
            lines.insert(0, RECORD_LINE + self.record.text().encode() + b"\n")
        text = b"".join(lines)
        return b"#CRC64:%016x:%d\n" % (crc64(text), len(text)) + text if checksum else text


def _put(entry: ManifestEntry, lines: list[bytes], with_size: bool) -> None:
    lines.append(entry.format())
    if with_size and entry.size >= 0:
        lines.append(b"#SIZE:%d\n" % entry.size)


def guess_manifest(prefix: bytes, files: list[bytes], most_increments: int = 1) -> Manifest | None:
    """The manifest for the files with these names; None unless they have one base, and not too many increments."""
    pattern = re.compile(re.escape(prefix) + rb"\.([1-9][0-9]{0,17})\.(base\.rdb|base\.aof|incr\.aof)")
    manifest = Manifest()
    for name in files:
        if segment := re.fullmatch(re.escape(prefix) + rb"\.([1-9][0-9]{0,8})-[0-9a-f]{8}\.(seg|swap)\.aof", name):
            manifest.segments.append(ManifestEntry(name, int(segment[1]), INCREMENT))
        found = pattern.fullmatch(name)
        if found is None:
            continue
        if found[2] == b"incr.aof":
            manifest.increments.append(ManifestEntry(name, int(found[1]), INCREMENT))
        elif manifest.base is None:
            manifest.base = ManifestEntry(name, int(found[1]), BASE)
        else:
            return None
    manifest.segments.sort(key=lambda entry: (entry.name.endswith(SWAPS_SUFFIX), entry.sequence))
    swaps = [entry for entry in manifest.segments if entry.name.endswith(SWAPS_SUFFIX)]
    # With two increments, later swaps are those of a checkpoint that has not written its base.
    for entry in swaps[1:] if len(manifest.increments) > 1 else swaps[:-1]:
        manifest.segments.remove(entry)
    if len(manifest.segments) > 1:  # merges add segments before the swaps
        manifest.segments[-1].sequence = max(manifest.segments[-1].sequence, manifest.segments[-2].sequence + 1)
    manifest.increments.sort(key=lambda entry: entry.sequence)
    return manifest if manifest.base is not None and len(manifest.increments) <= most_increments else None


def without_replaced(prefix: bytes, files: list[bytes]) -> list[bytes]:
    """These names without the older base and increment, if a rewrite has replaced those.

    A rewrite writes its base last.  So beside two bases and two increments, it had finished but for the manifest.
    """
    older: list[bytes] = []
    for kind in (rb"base\.(?:rdb|aof)", rb"incr\.aof"):
        pattern = re.compile(re.escape(prefix) + rb"\.([1-9][0-9]{0,17})\." + kind)
        found = sorted([(len(name), name) for name in files if pattern.fullmatch(name)])
        if len(found) != 2:
            return files
        older.append(found[0][1])
    return [name for name in files if name not in older]


def later_increments(listed: Manifest, prefix: bytes, files: list[bytes]) -> list[bytes]:
    """Those of these names that would follow the last increment of the manifest."""
    last = max([entry.sequence for entry in listed.increments], default=0)
    pattern = re.compile(re.escape(prefix) + rb"\.([1-9][0-9]{0,17})\.incr\.aof")
    return [name for name in sorted(files) if (found := pattern.fullmatch(name)) and int(found[1]) > last]


def is_superseded(listed: Manifest, prefix: bytes, files: list[bytes]) -> bool:
    """Whether a rewrite or a merge can explain that a file of the manifest is missing: a later one is there."""
    present = set(files)
    for entries, kind in (
        ([] if listed.base is None else [listed.base], rb"\.base\.(?:rdb|aof)"),
        (listed.segments, rb"-[0-9a-f]{8}\.seg\.aof"),
    ):
        if any(entry.name not in present for entry in entries):
            pattern = re.compile(re.escape(prefix) + rb"\.([1-9][0-9]{0,17})" + kind)
            if any((found := pattern.fullmatch(name)) and int(found[1]) > entries[-1].sequence for name in files):
                return True
    return False


def is_of_other_copy(listed: Manifest, files: list[bytes]) -> bool:
    """Whether a manifest belongs to another copy of the folder that has these files.

    Each segment has a name of its own.  So it does if it names none of them, or if another segment has the number of
    one that is missing.
    """
    present = {name for name in files if name.endswith(SEGMENT_SUFFIX)}
    named = {entry.name for entry in listed.segments if entry.name.endswith(SEGMENT_SUFFIX)}
    numbers = {name.rpartition(b"-")[0] for name in present - named}
    if len(present) > 0 and len(named) > 0 and named.isdisjoint(present):
        return True
    return any(name.rpartition(b"-")[0] in numbers for name in named - present)


def newer_manifest(listed: Manifest, prefix: bytes, files: list[bytes]) -> Manifest | None:
    """The manifest for the files with these names, if they have replaced files that `listed` still names."""
    if {entry.name for entry in listed.files()} <= set(files):
        return None
    # A key list tells that its segment was there: a merge deletes both.
    known = sorted({name.removesuffix(names.KEY_LIST.encode()) for name in files})
    found = guess_manifest(prefix, without_replaced(prefix, known), len(files))
    if found is None or found.base is None or listed.base is None:
        return None
    is_foreign = is_of_other_copy(listed, known)
    if found.base.sequence > listed.base.sequence or (is_foreign and len(found.increments) == 1):
        return found
    if found.base.sequence < listed.base.sequence:
        return None
    last = max([entry.sequence for entry in listed.segments if entry.name.endswith(SEGMENT_SUFFIX)], default=0)
    is_merged = any(entry.name.endswith(SEGMENT_SUFFIX) and entry.sequence > last for entry in found.segments)
    has_same_tail = [entry.name for entry in found.increments] == [entry.name for entry in listed.increments]
    has_same_tail = has_same_tail and len(found.increments) == 1  # else a checkpoint may have written these segments
    return found if is_merged and has_same_tail and {entry.name for entry in found.files()} <= set(files) else None


def _verify(text: bytes) -> bool:
    """Return True if there is a valid checksum, False if there is none.  Raises FormatError if it does not match."""
    if not text.startswith(b"#CRC64:"):
        return False
    found = _CHECKSUM.match(text)
    if found is None:
        raise FormatError("Bad checksum line in the AOF manifest")
    rest = text[found.end() :]
    if len(rest) != int(found[2]) or crc64(rest) != int(found[1], 16):
        raise FormatError("Checksum mismatch: the AOF manifest is not what was written")
    return True


def parse_manifest(text: bytes, verify: bool = True) -> Manifest:
    """Parse a manifest.

    Raises FormatError, with the line number, for anything that Redis rejects, and if the checksum does not match.
    Raises NewerFormat for a feature that this release does not know.
    """
    manifest = Manifest()
    if not text:
        raise FormatError("Found an empty AOF manifest")
    if verify:
        manifest.is_verified = _verify(text)
    lines = text.split(b"\n")
    if lines[len(lines) - 1]:
        raise FormatError("The AOF manifest file contains an unterminated line")
    lines.pop()
    highest = 0
    last: ManifestEntry | None = None
    for number, line in enumerate(lines, 1):
        if line.startswith(RECORD_LINE):
            manifest.record = read_record(line.removeprefix(RECORD_LINE).decode("ascii", "replace"))
        if line.startswith(b"#"):
            size = _SIZE.fullmatch(line)
            if size is not None and last is not None and manifest.is_verified:
                last.size = int(size[1])
            continue
        entry = _parse_line(line, number)
        last = entry
        if entry.kind == BASE:
            if manifest.base is not None:
                raise FormatError(f"line {number}: Found duplicate base file information")
            manifest.base = entry
        elif entry.kind == HISTORY:
            manifest.history.append(entry)
        else:
            if entry.sequence <= highest:
                raise FormatError(f"line {number}: Found a non-monotonic sequence number")
            highest = entry.sequence
            is_segment = not manifest.increments and entry.name.endswith((SEGMENT_SUFFIX, SWAPS_SUFFIX))
            (manifest.segments if is_segment else manifest.increments).append(entry)
    for entry in manifest.segments:
        entry.has_pending_pages = manifest.record is not None and PENDING_PAGES in manifest.record.features
    return manifest


def _parse_line(line: bytes, number: int) -> ManifestEntry:
    if usual := _USUAL_LINE.fullmatch(line):
        return ManifestEntry(usual[1], int(usual[2]), usual[3])
    if len(line) >= MAX_LINE:
        raise FormatError(f"line {number}: The AOF manifest file contains too long line")
    words = split_arguments(line.strip(b" \t\r\n"))
    if words is None or len(words) < 6 or len(words) & 1:
        raise FormatError(f"line {number}: Invalid AOF manifest file format")
    name = b""
    sequence = -1
    kind = b""
    for index in range(0, len(words), 2):
        word = words[index].lower()
        value = words[index + 1]
        if word == b"file":
            name = value
            if b"/" in name:
                raise FormatError(f"line {number}: File can't be a path, just a filename")
        elif word == b"seq":
            sequence = int(value) if value.isdigit() else -1
        elif word == b"type":
            kind = value
    if not name or sequence < 1 or kind not in (BASE, HISTORY, INCREMENT):
        raise FormatError(f"line {number}: Invalid AOF manifest file format")
    entry = ManifestEntry(name, sequence, kind)
    if len(entry.format()) > MAX_LINE:  # quoting made the name longer: the file could not be read again
        raise FormatError(f"line {number}: The AOF manifest file contains too long line")
    return entry
