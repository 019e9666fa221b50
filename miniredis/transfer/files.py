"""Opens a file for import, also if it is compressed or comes through a pipe, and tells its format."""

import bz2
import gzip
import lzma
import re
import sys
import tempfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from enum import Enum
from importlib import import_module
from pathlib import Path
from typing import IO, Any, Final, NamedTuple

from miniredis.transfer.report import TransferError, shown

CHUNK: Final = 1 << 20


class Format(Enum):
    #: CSV or JSON.
    TEXT = "text"
    XLSX = "xlsx"
    PARQUET = "parquet"


class Compression(NamedTuple):
    first_bytes: bytes
    #: Wraps a file; the second argument is the mode.
    open: Callable[[IO[bytes], str], Any]


#: By the ending of the file's name.
COMPRESSIONS: Final = {
    # Without a name and a time, the same data gives the same file.
    ".gz": Compression(rb"\x1f\x8b", lambda file, mode: gzip.GzipFile("", mode, 6, file, mtime=0)),
    ".bz2": Compression(rb"BZh[1-9](1AY&SY|\x17rE8P)", bz2.open),
    ".xz": Compression(rb"\xfd7zXZ\x00", lzma.open),
}
#: Formats that people may take for tables, by their first bytes.
_OTHER_CONTENTS: Final = {
    rb"\xd0\xcf\x11\xe0": "an xls workbook, or one with a password",
    rb"%PDF-": "a PDF file",
    rb"SQLite format 3\x00": "an SQLite database",
    rb".{8}DUCK": "a DuckDB database",
    rb"ARROW1\x00|FEA1": "an Arrow file",
    rb"Obj\x01": "an Avro file",
    rb"\x93NUMPY": "a NumPy array",
    rb"\x89HDF": "an HDF5 file",
    rb"\x80[\x02-\x05]": "a pickle",
    rb"(REDIS\d|VALKEY)\d{3}[\xf5-\xff]": "an RDB file, which a server loads at its start",
    rb"\x28\xb5\x2f\xfd": "compressed with Zstandard",
    rb"7z\xbc\xaf|Rar!\x1a|.{257}ustar": "an archive",
    rb"\x89PNG|\xff\xd8\xff|GIF8[79]a": "a picture",
    rb"\{\\rtf": "an RTF document",
}
#: The same by the ending of the name.
_OTHER_ENDINGS: Final = {
    **dict.fromkeys([".yaml", ".yml"], "YAML"),
    **dict.fromkeys([".html", ".htm"], "HTML"),
    **{f".{name.lower()}": name for name in ("XML", "TOML", "INI", "SQL")},
    ".md": "Markdown",
}
#: Formats that `export` does not write either.
_BINARY_ENDINGS: Final = ".xls .xlsb .xlsm .ods .pdf .db .sqlite .duckdb .arrow .feather .avro .orc .rdb .zip .tar .zst"
_TABLE_ENDINGS: Final = (".csv", ".tsv", ".json", ".jsonl", ".ndjson", ".geojson", ".xlsx", ".parquet")


def other_format(what: str) -> TransferError:
    return TransferError(f"the file is {what}; save it as CSV, JSON Lines, xlsx or Parquet")


def without_compression(path: str) -> Path:
    name = Path(path)
    return name.with_suffix("") if name.suffix.lower() in COMPRESSIONS else name


def ending_of(path: str) -> str:
    """`.csv` for `Shop.CSV.gz`."""
    return without_compression(path).suffix.lower()


def is_other_ending(ending: str) -> bool:
    return ending in _OTHER_ENDINGS or ending in _BINARY_ENDINGS.split()


def prefix_of(path: str, given: str | None) -> str:
    """The beginning of the keys."""
    if given is not None:
        return given
    if path == "-":
        raise TransferError("name the beginning of the keys with --prefix")
    name = without_compression(re.sub(r"(?i)(\.[a-z]+)\.zip\Z", r"\1", path))
    return re.sub(r"\W+", "_", name.stem).strip("_") + ":"


