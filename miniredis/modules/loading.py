"""Load and unload the modules of one server.

A module is named by an entry point of the group `miniredis.modules`, which an installed package declares, by the dotted
name of a Python module, or by the path of a file.  If loading fails, everything that was added is removed again.
Unloading removes commands, types and directives from the server, but Python keeps the imported code.

The built-in modules of `builtin.py` need no loading.  They are listed as loaded but stay in `unused`, not imported,
until first used.  They can also be loaded by name; unloading then makes them unused again.  To load one
of the libraries that they replace, such as `rejson.so`, only applies its arguments.
"""

import importlib
from collections.abc import Callable
from functools import partial

from miniredis.commands.context import Context
from miniredis.commands.declaration import Command, add_category
from miniredis.config.config import SetFailed, may_be_of_module
from miniredis.config.module_libraries import is_known_library, library_name, read_arguments
from miniredis.config.reader import ConfigError, name_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.hooks import ModuleList
from miniredis.modules.api import LoadRefused, Module, ModuleServer, ModuleServers, refuse_coroutine
from miniredis.modules.builtin import BUILT_IN, BuiltIn
from miniredis.modules.files import import_file, is_file_name
from miniredis.modules.measuring import Measure
from miniredis.modules.stored_commands import stored_commands
from miniredis.modules.user_commands import UserCode
from miniredis.modules.value_codecs import register_types, unregister_types
from miniredis.resp.errors import ReplyError, printed
from miniredis.resp.replies import MapReply

ENTRY_POINTS = "miniredis.modules"
#: The characters that the name of a module's ACL category may have.
CATEGORY_LETTERS = frozenset("abcdefghijklmnopqrstuvwxyz0123456789_-")
#: Prefixes of the many directives that tune Valkey's modules, and of internal ones of Redis's search.  A file may have
#: any of them; those that no module declares have no effect.
IGNORED_PREFIXES = ("search.", "json.", "bf.bloom-", "search-_")


class CannotLoad(Exception):
    """The module cannot be loaded; the text is the reason."""


class CannotUnload(Exception):
    """The module cannot be unloaded; the text is the reason for the error reply."""


def find_module(path: str) -> Module:
    """Import the module that `path` names.  Raises `CannotLoad`."""
    # Imported only when needed, because it takes half a megabyte of memory.
    from importlib.metadata import entry_points

    if library_name(path.encode()) is not None:
        raise CannotLoad(
            "it is a shared library, and miniredis does not have Redis's C interface for modules. Search, JSON, time "
            "series, probabilistic types and vector sets are built in; other modules are written in Python"
        )
    try:
        for entry in entry_points(group=ENTRY_POINTS, name=path):
            found = entry.load()
            break
        else:
            made = import_file(path) if is_file_name(path) else importlib.import_module(path)
            found = getattr(made, "module", None)
    except (Exception, SystemExit) as defect:
        raise CannotLoad(f"it cannot be imported: {defect!r}") from defect
    if not isinstance(found, Module):
        raise CannotLoad("it has no Module named `module`")
    return found


def import_module(built_in: BuiltIn) -> Module:
    """Import a built-in module.  Raises `CannotLoad`."""
    try:
        found = importlib.import_module(built_in.path).module
    except (Exception, SystemExit) as defect:
        raise CannotLoad(f"it cannot be imported: {defect!r}") from defect
    assert isinstance(found, Module)
    return found


def _run_older(ctx: Context, argv: list[bytes], number: int) -> object:
    from miniredis.modules.old_formats import commands  # it imports three modules, and few logs need it

    return commands.run(ctx, argv, number)


class Loaded(ModuleServer):
    """A loaded module, with the functions that remove it from the server."""

    def __init__(
        self, module: Module, engine: Engine, path: str, arguments: list[bytes], built_in: BuiltIn | None
    ) -> None:
        super().__init__(module, engine, arguments)
        self.path = path
        self.name = module.name.encode()
        self.undoing: list[Callable[[], object]] = []
        #: Its description if it is built in.  `is_loaded_by_name` is true if it was loaded by name.
        self.built_in = built_in
        self.is_loaded_by_name = built_in is None

    def undo(self) -> None:
        while self.undoing:
            self.guarded(self.undoing.pop())


