"""miniredis-check-rdb: reads a whole RDB file and reports its contents, or the position of damage."""

import os
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from io import TextIOWrapper
from typing import NoReturn

from miniredis import __version__, operating_system
from miniredis.data_folder.argument import Argument, ArgumentError, Kind, argument_of
from miniredis.data_folder.disk import Disk
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.paging.queues import Queue
from miniredis.datatypes.paging.stubs import Page, PageSource, stub_for
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats import rdb_file
from miniredis.formats.codecs.long_pending import CheckingLoader
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_file import RdbReader
from miniredis.formats.rdb_values import build_registry
from miniredis.formats.registry import SkippedValue

CHUNK = 1 << 20
#: With each so many stubs, a stub stands for one more chunk: a long value would otherwise get too many.
STUBS_PER_CHUNK = 1024
USAGE = "Usage: miniredis-check-rdb <file.rdb | folder>"
HELP = f"""{USAGE}

Reads an RDB file to its end, without loading it, and says what is in it or where it is damaged. The exit status is 0
for a file that can be loaded.

  -h, --help     show this text
  -v, --version  show the version"""

type Say = Callable[[str], None]


@dataclass(eq=False)
class RdbReport:
    """The contents of an RDB file."""

    version: int = 0
    keys: int = 0
    expiring: int = 0
    functions: int = 0
    #: The number of databases that a server needs to load the file.
    databases: int = 0
    aux: dict[str, str] = field(default_factory=dict)
    by_type: dict[str, int] = field(default_factory=dict)
    size: int = 0


def _drop_checked_blocks(value: object, key: bytes) -> None:
    """Leave only the counts and IDs of most blocks of a list or a stream that is being read, and no long pending list.

    The loader needs no more, except of the blocks at both ends.  So the stub needs no page behind it.
    """
    if isinstance(value, StreamValue):
        value.load_pending_with(CheckingLoader)
    if not isinstance(value, Queue) or value.block_count() < 4:
        return
    first, *middle, last = value.parts()
    stubs = [part for part in middle if part.extent() is not None]
    blocks = middle[len(stubs) :]
    if sum(block.listpack_bytes() for block in blocks) >= CHUNK * max(len(stubs) // STUBS_PER_CHUNK, 1):
        value.set_parts([first, *stubs, stub_for(Page(PageSource(), 0), blocks, 0, len(blocks)), last], key)


def check_rdb(path: str, disk: Disk | None = None, on_key: Callable[[bytes], None] | None = None) -> RdbReport:
    """Read a whole file, and tell `on_key` each key.  Raises FormatError with the offset of damage, or OSError.

    Bytes after the end are ignored: they may be the commands of an append-only file.
    """
    disk = disk or Disk()
    report = RdbReport()
    registry = build_registry(EncodingLimits())
    registry.passes_over_modules = True
    reader = RdbReader(registry, total_size=disk.size(path))
    descriptor = disk.open_read(path)
    try:
        while True:
            event = reader.next_event()
            if event == rdb_file.NEED_INPUT:
                _drop_checked_blocks(reader.partial_value(), reader.key)
                chunk = disk.read(descriptor, CHUNK)
                if chunk:
                    reader.feed(chunk)
                else:
                    reader.finish()
            elif event == rdb_file.KEY:
                if on_key is not None:
                    on_key(reader.key)
                report.keys += 1
                report.databases = max(report.databases, reader.db + 1)
                report.expiring += reader.expiry_ms >= 0
                value = reader.value
                kind = (
                    value.type_name if isinstance(value, SkippedValue) else registry.codec(value).type_name().decode()
                )
                report.by_type[kind] = report.by_type.get(kind, 0) + 1
            elif event == rdb_file.AUX:
                report.aux[reader.name.decode("latin-1")] = reader.text.decode("latin-1")
            elif event == rdb_file.FUNCTION:
                report.functions += 1
            elif event == rdb_file.END:
                report.version = reader.version
                report.size = reader.offset()
                return report
    except FormatError as problem:
        raise FormatError(f"{problem} (at offset {reader.offset()})") from None
    finally:
        disk.close(descriptor)


def run(words: Sequence[str], say: Say) -> int:
    """Check the file and return the exit status."""
    if len(words) != 1 or words[0].startswith("--"):
        say(USAGE)
        return 1
    path = words[0]
    try:
        path = _snapshot_of(path)
        report = check_rdb(path)
    except ArgumentError as problem:
        say(str(problem))
        return 1
    except (FormatError, OSError) as problem:
        say(f"{path}: {problem}")
        say("This RDB file cannot be loaded.")
        return 1
    for name, text in report.aux.items():
        say(f"{name} = {text}")
    for kind, number in sorted(report.by_type.items()):
        say(f"{number} of type {kind}")
    say(f"{report.keys} keys, {report.expiring} of them expire; {report.functions} function libraries")
    say(f"{path}: RDB version {report.version}, {report.size} bytes, everything is as it was written")
    return 0


def folder_of(path: str) -> Argument | None:
    """None for the name of a file.  Raises `ArgumentError` for a server, and `OSError`."""
    if os.path.isfile(path):
        return None
    argument = argument_of(path)
    if argument.kind is Kind.SERVER:
        argument.demand_folder("name the dir of that server, or one of its files")
    return argument if os.path.isdir(argument.path) else None


def _snapshot_of(path: str) -> str:
    if (folder := folder_of(path)) is None:
        return path
    files = folder.files()
    is_meant = os.path.isfile(files.snapshot) and not any("dbfilename" in each for each in files.rivals())
    found = [files.snapshot] if is_meant else files.snapshots()
    if len(found) != 1:
        raise ArgumentError(f"Name one of: {', '.join(found)}" if found else f"{path} has no RDB file")
    return found[0]


def run_program(name: str, text: str, check: Callable[[Sequence[str], Say], int], given: Sequence[str] | None) -> int:
    """Run `check` with these words or the command line, and return its status; `text` is the output of --help."""
    operating_system.end_without_traceback()
    if isinstance(sys.stdout, TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # its encoding may lack the characters of a name
    words = sys.argv[1:] if given is None else list(given)
    if words in (["-h"], ["--help"]):
        print(text)
    elif words in (["-v"], ["--version"]):
        print(f"{name} {__version__}")
    else:
        return check(words, print)
    return 0


def main(words: Sequence[str] | None = None) -> NoReturn:
    """Run the program."""
    sys.exit(run_program("miniredis-check-rdb", HELP, run, words))
