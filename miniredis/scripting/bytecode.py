"""Changes Lua 5.1 bytecode so that error messages contain the line of the script.

`return redis.call(...)` is a tail call.  In redis-server the called function is written in C, and the script's stack
frame remains.  Here it is a Lua function, which would replace that frame and its line number.  Calls of functions that
come from a global variable or a field are therefore changed to ordinary calls.  Tail calls of a script's own local
functions stay as they are: they may recurse without limit.

The layout is that of ldump.c for a 64-bit little-endian machine; chunks with another layout are not changed.
"""

from typing import Final

#: Version 5.1, format 0, little-endian; sizes of int, size_t, instruction and number; numbers are doubles.
HEADER: Final = b"\x1bLuaQ\x00\x01\x04\x08\x04\x08\x00"
OP_MOVE: Final = 0
OP_GETUPVAL: Final = 4
OP_GETGLOBAL: Final = 5
OP_GETTABLE: Final = 6
OP_SELF: Final = 11
OP_CALL: Final = 28
OP_TAILCALL: Final = 29
#: Instructions that store a function in register A.
OP_CLOSURE: Final = 36


class Dump:
    """A compiled chunk and the current position in it."""

    def __init__(self, chunk: bytes) -> None:
        self.data = bytearray(chunk)
        self.position = len(HEADER)

    def keep_frames(self) -> None:
        """Change the calls in the function at the current position, and in the functions inside it."""
        self._skip_string()
        self.position += 12  # two line numbers, and four bytes for upvalues, parameters and stack size
        count = self._int()
        self._change(self.position, count)
        self.position += count * 4
        for _ in range(self._int()):
            kind = self.data[self.position]
            self.position += 1
            if kind == 1:
                self.position += 1
            elif kind == 3:
                self.position += 8
            elif kind == 4:
                self._skip_string()
        for _ in range(self._int()):
            self.keep_frames()
        lines = self._int()
        self.position += lines * 4
        for _ in range(self._int()):
            self._skip_string()
            self.position += 8
        for _ in range(self._int()):
            self._skip_string()

    def _change(self, start: int, count: int) -> None:
        data = self.data
        for index in range(count):
            at = start + index * 4
            instruction = int.from_bytes(data[at : at + 4], "little")
            if instruction & 63 == OP_TAILCALL and self._is_reached(start, index, instruction >> 6 & 255):
                data[at : at + 4] = ((instruction & ~63) | OP_CALL).to_bytes(4, "little")

    def _is_reached(self, start: int, index: int, register: int) -> bool:
        """Whether the register contains, at this instruction, a function from a global variable or a field."""
        for before in range(index - 1, -1, -1):
            at = start + before * 4
            instruction = int.from_bytes(self.data[at : at + 4], "little")
            if instruction >> 6 & 255 == register:
                code = instruction & 63
                if code in (OP_GETGLOBAL, OP_GETTABLE, OP_SELF):
                    return True
                if code == OP_MOVE:  # copied from a local variable: continue with its value
                    return self._is_reached(start, before, instruction >> 23 & 511)
                if code in (OP_GETUPVAL, OP_CLOSURE, OP_CALL):
                    return False
        return False

    def _int(self) -> int:
        value = int.from_bytes(self.data[self.position : self.position + 4], "little")
        self.position += 4
        return value

    def _skip_string(self) -> None:
        size = int.from_bytes(self.data[self.position : self.position + 8], "little")
        self.position += 8 + size


def keep_frames(chunk: bytes) -> bytes:
    """Change tail calls of functions from global variables and fields to ordinary calls."""
    if not chunk.startswith(HEADER):
        return chunk
    dump = Dump(chunk)
    dump.keep_frames()
    return bytes(dump.data)
