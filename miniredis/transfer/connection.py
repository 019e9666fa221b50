"""Connects to a server, a cluster, or the database in a folder."""

from __future__ import annotations

import argparse
import os
import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

import redis

from miniredis.embedded.database import open as open_database
from miniredis.transfer.report import TransferError

DEFAULT_URL: Final = "redis://127.0.0.1:6379"
#: The column or member that has the part of each key after the prefix.  It is not stored.
KEY_COLUMN: Final = "_key"
#: A column with one of these names gives the keys if its values are unique.
ID_COLUMNS: Final = (KEY_COLUMN, "id", "_id", "key", "uuid", "sku")


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "database",
        nargs="?",
        default=DEFAULT_URL,
        # Not %(default)s: `parse_intermixed_args` hides the defaults of positional arguments while it prints help.
        help=f"a server as URL, HOST:PORT or PORT, or the folder of miniredis.open (default: {DEFAULT_URL});"
        " a password may be in REDISCLI_AUTH",
    )
    parser.add_argument("--prefix", help="the beginning of the keys (default: the name of the file and a colon)")


def prefix_of(options: argparse.Namespace) -> str:
    if options.prefix is not None:
        return str(options.prefix)
    if options.file == "-":
        raise TransferError("name the beginning of the keys with --prefix")
    return re.sub(r"\W+", "_", Path(options.file.removesuffix(".gz")).stem).strip("_") + ":"


@contextmanager
def connect(database: str, may_create: bool) -> Iterator[Any]:
    """A client of redis-py, `Redis` or `RedisCluster`, which have no common type.  It replies bytes, in RESP2."""
    with ExitStack() as stack:
        if re.fullmatch(r"([\w.-]+:)?\d+", database) and not os.path.isdir(database):
            database = "redis://" + (database if ":" in database else f"127.0.0.1:{database}")
        settings: dict[str, Any] = {"socket_timeout": None}
        if int(redis.__version__.partition(".")[0]) >= 5:
            settings["protocol"] = 2
        if "://" in database:
            settings["password"] = os.environ.get("REDISCLI_AUTH")
        elif may_create or os.path.isdir(database):
            database = stack.enter_context(open_database(database)).url
        else:
            raise TransferError(f"there is no folder {database}")
        try:
            client: Any = stack.enter_context(redis.Redis.from_url(database, **settings))
        except ValueError as problem:
            raise TransferError(str(problem)) from None
        client.ping()
        if _is_cluster(client):
            client = stack.enter_context(redis.RedisCluster.from_url(database, **settings))
        yield client


def _is_cluster(client: Any) -> bool:
    try:
        return bool(client.info("cluster").get("cluster_enabled"))
    except redis.ResponseError:  # a user may be denied INFO
        return False


def index_info(client: Any, name: str | bytes) -> dict[bytes, Any]:
    """FT.INFO by the names of its parts."""
    return pairs(client.execute_command("FT.INFO", name))


def pairs(reply: list[Any]) -> dict[bytes, Any]:
    return dict(zip(reply[::2], reply[1::2], strict=False))
