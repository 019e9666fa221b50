"""The Lua runtime: runs scripts and returns values.  A script cannot access Python or end the process.

Only bytes, numbers, booleans, and tables created here are passed to Lua.  The host's functions never raise: a script
would get the exception as an object.  The size of everything passed to Lua is checked first, because an allocation that
fails outside a protected call would end the process.
"""

import hashlib
from collections.abc import Callable
from struct import calcsize
from typing import Final, Protocol

from mypy_extensions import mypyc_attr

from miniredis.lua import API, BASE, ENCODER, JSON, LIBRARIES, MSGPACK, WIDE_INTEGERS
from miniredis.resp.numbers import format_double
from miniredis.scripting import bits, structs
from miniredis.scripting.bytecode import keep_frames
from miniredis.scripting.host import (
    EXHAUSTED,
    FAILURE,
    CompileFailure,
    EncodedReply,
    ErrorReply,
    ScriptFailure,
    ScriptHost,
    ScriptKilled,
)
from miniredis.scripting.lua_bridge import BRIDGE, Bridge

#: The name of our own chunks; base.lua says why.
CHUNK_NAME: Final = b"=\1"
#: As on Windows; integers.lua makes up for it.
HAS_SHORT_LONG: Final = calcsize("l") < 8
#: Instructions between two checks of the time: about a millisecond.
HOOK_INSTRUCTIONS: Final = 100_000
#: Bytes that Lua may hold when it gets a value from Python; string.rep may return at most a quarter of it.
#: Allocations fail only at one and a half times as much.  That reserve is for Lua's table of strings: any new value can
#: make Lua move it, and the new table takes up to four ninths of the memory in use.
MAX_MEMORY: Final = 256 << 20
#: Returns a table that keeps a coroutine, and "thread: 0x...": only by that address can C reach lupa's Lua state.
NEW_COROUTINE: Final = b"local made = coroutine.create(function() end) return {made}, tostring(made)"
#: Arguments and replies up to this size fit into the reserve, which the bridge checks by itself.
SMALL_BYTES: Final = 64 << 10
#: Size of a table entry without its contents; includes the growth of the table.
ITEM_BYTES: Final = 128
#: More keys and arguments are passed as tables.
MAX_PASSED: Final = 100

# Kinds of results of a run that are not plain values.
ERROR: Final = 1
KILL: Final = 2
REPLY: Final = 3
ERROR_REPLY: Final = 4
type LuaFunction = Callable[..., object]

_bytecode_of: Final[dict[bytes, bytes]] = {}


class LuaRuntime(Protocol):
    """The methods of lupa's LuaRuntime that are used here."""

    def compile(self, lua_code: bytes, name: bytes) -> LuaFunction: ...

    def execute(self, lua_code: bytes) -> tuple[object, bytes]: ...

    def table_from(self, contents: object, *, recursive: bool) -> object: ...

    def get_memory_used(self) -> int: ...

    def set_max_memory(self, max_memory: int) -> None: ...


