"""The folder of a cluster's backup: one subfolder for each shard, and no data of its own.

    shard-1-of-3/dump.rdb       the snapshot of the shard's primary
    shard-1-of-3/nodes.conf     the state of a new node that has the shard's slots and knows no other node

So each subfolder is the `dir` of a node at any address, and such a node never contacts the original cluster.  It serves
no key until CLUSTER MEET has brought all slots together.  The names tell whether a shard is missing.
"""

import os
import re
from contextlib import suppress
from typing import Final

_SHARD: Final = re.compile(r"shard-[0-9]+-of-([0-9]{1,5})")


def shard_folder(number: int, count: int) -> str:
    """The name of a subfolder; `number` begins at 0."""
    return f"shard-{number + 1}-of-{count}"


def shard_folders(path: str) -> list[str]:
    """The names of all subfolders that a backup must have; none if the folder is no backup of a cluster."""
    count = 0
    with suppress(OSError):
        count = max((int(found[1]) for found in map(_SHARD.fullmatch, os.listdir(path)) if found), default=0)
    return [shard_folder(number, count) for number in range(count)]


def refusal_as_database(path: str) -> str:
    """Why one server cannot serve the folder, which would seem empty; no text if it can."""
    if not shard_folders(path):
        return ""
    return "it is the backup of a cluster. Give a copy to miniredis-cluster as its --dir, and use that cluster"
