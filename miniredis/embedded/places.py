"""Turns the path that `open` gets into the folder that is served.

`:memory:` and a read-only database are served from a temporary folder, which is deleted after its last user has left.
"""

import os
import re
import time
from contextlib import suppress
from tempfile import mkdtemp
from typing import Final

from miniredis.data_folder.cluster_backup import refusal_as_database
from miniredis.data_folder.copying import has_broken_link
from miniredis.data_folder.folder import Directives, Folder, Purpose
from miniredis.embedded.copies import copy_data, names_with_data
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.greeter import DATA_LOST
from miniredis.embedded.handles import Handle

MEMORY: Final = ":memory:"
TEMPORARY: Final = re.compile(r"miniredis-\w{8}")
#: A temporary folder that has had no server for this long was left by a killed process.
ABANDONED_S: Final = 86400
#: The number of attempts to start a reader on links.  Such an attempt fails if a writer deletes a file.  The next
#: attempt uses copies.
STARTS_WITH_LINKS: Final = 3
#: Matches the start of a URL.  The scheme needs two characters, since one letter would be a drive of Windows.
URL: Final = re.compile(r"[a-z][a-z0-9+.-]+://", re.IGNORECASE)


def name_of(path: str | os.PathLike[str]) -> str:
    """The name of a database: `MEMORY`, or an absolute path without links.  Raises `OpenError`.

    If a folder exists at `path`, the path always means that folder.
    """
    given = os.fsdecode(path)
    if not given:
        raise OpenError("''", "the path is empty")
    if not os.path.isdir(given):
        if given == MEMORY:
            return MEMORY
        if url := URL.match(given):  # the rest of the URL may have a password
            raise OpenError(f"{url[0]}...", "it is a URL, not a folder; redis.from_url connects to a server")
        given = os.path.expanduser(given)
    try:
        return os.path.realpath(given)
    except OSError as problem:  # the current folder was deleted
        raise OpenError(given, cause_of(problem)) from problem


def join(handle: Handle, name: str, directives: Directives, readonly: bool) -> None:
    """Open the database that `name_of` has named.  Raises `OpenError`."""
    if name != MEMORY and (refusal := refusal_as_database(name)):
        raise OpenError(name, refusal)
    if name != MEMORY and not readonly:
        folder = Folder(name)
        handle.join(folder, folder.purpose(), directives)
    elif name == MEMORY and readonly:
        raise OpenError(name, "it starts empty, so it cannot be read-only")
    else:
        try:
            _join_temporary(handle, name, directives)
        except OSError as problem:
            raise OpenError(name, cause_of(problem)) from problem


def _modules_beside(source: str, directives: Directives) -> Directives:
    """`loadmodule` with absolute paths.  A relative one is meant for the folder `source`, not for its copy."""
    lines = [list(words) for words in directives.get("loadmodule", [])]
    for words in lines:
        if words and os.path.isfile(path := os.path.join(source, words[0])):
            words[0] = path
    return {"loadmodule": lines} if lines else {}


def _join_temporary(handle: Handle, name: str, directives: Directives, starts: int = 0) -> None:
    folder = Folder(os.path.realpath(mkdtemp(prefix="miniredis-")))
    try:
        folder.create()
        _delete_abandoned(folder.path)
        defaults: Directives = {"save": [[""]]}
        if name == MEMORY:
            folder.set_purpose(Purpose.MEMORY)
            defaults["appendonly"] = [["no"]]
        else:
            folder.set_purpose(Purpose.READING)
            directives = directives | names_with_data(name, directives) | _modules_beside(name, directives)
            defaults |= copy_data(name, folder.path, directives, may_refer=starts < STARTS_WITH_LINKS)
        handle.join(folder, folder.purpose(), {**defaults, **directives})
    except BaseException as problem:
        is_outrun = isinstance(problem, OpenError) and starts < STARTS_WITH_LINKS and has_broken_link(folder.path)
        folder.delete()
        if is_outrun:
            _join_temporary(handle, name, directives, starts + 1)
            return
        if isinstance(problem, OpenError):
            raise OpenError(name, problem.cause.replace(folder.path, name)) from None
        raise
    _delete_abandoned(folder.path)  # again: a killed server may still have held its lock the first time


def _delete_abandoned(own: str) -> None:
    """Delete this user's temporary folders beside `own` whose server was killed with all its users."""
    parent, names = os.path.dirname(own), []
    with suppress(OSError):
        names = os.listdir(parent)
    for name in filter(TEMPORARY.fullmatch, names):
        folder = Folder(os.path.join(parent, name))
        with suppress(OSError):
            status = os.lstat(folder.path)
            if status.st_uid != os.stat(own).st_uid or folder.purpose() is Purpose.STORAGE:
                continue
            has_begun = folder.may_be_served() or status.st_mtime < time.time() - ABANDONED_S
            if has_begun and not folder.has_users() and not folder.has_server():
                folder.delete()


def join_again(handle: Handle, name: str, temporary_path: str) -> None:
    """Become one more user of a temporary folder.  Raises `OpenError`."""
    folder = Folder(temporary_path)
    purpose = folder.purpose()
    if purpose is Purpose.STORAGE:
        raise OpenError(name, "it ended with its last close")
    if purpose is Purpose.MEMORY and not folder.has_server():
        raise OpenError(name, DATA_LOST)
    handle.join(folder, purpose, {})
