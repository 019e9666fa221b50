"""`miniredis backup SOURCE TARGET`: a checked snapshot of a folder or a server, in a folder that can be opened.

The server of an open folder writes the snapshot itself; for any other folder, the server of a read-only copy does.  A
server with an address sends it, as to a replica, so it may be Redis or Valkey and on another machine.
"""

from __future__ import annotations

import argparse
import os
import shutil
import signal
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing
from io import BufferedReader
from typing import Final

import redis

import miniredis
from miniredis.app.shell.places import ServerPlace
from miniredis.data_folder.argument import Argument, Kind, argument_of
from miniredis.data_folder.copying import pass_on_settings
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.names import SNAPSHOT
from miniredis.data_folder.settings import DEFAULT_DATABASES, DamagedSettings, read_settings
from miniredis.embedded import places
from miniredis.embedded.backup import new_backup
from miniredis.embedded.control import ask_for_backup
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.keywords import directives_of
from miniredis.embedded.rival_snapshot import reading_keywords
from miniredis.formats.errors import FormatError
from miniredis.operating_system import RELOAD_SIGNALS, STOP_SIGNALS
from miniredis.persistence.checks.check_rdb import CHUNK, check_rdb
from miniredis.remote.blocking import BlockingClient
from miniredis.replication.handshake import FORMAT_VERSION
from miniredis.resp.errors import ProtocolError, ReplyError

DESCRIPTION: Final = """\
Writes the data of one moment to a new or empty folder, and checks it.  The source goes on serving.  The backup has no
users and no configuration file."""
#: A server sends a line break each second while it prepares the snapshot.
SILENCE_S: Final = 120
BROKEN_OFF: Final = "the server broke off the snapshot; its log has the reason"
INTERRUPTED: Final = 130


def parse_options(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="miniredis backup", description=DESCRIPTION, allow_abbrev=False)
    add = parser.add_argument
    add("source", metavar="SOURCE", help="a folder, or a server as URL, HOST:PORT or PORT; a password "
        "may be in REDISCLI_AUTH, and the user needs REPLCONF and SYNC")  # fmt: skip
    add("target", metavar="TARGET", help="a new or empty folder")
    add("--readonly", action="store_true", help="fail rather than let the folder's server save in it")
    add("--with", dest="keywords", nargs=2, action="append", default=[], metavar=("DIRECTIVE", "VALUE"),
        help="a keyword of miniredis.open that the data needs, such as loadmodule")  # fmt: skip
    return parser.parse_args(words)


def main(words: Sequence[str]) -> int:
    options = parse_options(words)
    ending = [number for number in (*STOP_SIGNALS, *RELOAD_SIGNALS) if signal.getsignal(number) is not signal.SIG_IGN]
    earlier_handlers = {number: signal.signal(number, signal.default_int_handler) for number in ending}
    try:
        target, directives = places.name_of(options.target), directives_of(dict(options.keywords))
        if target == places.MEMORY:
            raise ValueError("a backup needs a folder")
        source = argument_of(options.source, directives)
        with new_backup(target) as unfinished:
            databases = 0
            if source.kind is not Kind.SERVER:
                _back_up_folder(source, directives, options.readonly, unfinished)
            elif options.readonly or directives:
                raise ValueError("--readonly and --with are for folders")
            else:
                databases = _back_up_server(source.url, unfinished)
            report = check_rdb(os.path.join(unfinished, SNAPSHOT))
            settings = read_settings(Folder(unfinished))
            if (databases := max(databases, report.databases)) > DEFAULT_DATABASES and "databases" not in settings:
                pass_on_settings(Disk(), settings | {"databases": [[str(databases)]]}, unfinished)
    except FormatError as problem:
        return _fail(f"the snapshot is damaged, and was deleted: {problem}")
    except (DamagedSettings, OpenError, TypeError, ValueError, redis.RedisError) as problem:
        return _fail(str(problem))
    except OSError as problem:
        return _fail(cause_of(problem))
    except KeyboardInterrupt:
        return INTERRUPTED
    finally:
        for number, handler in earlier_handlers.items():
            signal.signal(number, handler)
    print(f"{options.target} passed the check.  Keys: {report.keys:,}; bytes: {report.size:,}.")
    print("To use it, give a copy of that folder to miniredis.open, or to a server as its --dir.")
    return 0


def _fail(text: str) -> int:
    print(f"miniredis backup: {text}", file=sys.stderr)
    return 1


def _back_up_folder(source: Argument, directives: Directives, readonly: bool, target: str) -> None:
    """Back a folder up without starting a server in it, which an application would then have to join."""
    if source.kind is Kind.NOTHING:
        raise ValueError(f"{source.name} is no folder with a database: {source.absence()}")
    source.warn_of_surprises()
    folder, files = Folder(source.path), source.files(directives)
    if source.kind is Kind.LIVE:
        try:
            if ask_for_backup(folder, target):
                return
        except ConnectionError:  # the server has just stopped, and has saved; it may have written a part of the backup
            shutil.rmtree(target)
        # A server that is out of reach, as in another container, has data only in memory if it has no log.
        if folder.is_served() and not files.is_log_current():
            if readonly:
                raise ValueError(f"the server of {source.name} must save first, which --readonly forbids")
            with miniredis.open(source.path) as database:
                database.backup(target)
            return
    elif source.kind is Kind.FOREIGN and not files.has_log() and not os.path.isdir(folder.private) and not source.user:
        advice = "If its server is running, later writes are missing: name that server instead"
        print(f"{source.name} has only a snapshot. {advice}.", file=sys.stderr)
    with miniredis.open(source.path, readonly=True, **reading_keywords(source, directives)) as database:
        database.backup(target)


def _back_up_server(url: str, target: str) -> int:
    """Returns the server's number of databases; 0 if it does not tell."""
    place = ServerPlace(url)
    with closing(place.connect()) as connected:
        connected.settimeout(SILENCE_S)
        client = BlockingClient(connected)
        try:
            databases = _prepare(client, place.login())
        except ProtocolError, ValueError:
            raise ConnectionError(f"{place.name} does not speak the protocol of Redis") from None
        Disk().replace(os.path.join(target, SNAPSHOT), _snapshot(client), is_private=True)
    return databases


def _prepare(client: BlockingClient, login: list[bytes]) -> int:
    """Log in, and ask for a snapshot without the writes that follow."""
    for words in ([b"AUTH", *login] if login else [], [b"REPLCONF", b"capa", b"eof", b"rdb-only", b"1"]):
        if words and isinstance(reply := client.call(words), ReplyError):
            raise ConnectionRefusedError(f"{words[0].decode()} failed: {reply.message.decode('utf-8', 'replace')}")
    client.call([b"REPLCONF", b"version", FORMAT_VERSION])  # Valkey needs it for fields that expire; Redis refuses it
    if isinstance(info := client.call([b"INFO", b"cluster"]), bytes) and b"cluster_enabled:1" in info:
        print("This is a node of a cluster, and has only its own shard. Back up each primary.", file=sys.stderr)
    setting = client.call([b"CONFIG", b"GET", b"databases"])
    return int(setting[1]) if isinstance(setting, list) and setting else 0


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
