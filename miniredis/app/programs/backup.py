"""`miniredis backup SOURCE TARGET`: a checked snapshot of a folder or a server, in a folder that can be opened.

The server of an open folder writes the snapshot itself; for any other folder, the server of a read-only copy does.  A
server with an address sends it, as to a replica, so it may be Redis or Valkey and on another machine.

Of a cluster, each primary sends its snapshot in turn (data_folder/cluster_backup.py has the layout).  These are of
different moments, so a key whose slot moves meanwhile could be in none of them, or in two.  The backup therefore counts
only if the primaries report the same slots and epochs before and after, and each snapshot has only keys of its slots.
"""

import argparse
import os
import shutil
import signal
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from io import BufferedReader
from typing import Final

import redis

import miniredis
from miniredis.app.programs.cluster_shards import ClusterUnfit, Shard, find_shards, is_cluster_node
from miniredis.app.shell.places import ServerPlace
from miniredis.data_folder.argument import Argument, Kind, argument_of
from miniredis.data_folder.cluster_backup import shard_folder
from miniredis.data_folder.copying import pass_on_settings
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.names import CLUSTER_NODES, SNAPSHOT
from miniredis.data_folder.settings import DEFAULT_DATABASES, DamagedSettings, read_settings
from miniredis.embedded import places
from miniredis.embedded.backup import new_backup
from miniredis.embedded.control import ask_for_backup
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.keywords import directives_of
from miniredis.embedded.rival_snapshot import reading_keywords
from miniredis.formats.errors import FormatError
from miniredis.operating_system import RELOAD_SIGNALS, STOP_SIGNALS
from miniredis.operating_system.sharing import make_private_folder
from miniredis.persistence.checks.check_rdb import CHUNK, RdbReport, check_rdb
from miniredis.remote.blocking import BlockingClient
from miniredis.replication.handshake import FORMAT_VERSION
from miniredis.resp.errors import ProtocolError, ReplyError

DESCRIPTION: Final = """\
Writes the data of one moment to a new or empty folder, and checks it.  The source goes on serving.  The backup has no
users and no configuration file.  Any node of a cluster stands for all shards, which are saved one after the other."""
#: A server sends a line break each second while it prepares the snapshot.
SILENCE_S: Final = 120
BROKEN_OFF: Final = "the server broke off the snapshot; its log has the reason"
INTERRUPTED: Final = 130


def parse_options(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="miniredis backup", description=DESCRIPTION, allow_abbrev=False)
    add = parser.add_argument
    add("source", metavar="SOURCE", help="a folder, or a server as URL, HOST:PORT or PORT; a password "
        "may be in REDISCLI_AUTH, and the user needs REPLCONF and SYNC, in a cluster also CLUSTER INFO, NODES and "
        "SLOTS")  # fmt: skip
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
            shards: list[Shard] = []
            if source.kind is not Kind.SERVER:
                _back_up_folder(source, directives, options.readonly, unfinished)
                reports = [_check(unfinished, 0)]
            elif options.readonly or directives:
                raise ValueError("--readonly and --with are for folders")
            else:
                with _connected(ServerPlace(source.url)) as client:
                    if is_cluster_node(client):
                        shards = find_shards(source.url, _connected)
                        reports = _back_up_cluster(source.url, shards, unfinished)
                    else:
                        reports = [_check(unfinished, _receive(client, unfinished))]
    except FormatError as problem:
        return _fail(f"the snapshot is damaged, and was deleted: {problem}")
    except (DamagedSettings, OpenError, ProtocolError, TypeError, ValueError, redis.RedisError) as problem:
        return _fail(str(problem))
    except OSError as problem:
        return _fail(cause_of(problem))
    except KeyboardInterrupt:
        return INTERRUPTED
    finally:
        for number, handler in earlier_handlers.items():
            signal.signal(number, handler)
    figures = f"Keys: {sum(each.keys for each in reports):,}; bytes: {sum(each.size for each in reports):,}"
    if shards:
        databases = max(each.databases for each in reports)
        program = "miniredis-cluster" + f" --cluster-databases {databases}" * (databases > 1)
        print(f"{options.target} passed the check.  {figures}; shards: {len(shards)}.")
        print(f"To use it, give a copy of that folder to {program} as its --dir, or each folder in it to a new node.")
    else:
        print(f"{options.target} passed the check.  {figures}.")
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


def _check(folder: str, databases: int) -> RdbReport:
    """Check the snapshot in a folder, and let the folder remember how many databases it needs."""
    report, settings = check_rdb(os.path.join(folder, SNAPSHOT)), read_settings(Folder(folder))
    if (databases := max(databases, report.databases)) > DEFAULT_DATABASES and "databases" not in settings:
        pass_on_settings(Disk(), settings | {"databases": [[str(databases)]]}, folder)
    return report


def _back_up_cluster(url: str, shards: list[Shard], target: str) -> list[RdbReport]:
    folders = [os.path.join(target, shard_folder(number, len(shards))) for number in range(len(shards))]
    for number, (shard, folder) in enumerate(zip(shards, folders, strict=True)):
        make_private_folder(folder, trusts_mount=True)
        with _connected(ServerPlace(shard.url)) as client:
            _receive(client, folder)
        Disk().replace(os.path.join(folder, CLUSTER_NODES), shard.new_nodes_file(number + 1), is_private=True)
    if find_shards(url, _connected) != shards:
        raise ClusterUnfit("slots have moved, or a primary was replaced, during the backup. Repeat it")
    return [
        check_rdb(os.path.join(folder, SNAPSHOT), on_key=shard.demand_own)
        for shard, folder in zip(shards, folders, strict=True)
    ]


@contextmanager
def _connected(place: ServerPlace) -> Iterator[BlockingClient]:
    """A client that has logged in."""
    with closing(place.connect()) as connected:
        connected.settimeout(SILENCE_S)
        client = BlockingClient(connected)
        try:
            if login := place.login():
                _demand(client, [b"AUTH", *login])
            _demand(client, [b"REPLCONF", b"capa", b"eof", b"rdb-only", b"1"])  # no writes shall follow the snapshot
        except ProtocolError, ValueError:
            raise ConnectionError(f"{place.name} does not speak the protocol of Redis") from None
        yield client


def _demand(client: BlockingClient, words: list[bytes]) -> None:
    if isinstance(reply := client.call(words), ReplyError):
        raise ConnectionRefusedError(f"{words[0].decode()} failed: {reply.message.decode('utf-8', 'replace')}")


def _receive(client: BlockingClient, target: str) -> int:
    """Store the server's snapshot in a folder.  Returns its number of databases; 0 if it does not tell."""
    client.call([b"REPLCONF", b"version", FORMAT_VERSION])  # Valkey needs it for fields that expire; Redis refuses it
    setting = client.call([b"CONFIG", b"GET", b"databases"])
    Disk().replace(os.path.join(target, SNAPSHOT), _snapshot(client), is_private=True)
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