@mypyc_attr(allow_interpreted_subclasses=True)
class Sandbox:
    """A Lua runtime.  A script cannot start another script."""

    def __init__(
        self,
        host: ScriptHost,
        version: bytes,
        max_memory: int = MAX_MEMORY,
        instructions: int = HOOK_INSTRUCTIONS,
        make_bridge: Callable[..., Bridge] | None = BRIDGE,
    ) -> None:
        from lupa import lua51

        self.host = host
        self.max_memory = max_memory
        self._with_reserve = max_memory * 3 // 2
        #: The script has used all memory and is being ended.
        self._is_exhausted = False
        self.memory_error: type[BaseException] = lua51.LuaMemoryError
        self.lua_error: type[BaseException] = lua51.LuaError
        # No eval, no builtins, no access to attributes of Python objects.
        runtime: LuaRuntime = lua51.LuaRuntime(
            register_eval=False,
            register_builtins=False,
            unpack_returned_tuples=True,
            encoding=None,
            attribute_filter=_refuse_attribute,
            overflow_handler=float,
            max_memory=self._with_reserve,
        )
        self.runtime = runtime
        self._used_bytes: Callable[[], int] = runtime.get_memory_used  # each script needs it: look it up once
        major, minor, patch = [int(part) for part in version.split(b".")[:3]]
        functions: dict[bytes, object] = {
            b"call": self._call,
            b"acl_check_cmd": self._acl_check_cmd,
            b"log": self._log,
            b"setresp": self._setresp,
            b"set_repl": self._set_repl,
            b"register": self._register,
            b"is_over": self._is_over,
            b"sha1hex": self._sha1hex,
            b"shown_double": self._shown_double,
            b"bit": self._bit,
            b"pack": self._pack,
            b"unpack": self._unpack,
            b"size": self._size,
            b"msgpack_float": self._msgpack_float,
            b"msgpack_number": self._msgpack_number,
            b"version": version,
            b"version_number": major << 16 | minor << 8 | patch,
        }
        bridge = self._bridge = self._bridge_to(lua51.__file__, make_bridge)
        if bridge is not None:
            coroutine, text = runtime.execute(NEW_COROUTINE)
            bridge.offer(int(text.split()[-1], 16))
            del coroutine  # until here it was not to be collected
        if HAS_SHORT_LONG:
            _load_chunk(runtime, WIDE_INTEGERS)()
        chunks = [_load_chunk(runtime, code) for code in (ENCODER, JSON, MSGPACK, LIBRARIES, API)]
        table = runtime.table_from(functions, recursive=False)
        base = _load_chunk(runtime, BASE)
        program = base(table, instructions, max_memory // 4, *chunks)
        self._compile = _function_of(program, b"compile")
        self._prepare = _function_of(program, b"prepare")
        self._forget = _function_of(program, b"forget")
        self._run = _function_of(program, b"run")
        self._run_with = _function_of(program, b"run_with")
        self._load_library = _function_of(program, b"load_library")
        self._call_function = _function_of(program, b"call_function")
        self._forget_function = _function_of(program, b"forget_function")
        self._reset = _function_of(program, b"reset")
        self._collect = _function_of(program, b"collect")
        #: The `run` method of the bridge; None if there is none.
        self._enter: Callable[[int, int, list[bytes], list[bytes], bool], object] | None = None
        if bridge is not None and bridge.is_attached:
            self._enter = bridge.run

    def _bridge_to(self, library: str, make_bridge: Callable[..., Bridge] | None) -> Bridge | None:
        """Create a bridge to the Lua state in lupa's library; None if that is impossible."""
        if make_bridge is None:
            return None
        host = self.host
        functions = (host.call_words, host.call, self._exhausted, self._is_over)
        try:
            return make_bridge(library, *functions, self.memory_error, self.lua_error, self.max_memory)
        except ImportError:  # this build of lupa does not export the Lua functions
            return None

    # -- scripts and functions

    def compile(self, source: bytes, is_library: bool) -> bytes:
        """Compile source code to bytecode.  Raises `CompileFailure`."""
        self._require(len(source) * 4)
        result = self._protected(self._compile, (source, is_library))
        if isinstance(result, tuple):
            raise CompileFailure(result[1] if isinstance(result[1], bytes) else b"unknown")
        assert isinstance(result, bytes)
        return keep_frames(result)

    def prepare(self, script_id: int, bytecode: bytes, is_library: bool) -> None:
        """Load bytecode from `compile` under a number, for `run` or `load_library`."""
        self._require(len(bytecode) * 8)
        self._protected(self._prepare, (script_id, bytecode, is_library))

    def forget(self, script_id: int) -> None:
        self._tidy(self._forget, script_id)

    def forget_function(self, function_id: int) -> None:
        self._tidy(self._forget_function, function_id)

    def run(self, script_id: int, resp: int, keys: list[bytes], argv: list[bytes]) -> object:
        """Run a script; return a plain value, `EncodedReply` or `ErrorReply`.

        Raises `ScriptFailure` or `ScriptKilled`.
        """
        count = len(keys) + len(argv)
        if count > 0:
            self._require_for(keys, argv)
        if self._enter is not None:
            return self._entered(script_id, resp, keys, argv, is_function=False)
        if count == 0:
            return self._outcome(self._run, (script_id, resp, 0))
        if count <= MAX_PASSED:
            return self._outcome(self._run, (script_id, resp, len(keys), *keys, *argv))
        return self._outcome(self._run_with, (script_id, resp, self._words(keys), self._words(argv)))

    def load_library(self, script_id: int) -> None:
        """Run the code of a library, which registers its functions.  Raises the same exceptions as `run`."""
        self._outcome(self._load_library, (script_id,))

    def call_function(self, function_id: int, resp: int, keys: list[bytes], argv: list[bytes]) -> object:
        """As `run`, for a registered function."""
        self._require_for(keys, argv)
        if self._enter is not None:
            return self._entered(function_id, resp, keys, argv, is_function=True)
        return self._outcome(self._call_function, (function_id, resp, self._words(keys), self._words(argv)))

    def _words(self, words: list[bytes]) -> object:
        return self.runtime.table_from(words, recursive=False)

    def _protected(self, function: LuaFunction, arguments: tuple[object, ...]) -> object:
        try:
            return function(*arguments)
        except self.memory_error:
            raise self._out_of_memory() from None

    def _entered(self, number: int, resp: int, keys: list[bytes], argv: list[bytes], is_function: bool) -> object:
        """As `_outcome`, through the bridge."""
        assert self._enter is not None
        try:
            result = self._enter(number, resp, keys, argv, is_function)
        except (self.memory_error, self.lua_error) as problem:
            raise self._cut_short(problem) from None
        return self._read(result)

    def _outcome(self, function: LuaFunction, arguments: tuple[object, ...]) -> object:
        try:
            result = function(*arguments)
        except (self.memory_error, self.lua_error) as problem:
            raise self._cut_short(problem) from None
        return self._read(result)

    def _cut_short(self, problem: BaseException) -> Exception:
        """Reset Lua after a script that did not end normally; return the exception to raise."""
        self._recover()
        if isinstance(problem, self.memory_error):
            return self._out_of_memory()
        return ScriptKilled(b"", 0)  # killed after the script's own code had ended

    def _read(self, result: object) -> object:
        """Convert the result of a run, or raise its error."""
        if self._is_exhausted:
            self._recover()
            raise self._out_of_memory()
        if not isinstance(result, tuple):
            return result
        value, kind = result[0], result[1]
        assert isinstance(value, bytes)
        if kind == REPLY:
            return EncodedReply(value, result[2] if len(result) > 2 else b"")
        if kind == ERROR_REPLY:
            return ErrorReply(value, bool(result[2]))
        if self.runtime.get_memory_used() > self.max_memory // 2:
            # Lua collects again only at twice this size, so the next script would reach the limit with our garbage.
            self._recover()
        source = result[2] if isinstance(result[2], bytes) else b""
        line = result[3] if isinstance(result[3], int) else 0
        if kind == KILL:
            raise ScriptKilled(source, line)
        raise ScriptFailure(value, source, line, bool(result[4]))

    # -- memory

    def memory_used(self) -> int:
        return self.runtime.get_memory_used()

    def table(self, contents: object) -> object:
        """Convert a list or dict, including nested ones, to a Lua table.  Call `has_room` before."""
        if self._enter is not None:  # the bridge converts it
            return contents
        return self.runtime.table_from(contents, recursive=True)

    def flat_table(self, items: list[object]) -> object:
        """As `table`, for a list of strings; ten times as fast."""
        if self._enter is not None:
            return items
        return self.runtime.table_from(items, recursive=False)

    def has_bridge(self) -> bool:
        return self._enter is not None

    def has_room_for_reply(self, size: int) -> bool:
        """As `has_room`; the bridge has checked before the command that the reserve is free."""
        return (size <= SMALL_BYTES and self._enter is not None) or self.has_room(size)

    def has_room(self, size: int) -> bool:
        """Whether `size` more bytes fit, if necessary after a garbage collection."""
        if self._used_bytes() + size <= self.max_memory:
            return True
        self._tidy(self._collect)
        return self.runtime.get_memory_used() + size <= self.max_memory

    def _require(self, size: int) -> None:
        if not self.has_room(size):
            raise self._out_of_memory()

    def _require_for(self, keys: list[bytes], argv: list[bytes]) -> None:
        size = (len(keys) + len(argv)) * ITEM_BYTES
        for text in keys:
            size += len(text)
        for text in argv:
            size += len(text)
        if size > SMALL_BYTES or self._enter is None:
            self._require(size)

    def _exhausted(self) -> bool:
        """Whether the script must end because it holds a part of the reserve, so that even a short reply could fail."""
        if self.has_room(0):
            return False
        self._is_exhausted = True
        return True

    def _recover(self) -> None:
        """Reset Lua after a script that used too much memory or was killed in an unusual place."""
        self._tidy(self._reset)
        self._tidy(self._collect)
        self._is_exhausted = False

    def _tidy(self, function: LuaFunction, *arguments: object) -> None:
        """Call one of our functions that free memory.  It has no limit, since Lua's collector allocates too."""
        self.runtime.set_max_memory(0)
        try:
            function(*arguments)
        finally:
            self.runtime.set_max_memory(self._with_reserve)

    def _out_of_memory(self) -> ScriptFailure:
        return ScriptFailure(b"ERR not enough memory", b"", 0, counted=False)

    # -- functions called by Lua: they return an error message instead of raising an exception

    def _call(self, *arguments: object) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        try:
            return self.host.call(arguments)
        except Exception:
            return b"ERR internal error", FAILURE

    def _acl_check_cmd(self, *arguments: object) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        try:
            return self.host.acl_check_cmd(arguments)
        except Exception:
            return b"ERR internal error", FAILURE

    def _log(self, level: int, text: bytes) -> None:
        try:
            self.host.log(level, text)
        except Exception:
            return

    def _setresp(self, version: int) -> None:
        self.host.setresp(version)

    def _set_repl(self, flags: int) -> bool:
        return self.host.set_repl(flags)

    def _register(self, function_id: int, name: bytes, description: object, flags: bytes) -> object:
        try:
            shown = description if isinstance(description, bytes) else None
            return self.host.register(function_id, name, shown, flags)
        except Exception:
            return b"internal error"

    def _is_over(self) -> bool:
        try:
            return self.host.is_over()
        except Exception:
            return True

    def _sha1hex(self, text: bytes) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        return sha1_hex(text)

    def _shown_double(self, number: object) -> object:
        assert isinstance(number, (int, float))
        return format_double(float(number))

    def _bit(self, name: bytes, *arguments: object) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        try:
            return bits.compute(name, arguments)
        except bits.ArgumentError as problem:
            return problem.message, FAILURE

    def _pack(self, *arguments: object) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        try:
            packed = structs.pack(arguments)
        except bits.ArgumentError as problem:
            return problem.message, FAILURE
        return packed if self.has_room(len(packed)) else (b"not enough memory", FAILURE)

    def _unpack(self, *arguments: object) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        try:
            values = structs.unpack(arguments)
        except bits.ArgumentError as problem:
            return False, problem.message
        if len(values) > 7000 or not self.has_room(len(values) * ITEM_BYTES + _size_of(values)):
            return False, b"too many results"
        return tuple(values)

    def _size(self, *arguments: object) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        try:
            return structs.size_of(arguments)
        except bits.ArgumentError as problem:
            return problem.message, FAILURE

    def _msgpack_float(self, number: float) -> object:
        if self._exhausted():
            return False, EXHAUSTED
        return structs.pack_msgpack_number(number)

    def _msgpack_number(self, data: bytes) -> float:
        return structs.decode_float(data, little=False)


def _load_chunk(runtime: LuaRuntime, source: bytes) -> LuaFunction:
    """Load one of our own chunks.  It is parsed once in a process, because tests start many runtimes."""
    bytecode = _bytecode_of.get(source)
    if bytecode is not None:
        return runtime.compile(bytecode, CHUNK_NAME)
    chunk = runtime.compile(source, CHUNK_NAME)
    dumped = runtime.compile(b"return string.dump(...)", CHUNK_NAME)(chunk)
    assert isinstance(dumped, bytes)
    _bytecode_of[source] = dumped
    return chunk


def sha1_hex(text: bytes) -> bytes:
    """The SHA1 of a script in hexadecimal, which is its name."""
    return hashlib.sha1(text, usedforsecurity=False).hexdigest().encode()


def _size_of(values: list[object]) -> int:
    return sum([len(value) for value in values if isinstance(value, bytes)])


def _refuse_attribute(_object: object, _name: object, _setting: bool) -> None:
    raise AttributeError("denied")


def _function_of(program: object, name: bytes) -> LuaFunction:
    function: LuaFunction = program[name]  # type: ignore[index]  # a table of Lua's
    return function
