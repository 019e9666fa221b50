"""`miniredis backup SOURCE TARGET`: a checked snapshot of a folder or a server, in a folder that can be opened.

A folder's server writes the snapshot itself, as for `Database.backup`.  Any other server sends it, as to a replica, so
it may be Redis or Valkey and on another machine.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing
from io import BufferedReader
from typing import Final

import redis

import miniredis
from miniredis.app.shell.places import ServerPlace
from miniredis.data_folder.copying import pass_on_settings
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Folder
from miniredis.data_folder.names import SNAPSHOT
from miniredis.data_folder.settings import DamagedSettings, read_settings
from miniredis.embedded import places
from miniredis.embedded.backup import new_backup
from miniredis.embedded.copies import has_database
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.formats.errors import FormatError
from miniredis.persistence.checks.check_rdb import CHUNK, RdbReport, check_rdb
from miniredis.remote.addresses import server_url
from miniredis.remote.blocking import BlockingClient
from miniredis.resp.errors import ProtocolError, ReplyError

DESCRIPTION: Final = """\
Writes the data of one moment to a new or empty folder, and checks it.  The source goes on serving.  The backup has no
users and no configuration file."""
#: A server sends a line break each second while it prepares the snapshot.
SILENCE_S: Final = 120
DEFAULT_DATABASES: Final = 16
BROKEN_OFF: Final = "the server broke off the snapshot; its log has the reason"
INTERRUPTED: Final = 130


def parse_options(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="miniredis backup", description=DESCRIPTION, allow_abbrev=False)
    add = parser.add_argument
    add("source", metavar="SOURCE", help="the folder of miniredis.open, or a server as URL or HOST:PORT; a password "
        "may be in REDISCLI_AUTH, and the user needs REPLCONF and SYNC")  # fmt: skip
    add("target", metavar="TARGET", help="a new or empty folder")
    add("--readonly", action="store_true", help="never change the source folder; this loads its data a second time")
    add("--with", dest="keywords", nargs=2, action="append", default=[], metavar=("DIRECTIVE", "VALUE"),
        help="a keyword of miniredis.open that the data needs, such as loadmodule")  # fmt: skip
    return parser.parse_args(words)


def main(words: Sequence[str]) -> int:
    options = parse_options(words)
    try:
        target = places.name_of(options.target)
        if target == places.MEMORY:
            raise ValueError("a backup needs a folder")
        with new_backup(target):
            if url := server_url(options.source):
                _back_up_server(url, options, target)
            else:
                _back_up_folder(options, target)
            report = _checked(os.path.join(target, SNAPSHOT))
    except FormatError as problem:
        return _fail(f"the snapshot is damaged, and was deleted: {problem}")
    except (DamagedSettings, OpenError, TypeError, ValueError, redis.RedisError) as problem:
        return _fail(str(problem))
    except OSError as problem:
        return _fail(cause_of(problem))
    except KeyboardInterrupt:
        return INTERRUPTED
    print(f"{options.target} passed the check.  Keys: {report.keys:,}; bytes: {report.size:,}.")
    print("To use it, give a copy of that folder to miniredis.open, or to a server as its --dir.")
    return 0


def _checked(path: str) -> RdbReport:
    try:
        return check_rdb(path)
    except FormatError:
        os.unlink(path)
        raise


def _fail(text: str) -> int:
    print(f"miniredis backup: {text}", file=sys.stderr)
    return 1


def _back_up_folder(options: argparse.Namespace, target: str) -> None:
    source = places.name_of(options.source)
    if source == places.MEMORY or not has_database(source, read_settings(Folder(source))):
        raise ValueError(f"{options.source} is no folder with a database; write HOST:PORT for a server")
    # The folder of a server would get a log and the settings of `open`.
    readonly = options.readonly or not os.path.isdir(Folder(source).private)
    with miniredis.open(source, readonly=readonly, **dict(options.keywords)) as database:
        database.backup(target)


def _back_up_server(url: str, options: argparse.Namespace, target: str) -> None:
    if options.readonly or options.keywords:
        raise ValueError("--readonly and --with are for folders")
    place, disk = ServerPlace(url), Disk()
    with closing(place.connect()) as connected:
        connected.settimeout(SILENCE_S)
        client = BlockingClient(connected)
        try:
            databases = _prepare(client, place.login())
        except (ProtocolError, ValueError):
            raise ConnectionError(f"{place.name} does not speak the protocol of Redis") from None
        if databases > DEFAULT_DATABASES:
            pass_on_settings(disk, {"databases": [[str(databases)]]}, target)
        disk.replace(os.path.join(target, SNAPSHOT), _snapshot(client), is_private=True)


def _prepare(client: BlockingClient, login: list[bytes]) -> int:
    """Log in, and ask for a snapshot without the writes that follow.  Returns the server's number of databases."""
    for words in ([b"AUTH", *login] if login else [], [b"REPLCONF", b"capa", b"eof", b"rdb-only", b"1"]):
        if words and isinstance(reply := client.call(words), ReplyError):
            raise ConnectionRefusedError(f"{words[0].decode()} failed: {reply.message.decode('utf-8', 'replace')}")
    if isinstance(info := client.call([b"INFO", b"cluster"]), bytes) and b"cluster_enabled:1" in info:
        print("This is a node of a cluster, and has only its own shard. Back up each primary.", file=sys.stderr)
    setting = client.call([b"CONFIG", b"GET", b"databases"])
    return int(setting[1]) if isinstance(setting, list) and setting else DEFAULT_DATABASES


def _snapshot(client: BlockingClient) -> Iterator[bytes]:
    """The pieces of the reply to SYNC, which states either its size or a mark that ends it."""
    client.send([[b"SYNC"]])
    with client.socket.makefile("rb") as stream:
        while (line := stream.readline(CHUNK)) == b"\n":
            pass
        if line.startswith(b"$EOF:"):
            yield from _until_mark(stream, line.removeprefix(b"$EOF:").rstrip())
        elif line.startswith(b"$") and line[1:].rstrip().isdigit():
            yield from _of_size(stream, int(line[1:]))
        elif line.startswith(b"-"):
            raise ConnectionRefusedError(f"SYNC failed: {line[1:].rstrip().decode('utf-8', 'replace')}")
        else:
            raise ConnectionResetError(BROKEN_OFF)


def _of_size(stream: BufferedReader, size: int) -> Iterator[bytes]:
    while size > 0:
        if not (piece := stream.read(min(size, CHUNK))):
            raise ConnectionResetError(BROKEN_OFF)
        size -= len(piece)
        yield piece


def _until_mark(stream: BufferedReader, mark: bytes) -> Iterator[bytes]:
    last = b""
    while last != mark:
        if not (piece := stream.read1(CHUNK)):
            raise ConnectionResetError(BROKEN_OFF)
        piece = last + piece
        last = piece[-len(mark) :]
        yield piece[: -len(mark)]
