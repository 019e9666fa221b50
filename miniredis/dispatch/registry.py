"""The command table of one server, which finds the command of a request."""

from collections.abc import Callable, Iterable, Iterator

from miniredis.commands.declaration import Command, CommandGroup
from miniredis.resp.bytework import share_name
from miniredis.resp.errors import ReplyError, unknown_command, unknown_subcommand


class CommandTable:
    """Commands by name.  `by_name` has each name in lower and upper case, so most look-ups need no conversion.

    A copied table shares the commands with the original until they are first called: `by_name` contains only the
    commands that were called, `named` finds the others too.
    """

    def __init__(self, groups: Iterable[CommandGroup], copies: bool = True) -> None:
        """Copy the declared commands if `copies`; tables that serve only as a source for copies do not need that."""
        self.by_name: dict[bytes, Command] = {}
        self.commands: dict[bytes, Command] = {}
        #: Imports the built-in module that has a command with this lower-case name; an empty name imports all modules.
        #: None if there are no such modules.
        self.import_commands: Callable[[bytes], None] | None = None
        #: Returns the commands of built-in modules that are not imported yet, for display only.
        self.list_unused: Callable[[], list[Command]] | None = None
        #: Called before a name stops referring to its command, for those who remember look-ups.
        self.on_removal: list[Callable[[], None]] = []
        #: Larger than the `id` of every command.
        self.next_id = 0
        #: The commands still shared with the original table, by their names after rename-command.
        self._uncalled: dict[bytes, Command] = {}
        #: The commands that were renamed or disabled, by their original names.
        self.hidden: dict[bytes, Command] = {}
        self._shared = 0  # number of commands marked as shared
        subcommands: list[Command] = []
        for group in groups:
            for declared in group.commands:
                if declared.container:
                    subcommands.append(declared)
                else:
                    self._add(declared.copy() if copies else declared)
        for declared in subcommands:
            container = self.commands[declared.container]
            assert container.subcommands is not None
            command = declared.copy() if copies else declared
            if not command.is_finished:
                command.finish()
            self._number(command)
            container.subcommands[command.name] = command

    def copy(self) -> CommandTable:
        """A table with the same commands for another server, which counts its own calls."""
        if self.next_id != self._shared:
            for command in self:
                command.is_shared = True
            self._shared = self.next_id
        twin = CommandTable([])
        twin.commands = dict(self.commands)
        twin._uncalled = dict(self.commands)
        twin.next_id = self.next_id
        return twin

    def named(self, name: bytes) -> Command | None:
        """The command with this lower-case name, after rename-command; None if there is none."""
        command = self.by_name.get(name)
        if command is None and name in self._uncalled:
            command = own_copy(self._uncalled.pop(name))
            self.commands[command.name] = command
            self._enter(name, command)
        return command

    def take_rest(self, whole: CommandTable) -> None:
        """Add the commands of another table, in its order; commands that were already called keep their statistics."""
        self.hidden.clear()  # disabled commands come back, with other IDs
        own = self.commands
        self.commands = {}
        for name, command in whole.commands.items():
            known = own.pop(name, None)
            if known is None or known.is_shared:
                self._uncalled[name] = command
                known = command
            known.id = command.id
            if known.subcommands is not None and command.subcommands is not None:
                for subcommand in known.subcommands.values():
                    subcommand.id = command.subcommands[subcommand.name].id
            self.commands[name] = known
        self.next_id = whole.next_id
        for name, command in own.items():
            self._number(command)
            self.commands[name] = command

    def _number(self, command: Command) -> None:
        command.id = self.next_id
        self.next_id += 1

    def _add(self, command: Command) -> None:
        if not command.is_finished:
            command.finish()
        self._number(command)
        self.commands[command.name] = command
        self._enter(command.name, command)

    def _enter(self, name: bytes, command: Command) -> None:
        self.by_name[share_name(name)] = command
        self.by_name[share_name(name.upper())] = command

    def add_module_command(self, declared: Command, module: bytes) -> None:
        """Add a copy of a module's command or subcommand.

        Raise `ValueError` if the name exists already, or if the module has no such container.
        """
        command = declared.copy()
        command.join_module(module)
        if not command.container:
            if command.name in self.commands or command.name in self.by_name:
                raise ValueError(f"there is a command {command.name.decode()} already")
            self._add(command)
            return
        container = self.commands.get(command.container)
        if container is None or container.subcommands is None or container.module != module:
            raise ValueError(f"the module has no container {command.container.decode()}")
        command.finish()
        self._number(command)
        container.subcommands[command.name] = command

    def remove_module(self, module: bytes) -> None:
        """Remove a module's commands."""
        for command in [command for command in self.commands.values() if command.module == module]:
            del self.commands[command.name]
            self._remove_names(command)

    def _remove_names(self, command: Command) -> None:
        for listener in self.on_removal:
            listener()
        for spelling in [each for each, known in self.by_name.items() if known is command]:
            del self.by_name[spelling]

    def rename(self, old: bytes, new: bytes) -> bool:
        """Rename a command as rename-command does; an empty new name removes it.  False if `old` does not exist."""
        if old.lower() not in self.commands:
            return False
        command = self.commands[old.lower()]
        self.hidden[command.name] = command
        if self._uncalled.pop(old.lower(), None) is not None and new:
            self._uncalled[new.lower()] = command
            return True
        self._remove_names(command)
        if new:
            self._enter(new.lower(), command)
        else:
            del self.commands[old.lower()]
        return True

    def every(self) -> list[Command]:
        """Every command, for display only: those of modules that are not imported yet cannot run."""
        unused = self._unused()  # first, since it may add commands
        return [*self.commands.values(), *unused]

    def count(self) -> int:
        """The length of `every`."""
        return len(self._unused()) + len(self.commands)

    def _unused(self) -> list[Command]:
        return self.list_unused() if self.list_unused is not None else []

    def _import(self, name: bytes) -> None:
        """Import the built-in module that has this command, if there is one; modules are imported on first use."""
        if self.import_commands is not None and name and name not in self.commands:
            self.import_commands(name)

    def look_up(self, argv: list[bytes]) -> Command | None:
        """The command or subcommand of a request; None if it does not exist."""
        try:
            return self.find(argv)
        except ReplyError:
            return None

    def find(self, argv: list[bytes]) -> Command:
        """The command or subcommand of a request; raise an error reply if it does not exist."""
        command = self.by_name.get(argv[0])
        if command is None:
            name = argv[0].lower()
            command = self.named(name)
            if command is None:
                self._import(name)
                command = self.named(name)
            if command is None:
                raise unknown_command(argv)
        return find_within(command, argv)

    def find_hidden(self, name: bytes) -> Command | None:
        """The renamed or disabled command that had this lower-case name, unless the name is in use again."""
        return self.declared(name) if name in self.hidden and self.named(name) is None else None

    def declared(self, name: bytes) -> Command:
        """The command that the server's own code means by this lower-case name, even if it is renamed or disabled."""
        command = self.hidden.get(name)
        if command is None:
            return self.commands[name]
        if command.is_shared:
            command = self.hidden[name] = own_copy(command)
        return command

    def find_original(self, name: bytes) -> Command | None:
        """A command by its original name in lower case, even if it was renamed: `get`, `config|get`."""
        self._import(name.partition(b"|")[0])
        return self.find_present(name)

    def find_present(self, name: bytes) -> Command | None:
        """Like `find_original`, but without importing a built-in module."""
        container, bar, own = name.partition(b"|")
        command = self.commands.get(container)
        if command is None or not bar:
            return command
        return command.subcommands.get(own) if command.subcommands is not None else None

    def find_by_full_name(self, name: bytes) -> Command | None:
        """A command by its current name in any case: `get`, `CONFIG|GET`."""
        container, _, own = name.lower().partition(b"|")
        self._import(container)
        command = self.named(container)
        if command is not None and own:
            return command.subcommands.get(own) if command.subcommands is not None else None
        return command

    def __iter__(self) -> Iterator[Command]:
        """All commands, each followed by its subcommands, but none of modules that are not imported yet."""
        yield from with_subcommands(self.commands.values())


def find_within(command: Command, argv: list[bytes]) -> Command:
    """The subcommand of a request, or the command itself if it has none; raise an error reply for an unknown one."""
    subcommands = command.subcommands
    if subcommands is not None and len(argv) > 1:
        subcommand = subcommands.get(argv[1].lower())
        if subcommand is not None:
            if subcommand.is_shared:
                subcommand = subcommands[subcommand.name] = own_copy(subcommand)
            return subcommand
        raise unknown_subcommand(argv[1], command.name)
    return command


def with_subcommands(commands: Iterable[Command]) -> Iterator[Command]:
    """Each command, followed by its subcommands."""
    for command in commands:
        yield command
        if command.subcommands is not None:
            yield from command.subcommands.values()


def own_copy(shared: Command) -> Command:
    """A copy that counts its own calls; its subcommands are still shared."""
    command = shared.copy()
    command.id = shared.id
    return command
