"""The record that says which format wrote some files, and which features a reader must know: `7 segments`.

A reader refuses the files if it does not know a feature, whatever the number is.  So a change that an older reader
would misread needs a name in FEATURES, and that name must be in the record before a file makes use of it.

Each set of files that is replaced or copied as a whole has its own record, which is committed with it:

    the log, a generation of its history, a backup     the line `#FORMAT:` of the manifest
    an RDB file                                        the aux field `miniredis-format`, only if it needs a feature
    the remembered settings                            the entry `format` of settings.json
    the locks and sockets of `miniredis.open`          .miniredis/format

Redis and Valkey skip the record, and drop it when they replace its file.  To make them refuse a log, use
persistence/checkpoints/other_readers.py.  The package old_formats examines the files that have no record.
"""

import re
from typing import Final, NamedTuple

FORMAT: Final = 7
#: The base has no keys, and the first increments have one record for each, pages and retimings.
SEGMENTS: Final = "segments"
#: Some segments have pages with the pending entries of a stream.
PENDING_PAGES: Final = "pending-pages"
FEATURES: Final = frozenset({SEGMENTS, PENDING_PAGES})
RECORD_LINE: Final = b"#FORMAT:"
AUX_FIELD: Final = b"miniredis-format"
#: Begins the mark in a log that names the release of the commands after it (formats/aof.py).
RELEASE_WORD: Final = b"#RELEASE:"


class NewerFormat(OSError):
    """The files are not damaged, so nothing may repair or replace them."""

    def __str__(self) -> str:
        return str(self.strerror)


class FormatRecord(NamedTuple):
    number: int = FORMAT
    features: frozenset[str] = frozenset()

    def text(self) -> str:
        return " ".join([str(self.number), *sorted(self.features)])


def read_record(text: str) -> FormatRecord | None:
    """None if the text is no record.  Raises NewerFormat."""
    number, *features = text.split() or [""]
    if not re.fullmatch("[0-9]{1,9}", number):
        return None
    if unknown := ", ".join(sorted(set(features) - FEATURES)):
        reason = f"it has format {number}, with features that this miniredis does not know ({unknown})"
        raise NewerFormat(0, f"{reason}. Use a newer release")
    return FormatRecord(int(number), frozenset(features))
