"""Requests and replies as the simulated clients see them, without the server's own codec."""

import re
from contextlib import suppress


class Error(bytes):
    @property
    def code(self) -> str:
        return self.split(b" ", 1)[0].decode("latin-1")


class Push(list):
    """A message that is no reply."""


#: Stands for the reply to a request whose connection has ended.
LOST = Error(b"LOST connection")


def words_of(command) -> list[bytes]:
    if isinstance(command, str):
        return command.encode().split()
    return [word if isinstance(word, bytes) else str(word).encode() for word in command]


def encode(words: list[bytes]) -> bytes:
    return b"*%d\r\n%b" % (len(words), b"".join([b"$%d\r\n%b\r\n" % (len(word), word) for word in words]))


def parse(data: bytes, start: int = 0) -> tuple[object, int]:
    """A reply and its end; a map becomes a flat list.  Raises EOFError if the reply is incomplete."""
    end = data.find(b"\r\n", start)
    if end < 0:
        raise EOFError
    kind, line, end = data[start], data[start + 1 : end], end + 2
    if kind in b"$=*" and line == b"-1":
        return None, end
    if kind in b"$=":
        if end + int(line) + 2 > len(data):
            raise EOFError
        return data[end : end + int(line)], end + int(line) + 2
    if kind in b"*~%>":
        items = Push() if kind in b">" else []
        for _ in range(int(line) * (2 if kind in b"%" else 1)):
            item, end = parse(data, end)
            items.append(item)
        return items, end
    return int(line) if kind in b":" else Error(line) if kind in b"-" else None if kind in b"_" else line, end


def commands_in(data: bytes) -> list[list[bytes]]:
    """The whole commands at the beginning of a stream."""
    commands, end, data = [], 0, data.lstrip(b"\n")
    with suppress(EOFError):
        while True:
            argv, end = parse(data, end)
            commands.append(argv)
    return commands


def cuts_in(data: bytes, chance) -> list[int]:
    """Offsets at which to cut a stream or a log: any byte, between two commands, and that within a transaction."""
    between = [each.start() for each in re.finditer(rb"(?:^|(?<=\n))\*\d+\r\n\$", data)]
    blocks = [each.span() for each in re.finditer(rb"(?is)\*1\r\n\$5\r\nMULTI\r\n.*?\$4\r\nEXEC\r\n", data)]
    within = [at for at in between if any(start < at < end for start, end in blocks)]
    return [chance.choice(each) for each in (range(len(data) + 1), between, within) if each]


def fields_of(flat: list) -> dict:
    return dict(zip(flat[::2], flat[1::2], strict=True))
