"""Reads a file as text, whatever its encoding and line ends."""

from __future__ import annotations

import codecs
import io
import re
from collections.abc import Iterator
from functools import partial
from typing import IO, Final

from miniredis.transfer.files import CHUNK, other_format
from miniredis.transfer.records import KEY_COLUMN
from miniredis.transfer.report import TransferError

#: The mark of UTF-32 begins like that of UTF-16, so it comes first.
MARKS: Final = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}
#: What spreadsheets in Western Europe and the Americas write unless UTF-8 is chosen.
FALLBACK: Final = "cp1252"
_UNDECODED: Final = re.compile("[\udc80-\udcff]")
_MARKUP: Final = re.compile(r"\s*<(\?xml|!doctype|!--|[a-z][\w:.-]*(\s[^<>]*)?>\s*(<|\Z))", re.IGNORECASE)


class TextFile:
    """A file that can be read several times, but only once at a time."""

    def __init__(self, data: IO[bytes], encoding: str | None) -> None:
        self._data = data
        self.encoding = encoding or self._find_encoding()
        data.seek(0)
        #: The first characters.
        self.head = data.read(1024).decode(self.encoding, "replace").lstrip("\ufeff").lstrip()
        if _MARKUP.match(self.head):
            raise other_format("XML or HTML")

    def _find_encoding(self) -> str:
        head = self._data.read(4096)
        for mark, encoding in MARKS.items():
            if head.startswith(mark):
                return encoding
        # An export may have any characters.
        is_export = head.removeprefix(codecs.BOM_UTF8).startswith(KEY_COLUMN.encode())
        odd, even = (0, 0) if is_export else (head[1::2].count(0), head[::2].count(0))
        if abs(odd - even) * 4 > len(head):
            return "utf-16-le" if odd > even else "utf-16-be"
        if odd + even and len(re.findall(rb"[\0-\x08]", head)) * 50 > len(head):
            raise other_format("not text")
        self._data.seek(0)
        decoder = codecs.getincrementaldecoder("utf-8")("surrogateescape")
        has_errors = has_utf_8 = False
        for chunk in iter(partial(self._data.read, CHUNK), b""):
            text = decoder.decode(chunk)
            if not text.isascii():
                valid = _UNDECODED.sub("", text)
                has_errors = has_errors or len(valid) < len(text)
                has_utf_8 = has_utf_8 or not valid.isascii()
        # A file with both is damaged UTF-8, and `lines` says where.
        return FALLBACK if (has_errors or decoder.decode(b"", final=True)) and not has_utf_8 else "utf-8"

    def lines(self, *, is_exact: bool = False, limit: int = -1) -> Iterator[str]:
        """The lines with their ends; one that is longer than `limit` comes in pieces.

        Unless `is_exact`, they lose the byte-order marks of joined files and DOS's mark for the end of a file.
        """
        self._data.seek(0)
        text = io.TextIOWrapper(self._data, self.encoding, errors="surrogateescape", newline="")
        number = 1
        try:
            for line in text if limit < 0 else iter(partial(text.readline, limit), ""):
                if not line.isascii():
                    line.encode()  # fails for a byte that the encoding does not have
                    line = line.lstrip("\ufeff") if number == 1 or not is_exact else line
                if line.endswith(("\n", "\r")):
                    number += 1
                elif not (line := line if is_exact else line.rstrip("\x1a")):
                    continue
                yield line
        except UnicodeError:
            raise TransferError(
                f"line {number} is not in the encoding {self.encoding}; name the right one with --encoding"
            ) from None
        finally:
            if not self._data.closed:
                text.detach()
