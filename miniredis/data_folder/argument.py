"""Says what the argument of a program is: a server, a folder of ours, another server's folder, or nothing yet.

Every program that takes a database asks `argument_of`, which changes nothing and connects to nothing.
"""

import os
import re
import sys
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.cluster_backup import refusal_as_database
from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.found_data import DataFiles
from miniredis.data_folder.settings import DamagedSettings, read_settings
from miniredis.operating_system.other_processes import server_in

#: A host, with or without a login, a port and a database.  Without a port it must be one that is no folder's name.
_SERVER: Final = re.compile(
    r"([^/\\]*@)?(([\w.-]+|\[[\da-f:.]+\]):\d+|localhost|\d+(\.\d+){3}|\[[\da-f:.]+\])(/\d*)?", re.IGNORECASE
)
_HOST_NAME: Final = re.compile(r"([a-z\d-]+\.)+(com|net|org|io|cloud|internal|local|lan|svc)", re.IGNORECASE)


class ArgumentError(ValueError):
    """The argument does not suit the work.  The message names one that would."""


class Kind(Enum):
    SERVER = auto()
    #: A folder of `miniredis.open` whose server runs.
    LIVE = auto()
    #: A folder of `miniredis.open` that nobody uses.
    CLOSED = auto()
    #: The `dir` of miniredis-server, Redis or Valkey, running or not; also a backup that was never opened.
    FOREIGN = auto()
    #: A missing folder, or one without data.
    NOTHING = auto()


@dataclass(frozen=True)
class Argument:
    kind: Kind
    #: The argument as it was typed, but without a password.
    name: str
    url: str = ""
    #: The absolute path of a folder.
    path: str = ""
    #: Whether it is a missing folder that is named like a host.
    is_ambiguous: bool = False
    #: The server that is known to run in a FOREIGN folder, and where it listens.
    user: str = ""
    address: str = "HOST:PORT"

    def warn_of_surprises(self) -> None:
        """Say on standard error that a folder has only a shard, or that a port is also the name of a folder."""
        if self.kind is Kind.SERVER:
            if self.name.isdecimal() and os.path.isdir(self.name):
                print(f"{self.name} is taken for a port. Write ./{self.name} for the folder.", file=sys.stderr)
        elif os.path.isfile(os.path.join(self.path, names.CLUSTER_NODES)):
            print(f"{self.name} is the folder of a node of a cluster, and has only its own shard.", file=sys.stderr)

    def demand_folder(self, advice: str) -> None:
        """Raises `ArgumentError` for a server, with this advice, and where there is no database."""
        if self.kind is Kind.SERVER:
            raise ArgumentError(f"{self.name} is an address, not a folder; {advice}")
        if self.kind is Kind.NOTHING:
            raise ArgumentError(self.absence())

    def absence(self) -> str:
        """Why there is no database, and what the user may have meant."""
        if self.is_ambiguous:
            return f"write {self.name}:6379 for a server, or ./{self.name} for a new folder"
        if os.path.isfile(self.path):
            return f"{self.name} is a file; name the folder that has it"
        if not os.path.isdir(self.path):
            return f"there is no folder {self.name}; write HOST:PORT for a server"
        if not os.access(self.path, os.R_OK | os.X_OK):
            return f"this user may not read the folder {self.name}"
        with suppress(OSError):
            if self.files().manifests(is_log_folder=True):
                return f"{self.name} has only the log of a database; name the folder above it"
            for inner in sorted(os.listdir(self.path)):
                if Folder(os.path.join(self.path, inner)).was_opened():
                    return f"there is no database in {self.name}, but there is one in {os.path.join(self.name, inner)}"
        return f"there is no database in {self.name}"

    def demand_unused(self) -> None:
        """Raises `ArgumentError` if a write must go to the folder's server instead."""
        if self.user:
            raise ArgumentError(f"{self.name} is in use by {self.user}. Stop it first, or name it: {self.address}")

    def news_of_write(self, directives: Directives | None = None) -> str:
        """What to tell the user once a write has opened the folder; empty if it was ours before."""
        if self.kind not in (Kind.FOREIGN, Kind.NOTHING):
            return ""
        if self.files(directives).would_load():
            return f"Adopted {self.path}: it is a database of miniredis.open from now on"
        return f"Created the database {self.path}"

    def files(self, directives: Directives | None = None) -> DataFiles:
        return _data_files(self.path, directives or {})

    def demand_current(self, directives: Directives, may_be_old: bool) -> None:
        """Raises `ArgumentError` if the files that these directives name lack the folder's latest writes."""
        files = self.files(directives)
        if self.user and not may_be_old and not files.is_log_current():
            raise ArgumentError(
                f"{self.name} is in use by {self.user}, whose latest writes may be in no file. "
                f"Name that server instead: {self.address}"
            )
        self.demand_clear_names(directives)

    def demand_clear_names(self, directives: Directives) -> None:
        """Raises `ArgumentError` if the data may be in files with other names, and the directives name none."""
        files = self.files(directives)
        if directives.keys() & names.FILE_NAMES.keys() or not (rivals := files.rivals()):
            return
        own = [{"dbfilename": os.path.basename(files.snapshot)}] if files.would_load() and not files.is_log_on() else []
        choices = [" ".join(f"--with {name} {value}" for name, value in each.items()) for each in own + rivals]
        raise ArgumentError(
            f"{self.name} has data under other names. Move away what you do not mean, or give shell or backup "
            + ", or ".join(choices)
        )

    def manifest(self) -> str:
        """The path of the manifest in a data folder or a log's folder; empty without one.  Raises `ArgumentError`."""
        files = self.files()
        found = files.manifests(is_log_folder=True) or files.manifests()
        if len(found) > 1:
            raise ArgumentError(f"there are several append-only files. Name one of: {', '.join(found)}")
        return found[0] if found else ""