def library(module: str, extra: Format) -> Any:
    """Import a module that only an extra installs."""
    try:
        return import_module(module)
    except ImportError:
        name = module.partition(".")[0]
        raise TransferError(f"the format {extra.value} needs a package: pip install {name}") from None


def format_of(data: IO[bytes], path: str) -> Format:
    """The content decides, since files are often misnamed.  Raises TransferError for a format that is not read."""
    head = data.read(512)
    data.seek(0)
    if head.startswith(b"PAR1"):
        return Format.PARQUET
    if head.startswith(b"PK\x03\x04"):
        try:
            names = zipfile.ZipFile(data).namelist()
        except zipfile.BadZipFile:
            raise other_format("a damaged workbook or ZIP archive") from None
        if "xl/workbook.xml" in names:
            return Format.XLSX
        others = {"xl/workbook.bin": "an xlsb workbook", "content.xml": "an OpenDocument file"}
        raise other_format(next((others[name] for name in others if name in names), "a ZIP archive without a table"))
    for start, what in _OTHER_CONTENTS.items():
        if re.match(start, head, re.DOTALL):
            raise other_format(what)
    if ending_of(path) in _OTHER_ENDINGS:
        raise other_format(f"{_OTHER_ENDINGS[ending_of(path)]}, by its name")
    return Format.TEXT


def check_size(size: int, max_bytes: int | None) -> None:
    if max_bytes is not None and size > max_bytes:
        raise TransferError(f"the unpacked file has more than {max_bytes >> 20:,} MB")


def _only_table(archive: zipfile.ZipFile) -> str | None:
    """The name of the member to import; None for a document such as a workbook."""
    names = [name for name in archive.namelist() if not re.search(r"(^|/)(\.[^/]|__MACOSX/|$)", name)]
    if {"[Content_Types].xml", "xl/workbook.xml", "content.xml"} & set(names):
        return None
    tables = [name for name in names if ending_of(name) in _TABLE_ENDINGS] or names
    if len(tables) > 1:
        raise TransferError(f"the ZIP archive has several files: {', '.join(map(shown, tables[:10]))}; unpack one")
    return tables[0] if tables else None


@contextmanager
def open_data(path: str, max_bytes: int | None) -> Iterator[tuple[IO[bytes], str]]:
    """The unpacked content, which can be read several times, and its name.  "-" is the standard input."""
    with ExitStack() as stack:
        data: IO[bytes] = sys.stdin.buffer if path == "-" else stack.enter_context(open(path, "rb"))

        def copy_of(source: IO[bytes]) -> IO[bytes]:
            copy = stack.enter_context(tempfile.TemporaryFile())
            while chunk := source.read(CHUNK):
                copy.write(chunk)
                check_size(copy.tell(), max_bytes)
            copy.seek(0)
            return copy

        if not data.seekable():
            data = copy_of(data)
        if data.read(4) == b"PK\x03\x04" and zipfile.is_zipfile(data):
            try:
                archive = zipfile.ZipFile(data)
                if member := _only_table(archive):
                    data, path = copy_of(archive.open(member)), member
            # RuntimeError: it has a password or an unknown compression.
            except (zipfile.BadZipFile, RuntimeError, ValueError, EOFError, zlib.error, lzma.LZMAError) as problem:
                raise TransferError(f"the ZIP archive cannot be read: {problem}") from None
        data.seek(0)
        head = data.read(16)
        data.seek(0)
        for compression in COMPRESSIONS.values():
            if re.match(compression.first_bytes, head):
                try:
                    data = copy_of(compression.open(data, "rb"))
                except (EOFError, OSError, zlib.error, lzma.LZMAError) as problem:
                    if isinstance(problem, OSError) and problem.errno:
                        raise
                    raise TransferError(f"the compressed file is damaged: {problem}") from None
        if max_bytes is not None:
            check_size(max(data.seek(0, 2), _unpacked_size(data)), max_bytes)
        yield data, path


def _unpacked_size(data: IO[bytes]) -> int:
    """A workbook is a ZIP archive."""
    try:
        return sum(member.file_size for member in zipfile.ZipFile(data).infolist())
    except zipfile.BadZipFile:
        return 0
    finally:
        data.seek(0)
