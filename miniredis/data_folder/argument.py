"""Tells the address of a server from the name of a folder, for programs that take a database as an argument."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Final

#: A host, with or without a login, a port and a database.  Without a port it must be one that is no folder's name.
_SERVER: Final = re.compile(
    r"([^/\\]*@)?(([\w.-]+|\[[\da-f:.]+\]):\d+|localhost|\d+(\.\d+){3}|\[[\da-f:.]+\])(/\d*)?", re.IGNORECASE
)
_HOST_NAME: Final = re.compile(r"([a-z\d-]+\.)+(com|net|org|io|cloud|internal|local|lan|svc)", re.IGNORECASE)


def server_url(database: str) -> str | None:
    """None if `database` may name a folder."""
    if "://" in database:
        return database
    if os.path.isdir(database):
        return None
    if Path(database).is_socket():
        return f"unix://{os.path.abspath(database)}"
    address = re.sub(r"\A:?(?=\d+(/\d+)?\Z)", "127.0.0.1:", database)
    return f"redis://{address}" if _SERVER.fullmatch(address) else None


def may_be_host(database: str) -> bool:
    """Whether a word such as `cache.internal` can mean a server as well as a new folder."""
    return _HOST_NAME.fullmatch(database) is not None and not os.path.exists(database)


def is_surely_address(database: str) -> bool:
    """For a program that takes only folders, which may have names such as `2026` and `notes.local`."""
    if re.fullmatch(r"(?!2?63[78]\d\b)[\d/]+", database):
        return False
    return server_url(database) is not None or (may_be_host(database) and database.count(".") > 1)
