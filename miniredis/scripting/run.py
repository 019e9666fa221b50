"""The state of a running script, and the checks before it starts and before each of its commands."""

from typing import Final

from miniredis.commands.declaration import MAY_REPLICATE, NOSCRIPT, STALE, WRITE, Command
from miniredis.dispatch.calls import positions
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.gates import (
    GATE_ACL,
    GATE_CLUSTER,
    GATE_DISK,
    GATE_MEMORY,
    GATE_PRIMARY_LINK,
    GATE_REPLICA,
    GATE_STALE,
    GATE_WRITES_REFUSED,
)
from miniredis.dispatch.own_commands import find_for
from miniredis.dispatch.routing import Routing, ask_once, read_from_replica, refusal_in_script
from miniredis.keyspace.slots import COMING, key_slot
from miniredis.keyspace.write_record import FOR_ALL
from miniredis.resp.errors import ReplyError, error
from miniredis.scripting.shebang import ALLOW_CROSS_SLOT, ALLOW_OOM, ALLOW_STALE, NO_CLUSTER, NO_WRITES, UNDECLARED

READ_ONLY_REPLICA: Final = b"READONLY You can't write against a read only replica."
#: Commands that would change the state of the running script or of its session.
NEVER_IN_SCRIPTS: Final = frozenset(
    b"eval eval_ro evalsha evalsha_ro fcall fcall_ro multi exec discard watch reset hello monitor sync psync replconf"
    b" subscribe psubscribe ssubscribe".split()
)


class Run:
    """The state of the running script."""

    def __init__(self, caller: Session, argv: list[bytes], name: bytes, flags: int, is_read_only: bool) -> None:
        self.caller = caller
        self.argv = argv
        #: The SHA1 of a script, or the name of a function.
        self.name = name
        self.flags = flags
        self.is_read_only = is_read_only
        self.is_function = False
        self.has_written = False
        #: The error for adding data, if the server had no room for the script at its start.
        self._denial: bytes = b""
        self.repl_flags = FOR_ALL
        self.outer_context = b""
        self.resp = 2
        self.started_ns = 0
        self.slot = -1  # in cluster mode, the slot of its keys

    def check_start(self, engine: Engine, read_only: bool) -> None:
        """Raise an error reply if the script may not run now.  `read_only`: the command was one like EVAL_RO."""
        flags = self.flags
        gates = engine.admission.gates
        if not gates or self.caller.gates & GATE_PRIMARY_LINK:
            if read_only and not flags & (UNDECLARED | NO_WRITES):
                raise error(b"Can not execute a script with write flag using *_ro command.")
            return
        if gates & (GATE_MEMORY | GATE_DISK):
            self._denial = engine.memory_limit.denial(allows_oom=flags & ALLOW_OOM != 0)
        if flags & UNDECLARED:
            if gates & GATE_STALE:
                raise ReplyError(engine.admission.stale_refusal)
            return
        if flags & NO_CLUSTER and engine.role.mode == b"cluster":
            raise error(b"Can not run script on cluster, 'no-cluster' flag is set.")
        if gates & GATE_STALE and not flags & ALLOW_STALE:
            raise ReplyError(
                b"MASTERDOWN Link with MASTER is down, replica-serve-stale-data is set to 'no' and 'allow-stale' flag "
                b"is not set on the script."
            )
        if not flags & NO_WRITES:
            if gates & GATE_REPLICA:
                raise ReplyError(b"READONLY You can not run script with write flag on readonly replica.")
            if read_only:
                raise error(b"Can not execute a script with write flag using *_ro command.")
            if gates & GATE_WRITES_REFUSED:
                engine.admission.rules[GATE_WRITES_REFUSED].apply(
                    self.caller, engine.commands.declared(b"set"), [b"set"]
                )
        if gates & GATE_MEMORY and engine.memory_limit.is_at_limit() and not flags & (ALLOW_OOM | NO_WRITES):
            raise ReplyError(
                b"OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'"
            )

    def admit(self, engine: Engine, session: Session, command: Command | None, argv: list[bytes]) -> Command:
        """Return the command, a result of `find_command`, if the script may run it now; otherwise raise ReplyError."""
        if command is None:
            raise error(b"Unknown Redis command called from script")
        if not command.min_arguments <= len(argv) <= command.max_arguments:
            raise error(b"Wrong number of args calling Redis command from script")
        flags = command.flags
        if flags & NOSCRIPT and (
            not engine.scripting.scripts_call_any_command or command.full_name in NEVER_IN_SCRIPTS
        ):
            raise error(b"This Redis command is not allowed from script")
        gates = engine.admission.gates | self.caller.gates
        if gates & (GATE_STALE | GATE_ACL | GATE_DISK):
            if gates & GATE_STALE and not flags & STALE and not gates & GATE_PRIMARY_LINK:
                raise error(b"Can not execute the command on a stale replica")
            if gates & GATE_ACL:
                engine.acl.demand(self.caller, command, argv, session.context.db.index)
            if gates & GATE_DISK:
                engine.admission.disk_rule.apply(session, command, argv)
        # In read-only scripts, commands that may be replicated, like PUBLISH, count as writes.
        if self.is_read_only and flags & (WRITE | MAY_REPLICATE):
            raise error(b"Write commands are not allowed from read-only scripts.")
        if flags & WRITE and gates & (GATE_REPLICA | GATE_WRITES_REFUSED) and not gates & GATE_PRIMARY_LINK:
            if gates & GATE_REPLICA:
                raise ReplyError(READ_ONLY_REPLICA)
            engine.admission.rules[GATE_WRITES_REFUSED].apply(self.caller, command, argv)
        if self._denial:
            engine.memory_limit.demand_room(command, self._denial, self.argv if self.has_written else None)
        self.has_written = self.has_written or flags & WRITE != 0
        if gates & GATE_CLUSTER and not gates & GATE_PRIMARY_LINK:
            self._admit_slots(engine, session, command, argv)
        return command

    def _admit_slots(self, engine: Engine, session: Session, command: Command, argv: list[bytes]) -> None:
        """Check the slots of a command's keys in cluster mode.

        They must belong to this node, and be the same for all commands of the script unless its flags allow otherwise.
        """
        rule = engine.admission.rules[GATE_CLUSTER]
        try:
            rule.apply(session, command, argv)
        except ReplyError:
            # The caller's READONLY and ASKING count too.  Only ASKING admits a script whose keys are being imported.
            read_from_replica(session, self.caller.reads_replica)
            if isinstance(rule, Routing) and self.argv[2] != b"0":
                slot = key_slot(self.argv[3])
                if rule.states[slot] == COMING and all(key_slot(argv[at]) == slot for at in positions(command, argv)):
                    ask_once(session)
            try:
                rule.apply(session, command, argv)
            except ReplyError as refusal:
                raise refusal_in_script(refusal) from refusal
            finally:
                read_from_replica(session, allowed=False)
        if isinstance(rule, Routing) and not self.flags & (UNDECLARED | ALLOW_CROSS_SLOT):
            self.slot = rule.same_slot(self.slot, command, argv)


def find_command(engine: Engine, session: Session, argv: list[bytes]) -> Command | None:
    command = engine.commands.by_name.get(argv[0])
    if command is None or command.subcommands is not None:
        try:
            return find_for(session, engine.commands, argv)
        except ReplyError:
            return command if command is not None and len(argv) == 1 else None
    return command
