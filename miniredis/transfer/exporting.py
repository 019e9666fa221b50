"""`miniredis export FILE`: writes the hashes or JSON documents under a prefix in a form that `import` reads back."""

import argparse
import codecs
import os
import shlex
import shutil
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from itertools import chain, groupby, islice
from operator import itemgetter
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO, Any, Final

from miniredis.operating_system import PRIVATE_FILE, copy_rights, open_file, replace_file
from miniredis.transfer import database as databases
from miniredis.transfer.database import Database, ErrorReply
from miniredis.transfer.files import COMPRESSIONS, ending_of, is_other_ending, prefix_of
from miniredis.transfer.indexes import VECTOR_CODES, dotted, indexes_at, unpacked
from miniredis.transfer.records import AS_MEMBER, BATCH_BYTES, BATCH_RECORDS, KEY_COLUMN, Record, parse_json, paths_of
from miniredis.transfer.report import Findings, TransferError, counted, progress, run_program, shown
from miniredis.transfer.same_index import SameIndex
from miniredis.transfer.sorting import Spool, in_natural_order
from miniredis.transfer.writers import JsonWriter, Page, ParquetWriter, SheetWriter, TableWriter, Writer

FORMATS: Final = ("csv", "tsv", "jsonl", "json", "xlsx", "parquet")
#: The commands that read each type of key.
READERS: Final = {b"hash": b"HGETALL", b"ReJSON-RL": b"JSON.GET"}
#: The keys of the first batch; the size of their values decides that of the next.
FIRST_BATCH_KEYS: Final = 200
#: A page has a cell for each record and each name.  It is halved if most are empty, and more than these.
MAX_EMPTY_CELLS: Final = 20_000
_RESERVED: Final = f"not an object, or one with a member {KEY_COLUMN} or {AS_MEMBER}"


