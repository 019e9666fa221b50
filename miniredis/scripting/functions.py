"""Function libraries: the server stores their source code, the sandbox the compiled functions.

A library is loaded by running its code, which registers functions.  Existing libraries change only after all of it has
succeeded; if loading fails, they stay as they were.
"""

from typing import Final

from miniredis.dispatch.hooks import FunctionLibraries
from miniredis.resp.errors import ReplyError, error
from miniredis.scripting.host import CompileFailure, ScriptFailure
from miniredis.scripting.runner import ScriptRunner
from miniredis.scripting.shebang import FLAG_NAMES, bad_library_name, is_name, library_name

#: The order of flags in FUNCTION LIST.
SHOWN_FLAGS: Final = (b"no-writes", b"allow-oom", b"allow-stale", b"no-cluster", b"allow-cross-slot-keys")


class Function:
    """A function of a library; `id` is its number in the sandbox."""

    __slots__ = ("description", "flags", "id", "library", "name")

    def __init__(self, function_id: int, name: bytes, description: bytes | None, flags: int, library: Library) -> None:
        self.id = function_id
        self.name = name
        self.description = description
        self.flags = flags
        self.library = library

    def flag_names(self) -> list[bytes]:
        return [name for name in SHOWN_FLAGS if self.flags & FLAG_NAMES[name]]


class Library:
    """A library and its functions by name."""

    __slots__ = ("code", "functions", "name")

    def __init__(self, name: bytes, code: bytes) -> None:
        self.name = name
        self.code = code
        self.functions: dict[bytes, Function] = {}

    def size(self) -> int:
        """The approximate size in bytes; the code is there as text and compiled in Lua."""
        return 2 * len(self.code) + len(self.name) + 400 * (1 + len(self.functions))


class Libraries(FunctionLibraries):
    """All libraries of one server."""

    def __init__(self, runner: ScriptRunner) -> None:
        self.runner = runner
        self.libraries: dict[bytes, Library] = {}
        #: By lower-case name, because names in calls are not case-sensitive.
        self.functions: dict[bytes, Function] = {}
        self._loading: Library | None = None
        #: True during `restore`: removed functions stay in the sandbox, so that they can be restored if it fails.
        self._keeps_removed = False
        self._memory = runner.engine.keyspace.memory
        runner.register_function = self.register

    def dump_libraries(self) -> list[bytes]:
        return [library.code for library in self.libraries.values()]

    def load_library(self, code: bytes, replace: bool) -> None:
        self.load(code, replace)

    def flush_libraries(self) -> None:
        for library in list(self.libraries.values()):
            self._remove(library)

    def load(self, code: bytes, replace: bool) -> bytes:
        """Load a library and return its name.  Raises `ReplyError`."""
        name, body = library_name(code)
        old = self.libraries.get(name)
        if old is not None and not replace:
            shown = name if self._keeps_removed else b"'" + name + b"'"
            raise error(b"Library " + shown + b" already exists")
        library = self._built(name, code, body)
        for function in library.functions.values():
            known = self.functions.get(function.name.lower())
            if known is not None and known.library is not old:
                self._forget(library)
                raise error(b"Function " + function.name + b" already exists")
        if old is not None:
            self._remove(old)
        self.libraries[name] = library
        self._memory.functions += library.size()
        for function in library.functions.values():
            self.functions[function.name.lower()] = function
        return name

    def _built(self, name: bytes, code: bytes, body: bytes) -> Library:
        """Run the code of a library and return the result, without adding it to the others."""
        runner = self.runner
        library = Library(name, code)
        self._loading = library
        try:
            runner.load_library(runner.sandbox.compile(body, is_library=True))
        except CompileFailure as problem:
            raise error(b"Error compiling function: " + problem.message) from None
        except ScriptFailure as failure:
            self._forget(library)
            raise error(b"Error registering functions: " + failure.message) from None
        finally:
            self._loading = None
        if not library.functions:
            raise error(b"No functions registered")
        return library

    def register(self, function_id: int, name: bytes, description: bytes | None, flags: bytes) -> bytes | None:
        """Register a function of the library being loaded; return an error message or None."""
        library = self._loading
        if library is None:
            return b"redis.register_function can only be called on FUNCTION LOAD command"
        if not is_name(name):
            return bad_library_name().message[4:]
        if name in library.functions:
            return b"Function already exists in the library"
        bits = 0
        for flag in flags.split(b"\n"):
            if flag:
                if flag not in FLAG_NAMES:
                    return b"unknown flag given"
                bits |= FLAG_NAMES[flag]
        library.functions[name] = Function(function_id, name, description, bits, library)
        return None

    def delete(self, name: bytes) -> None:
        library = self.libraries.get(name)
        if library is None:
            raise error(b"Library not found")
        self._remove(library)

    def restore(self, codes: list[bytes], policy: bytes) -> None:
        """Load several libraries, all or none.  `policy` is flush, append or replace."""
        names = [library_name(code)[0] for code in codes]
        for name in names:
            if names.count(name) > 1:
                raise error(b"Library '" + name + b"' already exists")
        libraries, functions = self.libraries, self.functions
        before = dict(libraries)
        if policy == b"flush":
            self.libraries = {}
            self.functions = {}
        else:
            self.libraries = dict(libraries)
            self.functions = dict(functions)
        self._keeps_removed = True
        try:
            for code in codes:
                self.load(code, policy == b"replace")
        except ReplyError:
            for library in self.libraries.values():
                if before.get(library.name) is not library:
                    self._forget(library)
            self.libraries, self.functions = libraries, functions
            raise
        finally:
            self._keeps_removed = False
            self._memory.functions = sum([library.size() for library in self.libraries.values()])
        for library in before.values():
            if self.libraries.get(library.name) is not library:
                self._forget(library)

    def _remove(self, library: Library) -> None:
        del self.libraries[library.name]
        self._memory.functions -= library.size()
        for function in library.functions.values():
            self.functions.pop(function.name.lower(), None)
        if not self._keeps_removed:
            self._forget(library)

    def _forget(self, library: Library) -> None:
        for function in library.functions.values():
            self.runner.sandbox.forget_function(function.id)
