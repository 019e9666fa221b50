"""Reads a file as text, whatever its encoding and line ends."""

import codecs
import io
import re
from collections.abc import Iterator
from functools import partial
from itertools import dropwhile, islice
from typing import IO, Final

from miniredis.transfer.files import other_format
from miniredis.transfer.records import KEY_COLUMN
from miniredis.transfer.report import TransferError, shown

BLOCK_BYTES: Final = 4096
#: The blocks from which the encoding is found; chardet reads no more.
SAMPLE_BLOCKS: Final = 48
#: What spreadsheets in Western Europe and the Americas write unless UTF-8 is chosen.
WESTERN: Final = "Windows-1252"
#: Another code page must lead by this factor: with few accents, chardet often takes Western names for Baltic ones.
WESTERN_WEIGHT: Final = 3
#: Below this confidence chardet has taken Spanish capitals for Arabic, so the user must choose.
SURE: Final = 0.1
_WORD: Final = re.compile(r'[^ \t\r\n,;|"]+')
_MARKUP: Final = re.compile(r"\s*<(\?xml|!doctype|!--|[a-z][\w:.-]*(\s[^<>]*)?>\s*(<|\Z))", re.IGNORECASE)


def _is_utf_8(data: bytes) -> bool:
    return data.decode("utf-8", "ignore").encode() == data


def _is_mostly_utf_8(data: bytes) -> bool:
    """Whether at least half of the bytes beyond ASCII are valid UTF-8."""
    valid, plain = data.decode("utf-8", "ignore").encode(), data.decode("ascii", "ignore")
    return len(valid) - len(plain) >= len(data) - len(valid)


def _encoding_of(data: IO[bytes]) -> str:
    """The sample begins where ASCII ends, since that may be late in the file."""
    head = data.read(BLOCK_BYTES)
    data.seek(0)
    blocks = dropwhile(bytes.isascii, iter(partial(data.read, BLOCK_BYTES), b""))
    sample = b"".join(islice(blocks, SAMPLE_BLOCKS)) or head
    # NUL is a sign of UTF-16 or binary data, but an export may have any characters.
    may_be_utf_8 = b"\0" not in head or head.removeprefix(codecs.BOM_UTF8).startswith(KEY_COLUMN.encode())
    # chardet would take damaged UTF-8 for a code page, and so garble the rest.  `lines` names the damaged line.
    if may_be_utf_8 and _is_mostly_utf_8(sample):
        return "utf-8"
    import chardet  # its models take time and memory, and most files do not need them

    if may_be_utf_8:  # numbers and plain words would drown the evidence
        sample = b" ".join(dict.fromkeys(word for word in re.split(rb"[\0-/;]", sample) if not word.isascii()))
    found = chardet.detect_all(
        sample, ignore_threshold=True, encoding_era=chardet.EncodingEra.MODERN_WEB, prefer_superset=True
    )
    best = max(found, key=lambda each: each["confidence"] * (WESTERN_WEIGHT if each["encoding"] == WESTERN else 1))
    if (encoding := best["encoding"]) is None:
        raise other_format("not text")
    for word in sample.split() if best["confidence"] < SURE else []:
        if (western := word.decode(WESTERN, "replace")) != (other := word.decode(encoding, "replace")):
            readings = f"{shown(western)} in {WESTERN}, or {shown(other)} in {encoding}"
            raise TransferError(f"the file is not UTF-8, and has {readings}; name its encoding with --encoding")
    return WESTERN if best["confidence"] < SURE else encoding


class TextFile:
    """A file that can be read several times, but only once at a time."""

    def __init__(self, data: IO[bytes], encoding: str | None) -> None:
        self._data = data
        self.encoding = encoding or _encoding_of(data)
        self._is_guessed_western = not encoding and self.encoding == WESTERN
        data.seek(0)
        #: The first characters.
        self.head = data.read(1024).decode(self.encoding, "replace").lstrip("\ufeff").lstrip()
        if _MARKUP.match(self.head):
            raise other_format("XML or HTML")

    def example(self) -> str:
        """The first word that is not ASCII, by which a user sees whether the encoding is right; empty without one."""
        words = (word for line in self.lines(limit=BLOCK_BYTES) if not line.isascii() for word in _WORD.findall(line))
        return next((word for word in words if not word.isascii()), "")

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
                    if self._is_guessed_western and _is_utf_8(line.encode(WESTERN)):
                        raise UnicodeError  # files in two encodings were joined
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
