"""Opens a file as text, whatever its encoding and line ends, also if it is compressed or comes through a pipe."""

from __future__ import annotations

import codecs
import gzip
import io
import re
import shutil
import sys
import tempfile
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from typing import IO, Final

from miniredis.transfer.report import TransferError

CHUNK: Final = 1 << 20
#: The mark of UTF-32 begins like that of UTF-16, so it comes first.
MARKS: Final = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}
#: The first bytes of files that people may take for tables.
OTHER_FORMATS: Final = {
    b"PK\x03\x04": "a workbook or a ZIP archive",
    b"\xd0\xcf\x11\xe0": "a workbook",
    b"PAR1": "a Parquet file",
    b"%PDF-": "a PDF file",
    b"SQLite format 3": "an SQLite database",
}
#: What spreadsheets in Western Europe and the Americas write unless UTF-8 is chosen.
FALLBACK: Final = "cp1252"
_UNDECODED: Final = re.compile("[\udc80-\udcff]")


class TextFile:
    """A file that can be read several times."""

    def __init__(self, data: IO[bytes], encoding: str | None) -> None:
        self._data = data
        self.encoding = encoding or self._find_encoding()

    def _find_encoding(self) -> str:
        head = self._data.read(4096)
        for start, what in OTHER_FORMATS.items():
            if head.startswith(start):
                raise TransferError(f"the file is {what}; save it as CSV or JSON Lines")
        for mark, encoding in MARKS.items():
            if head.startswith(mark):
                return encoding
        if head.count(0) * 4 > len(head):
            return "utf-16-le" if head[1::2].count(0) > head[::2].count(0) else "utf-16-be"
        self._data.seek(0)
        decoder = codecs.getincrementaldecoder("utf-8")("surrogateescape")
        has_errors = has_utf_8 = False
        for chunk in iter(partial(self._data.read, CHUNK), b""):
            text = decoder.decode(chunk)
            valid = _UNDECODED.sub("", text)
            has_errors = has_errors or len(valid) < len(text)
            has_utf_8 = has_utf_8 or not valid.isascii()
        # A file with both is damaged UTF-8, and `lines` says where.
        return FALLBACK if (has_errors or decoder.decode(b"", final=True)) and not has_utf_8 else "utf-8"

    def lines(self) -> Iterator[str]:
        """The lines, each ending in a line feed except perhaps the last."""
        self._data.seek(0)
        text = io.TextIOWrapper(self._data, self.encoding, errors="surrogateescape")
        number = 0
        try:
            for line in text:
                number += 1
                if not line.isascii():
                    line.encode()  # fails for a byte that the encoding does not have
                    line = line.lstrip("\ufeff")  # joined files have several byte-order marks
                if line := line.rstrip("\x1a"):  # DOS's end of a file
                    yield line
        except UnicodeError:
            raise TransferError(
                f"line {max(number, 1)} is not in the encoding {self.encoding}; name the right one with --encoding"
            ) from None
        finally:
            if not self._data.closed:
                text.detach()


@contextmanager
def open_text(path: str, encoding: str | None) -> Iterator[TextFile]:
    """`path` may be "-" for the standard input."""
    with ExitStack() as stack:
        data: IO[bytes] = sys.stdin.buffer if path == "-" else stack.enter_context(open(path, "rb"))

        def copy_of(source: IO[bytes] | gzip.GzipFile) -> IO[bytes]:
            copy = stack.enter_context(tempfile.TemporaryFile())
            shutil.copyfileobj(source, copy)
            copy.seek(0)
            return copy

        if not data.seekable():
            data = copy_of(data)
        is_compressed = data.read(2) == b"\x1f\x8b"
        data.seek(0)
        try:
            data = copy_of(gzip.GzipFile(fileobj=data)) if is_compressed else data
        except (EOFError, gzip.BadGzipFile, zlib.error) as problem:
            raise TransferError(f"the compressed file is damaged: {problem}") from None
        yield TextFile(data, encoding)
