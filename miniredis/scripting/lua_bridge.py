"""Calls between Python and Lua through native/scripting/lua_bridge.c if it was built, else through lupa.

For each call, lupa creates a tuple and an object per argument, and releases and acquires Python's lock.  The bridge
avoids that.  It uses the same Lua state, through the Lua functions that lupa's library exports.
"""

from collections.abc import Callable
from typing import Final, Protocol

from miniredis.native import from_native


class Bridge(Protocol):
    """Calls between Python and one Lua state, implemented in native/scripting/lua_bridge.c."""

    #: Whether Lua has called `attach_bridge`.
    is_attached: bool

    def offer(self, coroutine: int, /) -> None:
        """Make `attach_bridge` a global of a new Lua state, given by the address of a coroutine in it."""

    def run(self, number: int, resp: int, keys: list[bytes], argv: list[bytes], is_function: bool) -> object:
        """Call `run` or `call_function` of the program in lua/base.lua and return the result."""


BRIDGE: Final[Callable[..., Bridge] | None] = from_native("lua_bridge", "Bridge", None)