def main(words: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(
        prog="miniredis export",
        description="Write the hashes and JSON documents whose keys begin with a prefix to a file.",
        epilog="The exit status is 1 if something was left out, and 2 after an error.",
    )
    add = parser.add_argument
    add("file", help="ends in the name of a format, and then in .gz, .bz2 or .xz to compress it; - for the output")
    databases.add_arguments(parser)
    add("--format", choices=FORMATS, help="default: by the file's name, else jsonl")
    add("--excel", action="store_true", help="begin with the mark by which Excel recognises UTF-8")
    add("--nested", action="store_true", help="in Parquet, write lists and objects as such, and not as JSON")
    add("--force", action="store_true", help="replace the file if it exists")
    options = parser.parse_intermixed_args(words)
    return run_program(parser, lambda: _run(options))


def _format_of(options: argparse.Namespace) -> str:
    ending = ending_of(options.file)
    if options.format is None and is_other_ending(ending):
        raise TransferError(f"{ending} files are not written; the formats are {', '.join(FORMATS)}")
    return str(options.format or (ending[1:] if ending[1:] in FORMATS else "jsonl"))


def _writer(form: str, spool: Spool, prefix: str, options: argparse.Namespace) -> Writer:
    if form in ("csv", "tsv"):
        return TableWriter(spool, prefix, "," if form == "csv" else "\t")
    if form in ("json", "jsonl"):
        return JsonWriter(spool, prefix, is_array=form == "json")
    if form == "xlsx":
        return SheetWriter(spool, prefix)
    return ParquetWriter(spool, prefix, nests=options.nested)


def _run(options: argparse.Namespace) -> int:
    prefix, form = prefix_of(options.file, options.prefix), _format_of(options)
    if options.file != "-" and os.path.exists(options.file) and not options.force:
        raise TransferError(f"{options.file} exists; --force replaces it")
    if not os.path.isdir(folder := os.path.dirname(options.file) or "."):
        raise TransferError(f"there is no folder {folder}")
    is_binary = form in ("xlsx", "parquet")
    if is_binary and Path(options.file).suffix.lower() in COMPRESSIONS:
        raise TransferError(f"a file of the format {form} is compressed already")
    with Spool() as spool:
        writer = _writer(form, spool, prefix, options)
        with databases.connect(options.database, only_reads=True) as database, progress("Reading") as bar:
            export = Export(database, prefix.encode())
            same = SameIndex(export.indexes, prefix)
            for page in export.pages():
                same.add(page.fields)
                same.add_cells(page.documents if isinstance(writer, TableWriter) else ())
                writer.add(page)
                bar.update(len(page.names))
        if not writer.count:
            cause = f"no hash or JSON document under {shown(prefix)} can be written:"
            nothing = f"no key begins with {shown(prefix)}; name another beginning with --prefix"
            raise TransferError("\n".join([cause, *export.left_out.lines()]) if export.left_out.total() else nothing)
        mark = codecs.BOM_UTF8 if options.excel and not is_binary else b""
        if not export.indexes:
            _write_file(options.file, writer.write, mark)
        else:
            with TemporaryDirectory() as temporary:
                _write_file(trial := os.path.join(temporary, f"trial.{form}"), writer.write, b"")
                needs = same.needs(trial)
                has_changed = writer.keep_needs(needs.types, needs.is_json)
                with open(trial, "rb") as written:
                    _write_file(
                        options.file, writer.write if has_changed else partial(shutil.copyfileobj, written), mark
                    )
            writer.notes += same.notes()
    lines = [f"Wrote {counted(writer.count, 'record')}."]
    is_renamed = options.file != "-" and prefix != prefix_of(options.file, None)
    if is_renamed and export.indexes:
        lines.append(f"An import gives the same keys only with --prefix {shlex.quote(prefix)}.")
    lines += writer.notes
    for index in export.with_synonyms:
        lines.append(f"The file does not have the synonyms of the index; FT.SYNDUMP {shown(index)} lists them.")
    for name in export.vectors_written:
        lines.append(f"The vectors in {shown(name)} are lists of numbers: create the index before they are imported.")
    for language in export.languages:
        lines.append(f"The file does not have the language of the index: import it with --index --language {language}.")
    if writer.losses.total():
        lines += ["A table cannot keep these as they are; JSON Lines and Parquet can:", *writer.losses.lines()]
    if export.left_out.total():
        lines += ["Left out:", *export.left_out.lines()]
    print(*lines, sep="\n", file=sys.stderr)
    return min(export.left_out.total(), 1)


def _create_private(path: str, flags: int) -> int:
    return open_file(path, flags, PRIVATE_FILE)


def _write_file(path: str, write: Callable[[IO[bytes]], object], mark: bytes) -> None:
    """A file appears only when it is complete.  A link stays a link, and a pipe or a device is written to."""
    is_stream = path == "-" or (os.path.exists(path) and not os.path.isfile(path))
    target = os.path.realpath(path)
    part = f"{target}.{os.getpid()}.part"
    try:
        with ExitStack() as stack:
            data: IO[bytes] = sys.stdout.buffer
            if path != "-":
                name, mode, opener = (path, "wb", None) if is_stream else (part, "xb", _create_private)
                data = stack.enter_context(open(name, mode, opener=opener))
                if not is_stream:
                    copy_rights(target, data.fileno())
            if compression := COMPRESSIONS.get(Path(path).suffix.lower()):
                data = stack.enter_context(compression.open(data, "wb"))
            data.write(mark)
            write(data)
            data.flush()
        if not is_stream:
            replace_file(part, target)
    finally:
        if os.path.exists(part):
            os.unlink(part)


class Export:
    """Reads the records under a prefix in the order of their keys."""

    def __init__(self, database: Database, prefix: bytes) -> None:
        self._database = database
        self._prefix = prefix
        indexes = indexes_at(database, prefix)
        self.languages = sorted({each.language for each in indexes if database.number == 0} - {"english"})
        #: The fields of the indexes on its hashes.
        self.fields = [field for index in indexes if not index.is_json for field in index.fields]
        #: The indexes that have its records.
        self.indexes = [each for each in indexes if database.number == 0 and each.documents]
        self.with_synonyms = [each.name for each in self.indexes if _has_synonyms(database, each.name)]
        #: The type of each field that an index reads as a vector.
        self._vectors = {
            dotted(each.place): each.vector_type
            for each in self.fields
            if each.type == "VECTOR" and each.vector_type in VECTOR_CODES
        }
        self.vectors_written: dict[str, None] = {}
        self.left_out = Findings()

    def pages(self) -> Iterator[Page]:
        start = len(self._prefix)
        names = in_natural_order(key[start:] for key in self._database.keys(self._prefix))
        # SCAN may return a key twice.
        keys = (self._prefix + name for name, _ in groupby(names))
        count = FIRST_BATCH_KEYS
        while batch := [*islice(keys, count)]:
            received = self._database.received_bytes()
            values = self._values(batch)
            size = self._database.received_bytes() - received
            count = max(1, min(BATCH_RECORDS, len(batch) * BATCH_BYTES // size))
            yield from self._pages(*self._records(batch, values))

    def _values(self, keys: list[bytes]) -> list[Any]:
        """The reply for each key; None if it is left out.  Keys under a prefix mostly have the type of the first."""
        (usual,) = self._database.run_on_each(b"TYPE", keys[:1])
        values = self._database.run_on_each(READERS.get(usual, b"HGETALL"), keys)
        others = [at for at, value in enumerate(values) if type(value) is ErrorReply]
        if not others:
            return values
        kinds = dict(zip(others, self._database.run_on_each(b"TYPE", [keys[at] for at in others]), strict=True))
        wanted = [at for at in others if kinds[at] in READERS]
        again = self._database.run([[READERS[kinds[at]], keys[at]] for at in wanted], [keys[at] for at in wanted])
        for at, value in zip(wanted, again, strict=True):
            values[at] = value
        for at, kind in kinds.items():
            if isinstance(values[at], ErrorReply):
                values[at] = None
                is_other = isinstance(kind, bytes) and kind not in READERS
                if kind != b"none":
                    self.left_out.add(f"a {kind.decode()}" if is_other else "cannot be read", shown(keys[at]))
        return values

    def _records(
        self, keys: list[bytes], values: list[Any]
    ) -> tuple[list[str], list[list[bytes]], list[Record | None]]:
        names: list[str] = []
        hashes: list[list[bytes]] = []
        documents: list[Record | None] = []
        start = len(self._prefix)
        for key, value in zip(keys, values, strict=True):
            if not value:
                continue
            try:
                name = key[start:].decode()
                document = None if type(value) is list else parse_json(value.decode())
            except UnicodeDecodeError:
                self.left_out.add("a name that is not UTF-8", shown(key))
                continue
            if not name:
                self.left_out.add("a key that is only the prefix", shown(key))
            elif type(value) is list or (isinstance(document, dict) and not document.keys() & {KEY_COLUMN, AS_MEMBER}):
                names.append(name)
                hashes.append(value if document is None else [])
                documents.append(document)
            else:
                self.left_out.add(_RESERVED, shown(key))
        return names, hashes, documents

    def _pages(self, names: list[str], hashes: list[list[bytes]], documents: list[Record | None]) -> Iterator[Page]:
        filled: list[object] = [*islice(chain.from_iterable(hashes), 0, None, 2)]
        filled += chain.from_iterable(map(paths_of, filter(None, documents)))
        if len(set(filled)) * len(names) > 4 * len(filled) + MAX_EMPTY_CELLS:
            for half in (slice(len(names) // 2), slice(len(names) // 2, None)):
                yield from self._pages(names[half], hashes[half], documents[half])
        elif names:
            yield self._page(names, hashes, documents)

    def _page(self, names: list[str], hashes: list[list[bytes]], documents: list[Record | None]) -> Page:
        fields = {}
        for field, column in _columns(hashes).items():
            text = field.decode("utf-8", "replace")
            if text.encode() == field and text not in (KEY_COLUMN, AS_MEMBER):
                texts = self._texts(text, column, names)
                if any(each is not None for each in texts):
                    fields[text] = texts
                continue
            for name, value in zip(names, column, strict=True):
                if value is not None:
                    self._leave_out(f"the field {shown(field)}, whose name is reserved or not UTF-8", name)
        return Page(names, fields, documents)

    def _texts(self, field: str, values: Sequence[Any], names: list[str]) -> list[Any]:
        if field not in self._vectors:
            with suppress(UnicodeDecodeError):
                with suppress(TypeError):  # a hash lacks the field
                    return [*map(bytes.decode, values)]
                return [None if each is None else each.decode() for each in values]
        return [
            None if value is None else self._text(field, value, name) for value, name in zip(values, names, strict=True)
        ]

    def _text(self, field: str, value: bytes, name: str) -> str | list[str] | None:
        if field in self._vectors and (numbers := unpacked(value, self._vectors[field])):
            self.vectors_written[field] = None
            return numbers
        try:
            return value.decode()
        except UnicodeDecodeError:
            self._leave_out(f"the field {shown(field)}, which is not UTF-8", name)
            return None

    def _leave_out(self, what: str, name: str) -> None:
        self.left_out.add(what, shown(self._prefix + name.encode()))


def _has_synonyms(database: Database, index: bytes) -> bool:
    reply = database.call("FT.SYNDUMP", index)
    return isinstance(reply, list) and bool(reply)


def _columns(hashes: list[list[bytes]]) -> dict[bytes, Sequence[bytes | None]]:
    """The values of each field, from replies of HGETALL.

    Hashes mostly have one of a few lists of fields, so those with the same list are turned into columns together.
    """
    groups: dict[tuple[bytes, ...], list[int]] = defaultdict(list)
    for at, reply in enumerate(hashes):
        groups[tuple(reply[::2])].append(at)
    columns: dict[bytes, list[bytes | None]] = {name: [] for name in dict.fromkeys(chain.from_iterable(groups))}
    order: list[int] = []
    for names, members in groups.items():
        flat = [*chain.from_iterable(map(hashes.__getitem__, members))]
        for number, name in enumerate(names):
            columns[name] += [None] * (len(order) - len(columns[name]))
            columns[name] += flat[2 * number + 1 :: 2 * len(names)]
        order += members
    if len(groups) <= 1:
        return dict(columns)
    in_order = itemgetter(*sorted(range(len(order)), key=order.__getitem__))
    return {name: in_order(column + [None] * (len(order) - len(column))) for name, column in columns.items()}
