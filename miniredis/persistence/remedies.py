"""What to do about files that cannot be loaded: the sentences that end each refusal to start.

A command stands in backquotes, ready to be pasted.  Remedies that lose less come first.
"""

import os
import re
from itertools import count, filterfalse
from typing import Final

from miniredis.data_folder import names

CHECK_AOF: Final = "miniredis-check-aof"
IN_BASE: Final = "the functions, the definitions of indexes and other data outside keys"
_PLAIN: Final = re.compile(r"[\w/\\:.@+=,-]+")


def _word(path: str) -> str:
    return path if _PLAIN.fullmatch(path) else f'"{path}"'  # Windows knows only double quotes


def _command(options: str, manifest: str) -> str:
    return f"`{CHECK_AOF} {options} {_word(manifest)}`"


def _move_away(path: str) -> str:
    free = (path + names.REPLACED + (f"-{number}" if number > 1 else "") for number in count(1))
    return f"`mv {_word(path)} {_word(next(filterfalse(os.path.lexists, free)))}`"


def fix(manifest: str, effect: str) -> str:
    return f"{_command('--fix', manifest)} {effect}"


def cut(manifest: str) -> str:
    return f"{_command('--fix --force', manifest)} ends the log before the damage, and keeps the rest in a copy"


def drop_keys(manifest: str) -> str:
    return f"{_command('--fix --force', manifest)} drops only the damaged keys of that segment"


def drop_files(manifest: str) -> str:
    effect = "drops what they had. Without these options it only says how many keys that keeps"
    return f"Further files are missing too. {_command('--fix --force', manifest)} {effect}"


def new_manifest(manifest: str, files: str, doubt: str) -> str:
    if not doubt:
        return fix(manifest, f"writes a manifest for {files}")
    return f"{_command('--fix --force', manifest)} writes a manifest for {files}. {doubt}"


def empty_base(manifest: str) -> str:
    return f"{_command('--fix --force', manifest)} keeps all keys, and drops {IN_BASE}"


def new_swaps(manifest: str) -> str:
    return f"{_command('--fix --force', manifest)} keeps all keys, and says if it cannot tell whether SWAPDB has run"


def renew_checksums(manifest: str) -> str:
    return f"If you have edited the file, {_command('--renew-checksums', manifest)} accepts it as it is"


def without_log(manifest: str) -> str:
    return f"{_move_away(os.path.dirname(manifest))} lets it start from the RDB file if there is one, or else empty"


def without_snapshot(path: str) -> str:
    return f"{_move_away(path)} lets it start without that file, or with a backup in its place"


def take_snapshot(path: str, log: str) -> str:
    return f"{_move_away(log)} lets it load {os.path.basename(path)}"


def take_log(snapshot: str) -> str:
    return f"{_move_away(snapshot)} lets it load the append-only file"


def accept_short_log(manifest: str) -> str:
    return fix(manifest, "accepts the append-only file without its latest writes")


def accept_lost_log(log_folder: str) -> str:
    return f"`mkdir {_word(log_folder + names.REPLACED)}` accepts the loss"


def drop_unlisted(manifest: str) -> str:
    return f"{_command('--fix --force', manifest)} accepts the loss, and keeps these writes in a copy"


DAMAGED_SEGMENT: Final = "With aof-checkpoints yes the server starts, and only the damaged values give errors"
MORE_DATABASES: Final = (
    "Start with a higher value of databases. To lower it, first empty the highest databases with FLUSHDB, then run "
    "SAVE, and BGREWRITEAOF if appendonly is on"
)
#: For a file that this server cannot understand.
OTHER_WRITER: Final = "If the file is whole, it needs the version, modules or databases of the server that wrote it"


def inaccessible(path: str) -> str:
    return f"Let this user read and write {path}, move it away if it is not the server's, or choose another dir"


def explained(problem: str, *remedies: str) -> str:
    return ". ".join([problem, *remedies])