def argument_of(given: str, directives: Directives | None = None) -> Argument:
    """A bare number is a port.  Otherwise a folder that exists wins.  Raises `ArgumentError` and `OSError`."""
    if not given:
        raise ArgumentError("the name of the database is empty")
    if url := _url_of(given):
        return Argument(Kind.SERVER, given.partition("?")[0].rpartition("@")[2], url)
    path = os.path.realpath(given if os.path.isdir(given) else os.path.expanduser(given))
    if not os.path.isdir(path):
        is_host = _HOST_NAME.fullmatch(given) is not None and not os.path.exists(path)
        return Argument(Kind.NOTHING, given, path=path, is_ambiguous=is_host)
    if refusal := refusal_as_database(path):
        raise ArgumentError(f"cannot use {given}: {refusal}")
    folder, files = Folder(path), _data_files(path, directives or {})
    if folder.is_served():
        return Argument(Kind.LIVE, given, path=path)
    server = server_in(path)
    # A server of `miniredis.open` may start or end meanwhile, so each sign of use counts only if it lasts.
    for _ in range(2):
        is_used = folder.is_locked() or files.is_log_on()
        if folder.is_served():
            return Argument(Kind.LIVE, given, path=path)
    # A miniredis-server without a lock stores nothing, so it is no user of a database of ours.
    if server and (is_used or not (folder.was_opened() and server.is_ours())):
        user = f"{server.program} (PID {server.pid})"
        return Argument(Kind.FOREIGN, given, path=path, user=user, address=server.address)
    if is_used:
        return Argument(Kind.FOREIGN, given, path=path, user="another server")
    if folder.was_opened():
        return Argument(Kind.CLOSED, given, path=path)
    return Argument(Kind.FOREIGN if files.exist() else Kind.NOTHING, given, path=path)


def _url_of(given: str) -> str:
    if os.path.isdir(given) and not given.isdecimal():
        return ""
    if "://" in given:
        return given
    with suppress(OSError):
        if Path(given).is_socket():
            return f"unix://{os.path.abspath(given)}"
    address = re.sub(r"\A:?(?=\d+(/\d+)?\Z)", "127.0.0.1:", given)
    return f"redis://{address}" if _SERVER.fullmatch(address) else ""


def _data_files(path: str, directives: Directives) -> DataFiles:
    remembered: Directives = {}
    with suppress(DamagedSettings, OSError):  # whoever opens the folder reports that
        remembered = read_settings(Folder(path))
    return DataFiles(path, remembered | directives)
