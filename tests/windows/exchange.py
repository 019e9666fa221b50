"""Files that move from one system to another: `exchange.py FOLDER` checks what `write` has left there."""

import json
import sys
import time
from pathlib import Path

from miniredis.testing import MiniRedis
from released import content, queries

from oracle.wire import SocketConnection

#: Its bytes are those that a file in text mode would change, or take for its end.
TEXT_TRAPS = b"\n\r\n\x1a\r"
SEARCH = "FT.SEARCH library * SORTBY title NOCONTENT"


def caller(server: MiniRedis) -> content.Call:
    return content.caller(SocketConnection((server.host, server.port)))


def write(folder: Path) -> None:
    """Leave a snapshot, a rewritten log and an ACL file with values of every type, and what they must give."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "users.acl").touch()
    with MiniRedis("thread", dir=str(folder), appendonly="yes", aclfile=str(folder / "users.acl")) as server:
        call = caller(server)
        content.write(call)
        call("SELECT", 0)
        call("BGREWRITEAOF")
        while b"aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0" not in call("INFO", "persistence"):
            time.sleep(0.02)
        call("SET", "text:traps", TEXT_TRAPS)
        call("HSET", "book:1", "title", "Größe")
        call("FT.CREATE", "library", "PREFIX", 1, "book:", "SCHEMA", "title", "TEXT")
        call("ACL", "SETUSER", "ann", "on", ">secret")
        call("ACL", "SAVE")
        call("SAVE")
        (folder / "contents.json").write_text(json.dumps(_state(call)))


def _state(call: content.Call) -> list[object]:
    return [queries.answers(call, [SEARCH]), call("ACL", "LIST")[0].decode(), content.read(call)]


def check(folder: Path) -> None:
    expected = json.loads((folder / "contents.json").read_text())
    assert b"\r" not in (folder / "users.acl").read_bytes()
    for appendonly in ("yes", "no"):
        with MiniRedis("thread", dir=str(folder), appendonly=appendonly, aclfile=str(folder / "users.acl")) as server:
            call = caller(server)
            assert call("GET", "text:traps") == TEXT_TRAPS
            assert _state(call) == expected, appendonly


if __name__ == "__main__":
    check(Path(sys.argv[1]).resolve())
    print("the files from Windows load here")
