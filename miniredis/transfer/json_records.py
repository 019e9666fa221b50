"""Reads the records of JSON Lines, of an array, or of an array inside an object, without holding the whole file."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain, islice
from typing import Any, Final

from miniredis.transfer.keys import ID_COLUMNS
from miniredis.transfer.records import AS_MEMBER, MAX_DEPTH, Batch, Number, Record, in_batches, is_too_deep
from miniredis.transfer.report import Findings, Notes, TransferError, shown
from miniredis.transfer.sorting import PAGE_ITEMS, Spool
from miniredis.transfer.text_file import TextFile

#: How deep an array of records is looked for: `hits.hits`, `response.data.items`.
MAX_WRAPPERS: Final = 4
#: Characters that are read at a time.
PIECE: Final = 1 << 16
#: An error or a value that ends this near to the end of what was read may only lack its rest.
MARGIN: Final = 32
#: As the value of --records: the whole object is a record.
WHOLE: Final = "."
_BETWEEN_VALUES: Final = re.compile(r"[\s,\x1e]*")


def _lines(file: TextFile, limit: int = -1) -> Iterator[str]:
    """Comments, and the fences of text that was copied from Markdown, become empty lines."""
    is_start, is_comment = True, False
    for line in file.lines(limit=limit):
        is_comment = line.lstrip(" \t").startswith(("#", "//", "```")) if is_start else is_comment
        is_start = line.endswith(("\n", "\r"))
        text = "" if is_comment else line.rstrip("\r\n")
        yield text + "\n" if is_start else text


def _first_lines(file: TextFile) -> list[str]:
    return list(islice(filter(None, map(str.strip, _lines(file, PIECE))), 2))


def is_json(file: TextFile) -> bool:
    start = "".join(line[:100] for line in _first_lines(file))
    return re.match(r"""\[?\s*\{\s*(["'}]|\w+\s*:)|\[\s*([][{]|\Z)""", start) is not None


class _Stream:
    """Takes one value or one bracket at a time from a text of any length."""

    def __init__(self, file: TextFile, decoder: json.JSONDecoder) -> None:
        self._pieces = _lines(file, PIECE)
        self._decoder = decoder
        self._text = ""
        self._at = self._counted = 0
        self._line = 1

    def line(self) -> int:
        self._line += self._text.count("\n", self._counted, self._at)
        self._counted = self._at
        return self._line

    def _read_more(self) -> bool:
        """Double the unread text, so that a long value is parsed only a few times."""
        self.line()
        parts = [self._text[self._at :]]
        wanted = max(len(parts[0]), PIECE)
        while wanted > 0 and (piece := next(self._pieces, None)) is not None:
            parts.append(piece)
            wanted -= len(piece)
        if len(parts) > 1:
            self._text, self._at, self._counted = "".join(parts), 0, 0
        return len(parts) > 1

    def peek(self) -> str:
        """The next character after blanks and commas; "" at the end."""
        while True:
            gap = _BETWEEN_VALUES.match(self._text, self._at)
            assert gap is not None
            self._at = gap.end()
            if self._at < len(self._text) or not self._read_more():
                return self._text[self._at : self._at + 1]

    def take(self, character: str) -> bool:
        is_next = self.peek() == character
        self._at += is_next
        return is_next

    def value(self) -> tuple[Any, str]:
        """The next value and its text."""
        self.peek()
        while True:
            try:
                value, end = self._decoder.raw_decode(self._text, self._at)
            except json.JSONDecodeError as problem:
                may_go_on = problem.pos > len(self._text) - MARGIN or problem.msg.startswith("Unterminated")
                if may_go_on and self._read_more():
                    continue
                self._at = problem.pos
                raise TransferError(f"line {self.line()} is not JSON: {problem.msg}") from None
            except RecursionError:
                raise TransferError(f"the record in line {self.line()} is nested too deeply") from None
            if end <= len(self._text) - MARGIN or not self._read_more():
                start, self._at = self._at, end
                return value, self._text[start:end]

    def elements(self) -> Iterator[tuple[int, Any, str]]:
        """The rest of an array, each value with its line and its text."""
        while not self.take("]"):
            if not self.peek():
                raise TransferError("the array of records is not closed; is the file complete?")
            yield self.line(), *self.value()

    def members(self) -> Iterator[str]:
        """The names in the rest of an object; the caller reads the value of each."""
        while not self.take("}"):
            name = self.value()[0]
            if type(name) is not str or not self.take(":"):
                raise TransferError(f"line {self.line()} is not JSON: Expecting a name and a colon")
            yield name

    def arrays(self, names: set[str], path: tuple[str, ...] = ()) -> Iterator[str]:
        """Walk the rest of an object and stop in each array of objects, which the caller must read.

        `names` collects those of the members.
        """
        for name in self.members():
            names.add(name)
            if self.take("["):
                if self.peek() == "{":
                    yield ".".join((*path, name))
                else:
                    self.skip_elements()
            elif len(path) < MAX_WRAPPERS and self.take("{"):
                yield from self.arrays(set(), (*path, name))
            else:
                self.value()

    def skip_elements(self) -> None:
        for _ in self.elements():
            pass


class _Frame:
    """A table as pandas writes it by default: `{"name": {"0": "Ann", "1": "Bob"}, "age": {"0": 36, "1": 45}}`."""

    def __init__(self, spool: Spool) -> None:
        self._spool = spool
        #: For each column the places of its pages, which have the label of each row and the JSON of its value.
        self._columns: dict[str, list[tuple[int, int]]] = {}
        self._is_counted = True

    def read(self, stream: _Stream) -> bool:
        """Whether the whole text is such a table.  Others may also raise TransferError."""
        digests = set()
        for name in stream.members() if stream.take("{") else ():
            if not stream.take("{"):
                return False
            pages = self._columns[name] = []
            cells = self._cells(stream)
            digest = 0
            while page := [*islice(cells, PAGE_ITEMS)]:
                labels = tuple(label for label, _ in page)
                self._is_counted &= all(each == str(at) for at, each in enumerate(labels, len(pages) * PAGE_ITEMS))
                digest = hash((digest, labels))
                pages.append(self._spool.write(page))
            digests.add(digest)
        return len(digests) == 1 and digests != {0} and not stream.peek()

    def _cells(self, stream: _Stream) -> Iterator[tuple[str, str]]:
        for label in stream.members():
            if not label.isdecimal():
                raise TransferError("the rows are not numbered")
            yield label, stream.value()[1]

    def rows(self, decoder: json.JSONDecoder) -> Iterator[tuple[int, Any, str]]:
        """The line of a row is its number.  Labels that are not 0, 1, 2 may be IDs or times, and are kept."""
        label = "index"
        while label in self._columns:
            label += "_"
        columns = (chain.from_iterable(map(self._spool.read, pages)) for pages in self._columns.values())
        for line, cells in enumerate(zip(*columns, strict=True), 1):
            text = f"[{','.join(each for _, each in cells)}]"
            record = dict(zip(self._columns, decoder.decode(text), strict=True))
            yield line, record if self._is_counted else {label: cells[0][0], **record}, text


class JsonRecords:
    """`member` names the array that has the records; None if it is to be found."""

    def __init__(self, file: TextFile, member: str | None, notes: Notes, spool: Spool) -> None:
        self._file = file
        self._notes = notes
        self._decoder = json.JSONDecoder(parse_float=Number, parse_int=Number, parse_constant=self._no_number)
        first = _first_lines(file)[0]
        self._frame: _Frame | None = None
        with suppress(TransferError):
            if member is None and (frame := _Frame(spool)).read(_Stream(file, self._decoder)):
                notes.add(f"The file has columns, as pandas writes them; --records {WHOLE} stores it as one record.")
                self._frame = frame
        self._member = None if member == WHOLE or self._frame else self._find_member(member)
        self._is_by_line = not self._member and first.startswith("{") and first.rstrip(",").endswith("}")

    def _no_number(self, name: str) -> None:
        """NaN and Infinity are not JSON, but Python writes them."""
        self._notes.add(f"{name} is not JSON and is read as null.")

    def _find_member(self, wanted: str | None) -> str | None:
        """An object wraps the records if it is all of the file, and has no ID that makes it a record itself."""
        stream = _Stream(self._file, self._decoder)
        names: set[str] = set()
        found: list[str] = []
        is_object = stream.take("{")
        first_line = stream.line()
        try:
            for name in stream.arrays(names) if is_object else ():
                found.append(name)
                stream.skip_elements()
        except TransferError:
            if wanted or (found and stream.line() > first_line):
                raise
            return None  # a faulty line among others
        listed = ", ".join(map(shown, found[:10]))
        if wanted:
            if wanted not in found:
                raise TransferError(f"--records: no array of objects {shown(wanted)}{listed and ', only '}{listed}")
            return wanted
        if not found or stream.peek():
            return None
        if "features" in found and "type" in names:
            found = ["features"]
        elif any(name.lower() in (*ID_COLUMNS, AS_MEMBER) for name in names):
            self._notes.add(f"The file is one record; --records chooses an array in it: {listed}")
            return None
        elif len(found) > 1:
            raise TransferError(
                f"the file has several arrays of objects: {listed}; choose one with --records NAME,"
                f" or store the file as one record with --records {WHOLE}"
            )
        self._notes.add(f"The records are those in {shown(found[0])}; --records {WHOLE} stores the file as one.")
        return found[0]

    def batches(self, skipped: Findings) -> Iterator[Batch]:
        return in_batches(self._records(skipped))

    def _records(self, skipped: Findings) -> Iterator[tuple[int, Record, int]]:
        values = self._values_of_lines(skipped) if self._is_by_line else self._values_of_stream()
        for line, value, text in self._frame.rows(self._decoder) if self._frame else values:
            if not isinstance(value, dict):
                skipped.add("not an object", f"line {line}")
            elif is_too_deep(value, text):
                skipped.add(f"nested more than {MAX_DEPTH} levels deep", f"line {line}")
            else:
                yield line, value, len(text)

    def _values_of_lines(self, skipped: Findings) -> Iterator[tuple[int, Any, str]]:
        for line, text in enumerate(_lines(self._file), 1):
            text, at = text.strip().rstrip(","), 0
            try:
                if text.startswith("{"):
                    value, at = self._decoder.raw_decode(text)
                    yield line, value, text
                # Joined files may have two objects in a line.
                while gap := at < len(text) and _BETWEEN_VALUES.match(text, at):
                    value, at = self._decoder.raw_decode(text, gap.end())
                    yield line, value, text[gap.end() : at]
            except (json.JSONDecodeError, RecursionError) as problem:
                skipped.add(f"not JSON: {getattr(problem, 'msg', 'nested too deeply')}", f"line {line}")

    def _values_of_stream(self) -> Iterator[tuple[int, Any, str]]:
        stream = _Stream(self._file, self._decoder)
        while stream.peek():
            if self._member and stream.take("{"):
                for name in stream.arrays(set()):
                    if name == self._member:
                        yield from stream.elements()
                    else:
                        stream.skip_elements()
            elif stream.take("["):
                yield from stream.elements()
            else:
                yield stream.line(), *stream.value()
