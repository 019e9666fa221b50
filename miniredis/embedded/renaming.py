"""Takes the data along when `override=True` gives its files other names; the next server would else start empty."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from miniredis.data_folder import names
from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.settings import DamagedSettings, file_name, read_settings
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.operating_system import replace_file, sync_folder


def _moves(old: Directives, new: Directives) -> list[tuple[str, str]]:
    """The other files of a log keep their names, since its manifest lists them."""
    snapshot, log, prefix = (
        (file_name(old, directive), file_name(new, directive))
        for directive in ("dbfilename", "appenddirname", "appendfilename")
    )
    moves = [(snapshot[0] + suffix, snapshot[1] + suffix) for suffix in ("", *names.INDEX_SUFFIXES)]
    moves += [(log[0] + suffix, log[1] + suffix) for suffix in ("", names.HISTORY)]
    for suffix in (names.MANIFEST, names.SNAPSHOT_NOTE, names.USES, names.RESERVE):
        moves.append((os.path.join(log[1], prefix[0] + suffix), os.path.join(log[1], prefix[1] + suffix)))
    return [(source, target) for source, target in moves if source != target]


@contextmanager
def renamed_files(folder: Folder, keywords: Directives) -> Iterator[None]:
    """For a folder without a server.  If the block fails, the files get their old names back.  Raises `OpenError`."""
    with ExitStack() as undo:
        try:
            old = read_settings(folder)
            for move in _moves(old, old | keywords):
                source, target = (os.path.join(folder.path, name) for name in move)
                if not os.path.exists(source):
                    continue
                if os.path.lexists(target):
                    raise OpenError(folder.path, f"{source} cannot get the name {target}, which exists; move that away")
                replace_file(source, target)
                undo.callback(replace_file, target, source)
                sync_folder(os.path.dirname(target))
        except DamagedSettings as problem:
            raise OpenError(folder.path, str(problem)) from problem
        except OSError as problem:
            raise OpenError(folder.path, cause_of(problem)) from problem
        yield
        undo.pop_all()
