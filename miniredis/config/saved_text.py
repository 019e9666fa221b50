"""Normalises text files to UTF-8 without a byte-order mark and with a newline after each line.

Editors add byte-order marks or save UTF-16, Windows ends lines with CR LF and old programs with CR, spreadsheets and
web pages produce typographic blanks and quotes.  Whatever has only one possible meaning is converted; anything else is
an error that names the cause.
"""

import codecs
import json
from typing import Final

#: Characters that look like a blank: no-break, thin and ideographic spaces, a zero-width space, a byte-order mark.
_BLANKS: Final = (b"\xc2\xa0", b"\xe2\x80\xaf", b"\xe2\x80\x89", b"\xe3\x80\x80", b"\xe2\x80\x8b", b"\xef\xbb\xbf")
#: Typographic quotes and their ASCII equivalents.
_QUOTES: Final = (
    b"\xe2\x80\x9c", b"\xe2\x80\x9d", b"\xe2\x80\x9e", b"\xe2\x80\x9f", b"\xe2\x80\x98", b"\xe2\x80\x99",
    b"\xe2\x80\x9a", b"\xc2\xab", b"\xc2\xbb",
)  # fmt: skip


class NotText(Exception):
    """The file cannot be read as text; the message says why."""


def plain_text(data: bytes) -> bytes:
    """Convert `data` to normalised text.  Raises `NotText`."""
    text = _decoded(data).rstrip(b"\x00\x1a")  # padding after a crash, and the end-of-file mark of DOS
    if b"\r" not in text:
        return text
    text = text.replace(b"\r\n", b"\n")
    if b"\n" not in text:
        return text.replace(b"\r", b"\n")
    if b"\r" not in text:
        return text
    # Some lines end with CR LF or CR.  Between quotes, CR is an ordinary character.
    lines = text.split(b"\n")
    return b"\n".join([line if b'"' in line or b"'" in line else line.replace(b"\r", b"\n") for line in lines])


def _decoded(data: bytes) -> bytes:
    """`data` in UTF-8, without a byte-order mark.  Other bytes stay: a guessed code page would change a password."""
    encoding = json.detect_encoding(data)
    if encoding.startswith("utf-8") or not any(data):
        return data.removeprefix(codecs.BOM_UTF8)
    try:
        return data.decode(encoding).encode()
    except UnicodeError as problem:
        raise NotText(f"it begins as {encoding[:6].upper()} and does not go on so; save it as UTF-8") from problem


def plain_line(line: bytes) -> bytes:
    """Replace typographic blanks outside quotes by ordinary ones.  Raises `NotText` for invalid characters.

    Needed only for lines that are not ASCII or contain NUL.
    """
    if b"\x00" in line:
        raise NotText("there is a NUL character in the line")
    found = bytearray()
    at = 0
    quote = 0  # the open quote; 0: none
    while at < len(line):
        byte = line[at]
        if quote == 0 and byte >= 0x80:
            blank = _one_of(_BLANKS, line, at)
            if blank > 0:
                found += b" "
                at += blank
                continue
            if _one_of(_QUOTES, line, at) > 0 and (not found or found[-1] == 0x20 or found[-1] == 0x09):
                raise NotText("a word begins with a typographic quote; type a straight one (\" or ')")
        elif quote != 0 and byte == 0x5C:
            found += line[at : at + 2]
            at += 2
            continue
        elif byte == quote:
            quote = 0
        elif quote == 0 and (byte == 0x22 or byte == 0x27):
            quote = byte
        found.append(byte)
        at += 1
    return bytes(found)


def _one_of(signs: tuple[bytes, ...], line: bytes, at: int) -> int:
    """The length of the member of `signs` that begins at `at`; 0 if none does."""
    for sign in signs:
        if line.startswith(sign, at):
            return len(sign)
    return 0