class LoadedModules(ModuleServers):
    """All modules of a server, by name."""

    def __init__(self, engine: Engine) -> None:
        self.engine = engine
        self.servers: dict[bytes, Loaded] = {}
        self.unused = {each.name: each for each in BUILT_IN if each.is_installed()}
        for each in self.unused.values():
            for category in each.categories:
                add_category(category)
        engine.commands.import_commands = self._import_commands
        engine.commands.list_unused = self._list_unused
        engine.keyspace.values.import_type = self._import_type
        engine.storage.run_older = _run_older
        engine.config.add_built_in = self._add_directives
        self._built_in = list(self.unused.values())
        self._list_modules()
        engine.parts.add(self)
        engine.stats.info_sources.setdefault(b"modules", []).append(lambda: self._info_fields)

    def load_configured(self) -> None:
        """Load the modules of the `loadmodule` lines in the configuration.  Raises `ConfigError`."""
        config = self.engine.config
        if config.unclaimed:
            config.complete()
        for path, *arguments in config.lines("loadmodule"):
            if is_known_library(path):
                continue  # the configuration has read its arguments
            shown = path.decode("utf-8", "replace")
            try:
                self._load(shown, arguments, [])
            except (CannotLoad, SetFailed) as problem:
                reason = f"Can't load module {shown}: {problem}"
                raise ConfigError("", 0, b"loadmodule " + path, reason.encode()) from problem
        for line in config.unclaimed:
            if not line.name.startswith(IGNORED_PREFIXES):
                raise line.error(self._why_unknown(line.name))
        config.note_without_effect([line.name for line in config.unclaimed])

    def _why_unknown(self, name: str) -> bytes:
        from difflib import get_close_matches  # seldom needed

        close = get_close_matches(name, [directive.name for directive in self.engine.config.directives()], 1, 0.8)
        hint = f" Did you mean {close[0]}?" if close else ""
        return f"Bad directive: no module that is loaded has it ({name}).{hint}".encode()

    def load(self, path: bytes, arguments: list[bytes], settings: list[tuple[bytes, bytes]]) -> None:
        """Load a module at run time.  Raises `CannotLoad` or `SetFailed`, and then nothing has changed."""
        if is_known_library(path):
            self._apply_arguments([path, *arguments], settings)
            return
        self._load(path.decode("utf-8", "replace"), arguments, settings)
        self._update_loadmodule_lines()

    # -- built-in modules

    def _apply_arguments(self, words: list[bytes], settings: list[tuple[bytes, bytes]]) -> None:
        """Handle MODULE LOAD of a library that a built-in module replaces.  Raises `SetFailed`."""
        translated, ignored = read_arguments(words)
        for given, _ in settings:
            if not may_be_of_module(name_of(given)):
                raise SetFailed(b"Unknown option or number of arguments for CONFIG SET - '%s'" % printed(given))
        self.engine.config.set_many([*settings, *[(name.encode(), b" ".join(value)) for name, value in translated]])
        self.engine.config.note_without_effect(ignored)

    def _import_commands(self, name: bytes) -> None:
        """Import the unused module that has the command `name`; with an empty name, import all."""
        for built_in in list(self.unused.values()):
            if not name or built_in.has_command(name):
                self._import_built_in(built_in)

    def _list_unused(self) -> list[Command]:
        """Return the commands of the unused modules, for COMMAND and ACL CAT."""
        found: list[Command] = []
        for built_in in list(self.unused.values()):
            commands = stored_commands(built_in.name)
            if commands is None:
                self._import_built_in(built_in)  # which adds its commands to the table
            else:
                found += commands
        return found

    def _import_type(self, type_name: str) -> None:
        """Import the unused module that has this value type, which RDB data contains."""
        for built_in in list(self.unused.values()):
            if type_name in built_in.types:
                self._import_built_in(built_in)

    def _import_built_in(self, built_in: BuiltIn) -> None:
        """Import an unused module and add it to the server; if that fails, log it and do not try again."""
        del self.unused[built_in.name]
        self.engine.config.complete()
        try:
            self._install(import_module(built_in), built_in.path, [], [], built_in)
        except (CannotLoad, SetFailed) as problem:
            self.engine.log("warning", f"The built-in module {built_in.path} cannot be used: {problem}")

    def _add_directives(self) -> None:
        """Add the directives of all built-in modules to CONFIG."""
        config = self.engine.config
        for built_in in self._built_in:
            directives = built_in.import_directives()
            for directive in directives:
                config.add(directive)
            for directive in directives:
                for name in (directive.name, *directive.aliases):
                    config.claim(name)

    def _load_built_in(self, path: str, arguments: list[bytes], settings: list[tuple[bytes, bytes]]) -> bool:
        """Load a built-in module by name; return False if `path` names no built-in module."""
        built_in = next((each for each in self._built_in if each.path == path), None)
        if built_in is None:
            return False
        if built_in.name in self.unused:
            self._import_built_in(built_in)
        loaded = self.servers.get(built_in.name)
        if loaded is None:
            raise CannotLoad("it cannot be used; the log says why")
        if loaded.is_loaded_by_name:
            raise CannotLoad("a module of this name is loaded already")
        config = self.engine.config
        config.complete()
        directives = [*built_in.import_directives(), *loaded.module.directives]
        names = [name for directive in directives for name in (directive.name, *directive.aliases)]
        try:
            config.set_new(names, settings)
        except SetFailed as failed:
            raise CannotLoad(str(failed)) from failed
        loaded.arguments = arguments
        loaded.is_loaded_by_name = True
        self._list_modules()
        return True

    # -- loading and unloading

    def _load(self, path: str, arguments: list[bytes], settings: list[tuple[bytes, bytes]]) -> None:
        if not self._load_built_in(path, arguments, settings):
            self._install(find_module(path), path, arguments, settings)

    def _install(
        self,
        module: Module,
        path: str,
        arguments: list[bytes],
        settings: list[tuple[bytes, bytes]],
        built_in: BuiltIn | None = None,
    ) -> None:
        loaded = Loaded(module, self.engine, path, arguments, built_in)
        if loaded.name in self.servers or loaded.name in self.unused:
            raise CannotLoad("a module of this name is loaded already")
        try:
            self._add_parts(loaded, settings)
        except (ValueError, LoadRefused, ConfigError) as problem:
            loaded.undo()
            raise CannotLoad(str(problem)) from problem
        except SetFailed:
            loaded.undo()
            raise
        except (Exception, SystemExit) as defect:
            loaded.undo()
            self.engine.log.defect(f"defect in module {module.name}", defect)
            raise CannotLoad(f"its start failed: {defect!r}") from defect
        self._list_modules()
        self.engine.log("notice", f"Module '{module.name}' loaded from {path}")

    def _add_parts(self, loaded: Loaded, settings: list[tuple[bytes, bytes]]) -> None:
        engine = self.engine
        module = loaded.module
        values = engine.keyspace.values
        undoing = loaded.undoing
        register_types(values, module.types, module.name)
        undoing.append(lambda: unregister_types(values, module.types))
        if loaded.built_in is None:
            engine.effects.may_lack_keys = True
            for value_class in module.types:
                values.forms.measures[value_class] = Measure(engine.time.monotonic_ns)
                undoing.append(partial(values.forms.measures.pop, value_class))
        for directive in module.directives:
            if not directive.name.startswith(module.name + "."):
                raise ValueError(f"the directive {directive.name} does not begin with the module's name")
            engine.config.add(directive)
            undoing.append(lambda name=directive.name: engine.config.remove(name))  # type: ignore[misc]
        for directive in module.directives:
            engine.config.claim(directive.name)
        engine.config.set_new([directive.name for directive in module.directives], settings)
        for category in module.categories:
            if not category or not set(category) <= CATEGORY_LETTERS or not add_category(category):
                raise ValueError(f"{category!r} cannot be a category of commands")
        self._add_commands(loaded)
        self.servers[loaded.name] = loaded
        undoing.append(lambda: self.servers.pop(loaded.name))
        undoing.append(loaded.end)
        if module.start is not None:
            refuse_coroutine(module.start(loaded))

    def _add_commands(self, loaded: Loaded) -> None:
        table = self.engine.commands
        loaded.undoing.append(lambda: self._remove_commands(loaded.name))
        declared = [command for group in loaded.module.groups for command in group.commands]
        for command in sorted(declared, key=lambda command: bool(command.container)):
            table.add_module_command(_runnable(command, loaded), loaded.name)
        self._rebuild_permissions()

    def _remove_commands(self, name: bytes) -> None:
        self.engine.commands.remove_module(name)
        self._rebuild_permissions()

    def _rebuild_permissions(self) -> None:
        """Apply the users' ACL rules again after commands were added or removed."""
        self.engine.acl.rebuild_permissions()

    def unload(self, name: bytes) -> None:
        """Unload a module.  Raises `CannotUnload`."""
        loaded = self.servers.get(name)
        if name in self.unused or (loaded is not None and not loaded.is_loaded_by_name):
            raise CannotUnload("the module is built into the server")
        if loaded is None:
            raise CannotUnload("no such module with that name")
        if self._has_blocked_clients(name):
            raise CannotUnload("the module has blocked clients. Please wait for them to be unblocked and try again")
        if self._has_values(loaded):
            raise CannotUnload("the module exports one or more module-side data types, can't unload")
        for session in self.engine.clients.sessions.values():
            if any(queued.command.module == name for queued in session.queued):
                session.queue_is_bad = True
        if loaded.module.stop is not None:
            stop = loaded.module.stop
            loaded.guarded(lambda: stop(loaded))
        loaded.undo()
        if loaded.built_in is not None:
            self.unused[name] = loaded.built_in
        self._list_modules()
        self._update_loadmodule_lines()
        self.engine.log("notice", f"Module {name.decode()} unloaded")

    def _has_blocked_clients(self, name: bytes) -> bool:
        for session in self.engine.clients.sessions.values():
            command = session.last_command
            if session.waiting is not None and command is not None and command.module == name:
                return True
        return False

    def _has_values(self, loaded: Loaded) -> bool:
        """Whether a key holds a value of the module's types: O(N) in the number of keys."""
        types = tuple(loaded.module.types)
        if not types:
            return False
        return any(
            isinstance(value, types)
            for database in self.engine.keyspace.databases
            for _, value in database.table.items()
        )

    def _update_loadmodule_lines(self) -> None:
        """Update the `loadmodule` lines that CONFIG REWRITE writes."""
        lines = [words for words in self.engine.config.lines("loadmodule") if is_known_library(words[0])]
        lines += [[each.path.encode(), *each.arguments] for each in self.servers.values() if each.is_loaded_by_name]
        self.engine.config.assign_lines("loadmodule", lines)

    def _modules(self) -> list[tuple[bytes, int, str, list[str], list[bytes]]]:
        """The name, version, path, types and arguments of each module, built-in ones first."""
        found: list[tuple[bytes, int, str, list[str], list[bytes]]] = []
        for built_in in self._built_in:
            used = self.servers.get(built_in.name)
            if used is not None or built_in.name in self.unused:
                arguments = used.arguments if used is not None else []
                found.append((built_in.name, built_in.version, built_in.path, built_in.types, arguments))
        for name, each in self.servers.items():
            if each.built_in is None:
                types = [value_class.TYPE for value_class in each.module.types]
                found.append((name, each.module.version, each.path, types, each.arguments))
        return found

    def _list_modules(self) -> None:
        """Build the module list that MODULE LIST, HELLO and INFO reply, once after each change."""
        entries = [
            MapReply([b"name", name, b"ver", version, b"path", path.encode(), b"args", list[object](arguments)])
            for name, version, path, _, arguments in self._modules()
        ]
        self.engine.module_list = ModuleList(entries)
        self._info_fields: list[tuple[str, object]] = []
        for name, version, path, types, _ in self._modules():
            # redis_exporter drops a line `module` that has other fields than Redis's seven.
            self._info_fields += [
                ("module", f"name={name.decode()},ver={version},api=1,filters=0,usedby=[],using=[],options=[]"),
                (f"module_{name.decode()}", f"path={path},types=[{'|'.join(types)}]"),
            ]


def _runnable(command: Command, loaded: Loaded) -> Command:
    """A copy of the command with the code that the engine runs.

    That of a built-in module follows the rules of the server's own commands, and is called as directly as they are.
    """
    twin = command.copy()
    if command.code is None:
        return twin
    if loaded.built_in is None:
        twin.run = UserCode(command.code, command.full_name.decode())
    twin.code = twin.run
    return twin


def refusal_of(problem: Exception) -> ReplyError:
    """The error reply; for a failed load it refers to the log, as Redis does."""
    if isinstance(problem, SetFailed):
        return ReplyError(b"ERR " + problem.message)
    if isinstance(problem, CannotUnload):
        return ReplyError(b"ERR Error unloading module: " + str(problem).encode())
    return ReplyError(b"ERR Error loading the extension. Please check the server logs.")
