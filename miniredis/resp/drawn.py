"""Long replies that are written piece by piece while the client reads; other clients are served in between.

`HRANDFIELD key -9223372036854775807` asks for 2**63 elements of a hash that has perhaps a hundred.  The elements are
encoded once, and the engine asks for the next piece of the reply when the last one was sent.
"""

from random import Random
from typing import Final

from miniredis.resp.encoder import append_reply

#: Random elements of a piece; encoding them takes some tens of microseconds.
DRAWN_AT_ONCE: Final = 1024
#: A piece of a `ListedReply` ends when it has this many bytes or this many items.
PIECE_BYTES: Final = 128 * 1024
PIECE_ITEMS: Final = 512


class DrawnReply:
    """An array of `count` random elements of `choices`, which are encoded already, after `header`."""

    def __init__(self, header: bytes, choices: list[bytes], count: int, random: Random | None) -> None:
        self._header = header
        self._choices = choices
        self._random = random
        self.left = count

    def prepend(self, data: bytes) -> None:
        """Send these bytes first, to make the reply the last part of another."""
        self._header = data + self._header

    def append_piece(self, out: list[bytes]) -> bool:
        """Append the next elements; False after the last."""
        if self._header:
            out.append(self._header)
            self._header = b""
        choices = self._choices
        random = self._random
        assert random is not None
        size = len(choices)
        count = min(self.left, DRAWN_AT_ONCE)
        out.append(b"".join([choices[int(random.random() * size)] for _ in range(count)]))
        self.left -= count
        return self.left > 0


class ListedReply(DrawnReply):
    """A long array: `before` and `after` are encoded already; each of `items` is encoded and freed in its turn."""

    def __init__(self, before: bytes, items: list[object], after: bytes, resp: int) -> None:
        super().__init__(before, [], len(items), None)
        self.items = items
        #: Chunks of the last encoded item that no piece had room for, last one first.
        self._rest: list[bytes] = []
        self._after = after
        self._resp = resp

    def append_piece(self, out: list[bytes]) -> bool:
        if self._header:
            out.append(self._header)
            self._header = b""
        items = self.items
        rest = self._rest
        at = len(items) - self.left
        end = min(len(items), at + PIECE_ITEMS)
        size = 0
        while size < PIECE_BYTES:
            if rest:
                chunk = rest.pop()
                out.append(chunk)
                size += len(chunk)
            elif at < end:
                append_reply(rest, items[at], self._resp)
                rest.reverse()
                items[at] = None  # free the items one by one: freeing all at the end takes long
                at += 1
            else:
                break
        self.left = len(items) - at
        if self.left or rest:
            return True
        if self._after:
            out.append(self._after)
        return False
