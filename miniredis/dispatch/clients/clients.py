"""The connected clients, and their descriptions and filters for CLIENT LIST and CLIENT KILL."""

from collections.abc import Callable, Container
from typing import Final

from mypy_extensions import i64

from miniredis.dispatch.clients.client_memory import REGISTRATION_BYTES, ClientMemory, words_bytes
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.clients.waiting import WaitingClients
from miniredis.dispatch.gates import GATE_IMPORT, GATE_MULTI
from miniredis.formats.aof import MAX_LENGTH
from miniredis.keyspace.keyspace import Keyspace
from miniredis.resp.errors import ReplyError, error, syntax_error
from miniredis.resp.numbers import parse_int64

#: Whether a client matches one filter.
type Filter = Callable[[Session], bool]

#: Options of CLIENT LIST and KILL that have no NOT- form.
NEVER_NEGATED: Final = (b"maxage", b"idle", b"skipme")
#: Capabilities that clients can declare with CLIENT CAPA, as CLIENT LIST shows them.
CAPABILITIES: Final = b"r"
#: Every letter that Redis's or Valkey's `flags` field may contain.
FLAG_LETTERS: Final = b"bcdeirtuxABEIMNOPRSTU"
CLIENT_TYPES: Final = (b"normal", b"master", b"primary", b"slave", b"replica", b"pubsub")
#: Client names and library information may contain only characters from FIRST_PRINTABLE to LAST_PRINTABLE.
FIRST_PRINTABLE: Final = 33
LAST_PRINTABLE: Final = 126


class ClientTable:
    """The connected clients of one server."""

    def __init__(self, keyspace: Keyspace) -> None:
        self.keyspace = keyspace
        self.sessions: dict[int, Session] = {}
        self.waiting = WaitingClients()
        self.memory = ClientMemory()
        #: The client whose requests are running, or ran last.
        self.running: Session | None = None
        #: Maximum size of an argument in bytes (proto-max-bulk-len).
        self.max_bulk: int = 512 * 1024 * 1024
        #: Called when a client connection is reset, so that features can remove its state.
        self.on_reset: list[Callable[[Session], None]] = []
        self._next_id: int = 1

    def next_id(self) -> int:
        client_id = self._next_id
        self._next_id += 1
        return client_id

    def limit_arguments(self, session: Session) -> None:
        """Apply `max_bulk` to a session, after a change of that limit or of `Session.has_limits`."""
        session.decoder.max_bulk = self.max_bulk if session.has_limits() else MAX_LENGTH

    def renew(self) -> None:
        """Begin the ids anew, for a server that restarts without connections."""
        self.running = None
        self._next_id = 1


def is_printable(text: bytes) -> bool:
    for at in range(i64(len(text))):
        letter: i64 = text[at]
        if letter < FIRST_PRINTABLE or letter > LAST_PRINTABLE:
            return False
    return True


def type_of(session: Session) -> bytes:
    """The client's type: normal, pubsub, slave or master."""
    if session.is_replica:
        return b"slave"
    if session.is_primary:
        return b"master"
    return b"pubsub" if session.subscriptions() > 0 else b"normal"


def flags_of(session: Session, clients: ClientTable) -> bytes:
    """The client's flags, one letter each; N if it has none."""
    letters = b""
    if session.is_monitor:
        letters += b"O"
    if session.is_replica:
        letters += b"S"
    if session.is_primary:
        letters += b"M"
    if session.subscriptions() > 0:
        letters += b"P"
    if session.gates & GATE_MULTI:
        letters += b"x"
    if session.waiting is not None:
        letters += b"b"
    if session.tracking_letters:
        letters += session.tracking_letters
    if session.watch_is_broken:
        letters += b"d"
    if session.closing:
        letters += b"c"
    if session.connection.is_unix:
        letters += b"U"
    if session.no_evict:
        letters += b"e"
    if session.no_touch:
        letters += b"T"
    if session.gates & GATE_IMPORT:
        letters += b"I"
    return letters or b"N"


def output_bytes(session: Session) -> int:
    """Bytes of output that were not sent yet."""
    return sum(len(chunk) for chunk in session.out) + session.connection.unsent_bytes()


def bytes_queued(session: Session) -> int:
    """Bytes of the arguments that the client's transaction has queued."""
    return sum(len(argument) for each in session.queued for argument in each.argv)


def memory_of(session: Session, clients: ClientTable) -> int:
    """Count the parts of a client's memory that are not counted at each change, and return all of its bytes."""
    size = 0
    # As in Redis, the stream to and from replicas does not count: evictions would only make it longer.
    if not (session.is_replica or session.is_primary):
        size = session.decoder.pending_bytes() + output_bytes(session)
    waiter = clients.waiting.waiters.get(session.id)
    if waiter is not None:
        size += words_bytes(waiter.argv) + REGISTRATION_BYTES * len(waiter.keys)
    fieldsets = session.context.fieldsets
    if fieldsets is not None:
        size += sum([len(name) + words_bytes(fields) for name, fields in fieldsets.items()])
    session.count_buffers(size)
    session.count_queued()
    return session.counted_bytes


def describe(session: Session, clients: ClientTable) -> bytes:
    """The client's line in CLIENT LIST, without the line end."""
    now_ms = clients.keyspace.clock.steady_ms
    port = session.connection
    pending = session.decoder.pending_bytes()
    out_bytes = output_bytes(session)
    command = session.last_command
    queued_bytes = bytes_queued(session)
    is_link = session.is_replica or session.is_primary
    fields = [
        b"id=%d" % session.id,
        b"addr=%b" % port.peer,
        b"laddr=%b" % port.local,
        b"fd=%d" % port.fd,
        b"name=%b" % session.name,
        b"age=%d" % ((now_ms - session.connected_ms) // 1000),
        b"idle=%d" % ((now_ms - session.active_ms) // 1000),
        b"flags=%b" % flags_of(session, clients),
        b"capa=%b" % session.capabilities,
        b"db=%d" % session.context.db.index,
        b"sub=%d" % len(session.channels),
        b"psub=%d" % len(session.patterns),
        b"ssub=%d" % len(session.shard_channels),
        b"multi=%d" % (len(session.queued) if session.gates & GATE_MULTI else -1),
        b"watch=%d" % len(session.watched),
        b"qbuf=%d" % pending,
        b"qbuf-free=0",
        b"argv-mem=0",
        b"multi-mem=%d" % queued_bytes,
        b"rbs=0",
        b"rbp=0",
        b"obl=0",
        b"oll=%d" % len(session.out),
        b"omem=%d" % out_bytes,
        b"omem-shared=0",
        b"omem-unshared=%d" % out_bytes,
        b"tot-mem=%d" % (memory_of(session, clients) + (pending + out_bytes if is_link else 0)),
        b"events=%b" % (b"rw" if port.unsent_bytes() else b"r"),
        b"cmd=%b" % (command.full_name if command is not None else b"NULL"),
        b"user=%b" % session.user_name,
        b"redir=%d" % session.redirect,
        b"resp=%d" % session.context.resp,
        b"lib-name=%b" % session.library_name,
        b"lib-ver=%b" % session.library_version,
        b"io-thread=0",
        b"tot-net-in=%d" % session.bytes_in,
        b"tot-net-out=%d" % session.bytes_out,
        b"tot-cmds=%d" % session.commands_run,
        b"read-events=%d" % session.reads,
        b"avg-pipeline-len-sum=%d" % session.commands_run,
        b"avg-pipeline-len-cnt=%d" % session.reads,
    ]
    return b" ".join(fields)


def _id_filter(argv: list[bytes], at: int, is_list: bool) -> tuple[Filter, int]:
    """Parse ID's numbers: all integers that follow."""
    ids: set[int] = set()
    while at < len(argv):
        number = parse_int64(argv[at])
        if number is None and ids:
            break
        if number is None or (number < 1 and not is_list):
            raise error(b"Invalid client ID" if is_list else b"client-id should be greater than 0")
        ids.add(number)
        at += 1
    return (lambda session: session.id in ids), at


def parse_filters(
    clients: ClientTable, known_users: Container[bytes], argv: list[bytes], at: int, is_list: bool
) -> tuple[list[Filter], bool | None]:
    """Parse the options of CLIENT LIST and CLIENT KILL from argv[at] on; return the filters and SKIPME, None if absent.

    NOT- negates an option.  If an option is given twice, the last one counts.
    """
    filters: dict[bytes, Filter] = {}
    skip_me: bool | None = None
    while at < len(argv):
        if at + 1 >= len(argv):
            raise syntax_error()
        option = argv[at].lower()
        value = argv[at + 1]
        is_negated = option.startswith(b"not-")
        kind = option[4:] if is_negated else option
        if kind == b"id":
            chosen, at = _id_filter(argv, at + 1, is_list)
        elif option == b"skipme":
            if value.lower() not in (b"yes", b"no"):
                raise syntax_error()
            skip_me = value.lower() == b"yes"
            at += 2
            continue
        elif is_negated and kind in NEVER_NEGATED:
            raise syntax_error()
        else:
            if kind == b"user" and value not in known_users:
                raise error(b"No such user '" + value + b"'")
            chosen = _filter(clients, kind, value, argv[at])
            at += 2
        filters[option] = _negated(chosen) if is_negated else chosen
    return list(filters.values()), skip_me


def _negated(accepts: Filter) -> Filter:
    return lambda session: not accepts(session)


def _filter(clients: ClientTable, option: bytes, value: bytes, written: bytes) -> Filter:
    """The filter for one option.  `written` is the option's name as the client sent it, for errors."""
    if option == b"type":
        wanted = value.lower()
        if wanted not in CLIENT_TYPES:
            raise error(b"Unknown client type '" + value + b"'")
        wanted = {b"primary": b"master", b"replica": b"slave"}.get(wanted, wanted)
        return lambda session: type_of(session) == wanted
    if option == b"addr":
        return lambda session: session.connection.peer == value
    if option == b"laddr":
        return lambda session: session.connection.local == value
    if option == b"user":
        return lambda session: session.user_name == value
    if option == b"name":
        return lambda session: session.name == value
    if option == b"lib-name":
        return lambda session: session.library_name == value
    if option == b"lib-ver":
        return lambda session: session.library_version == value
    if option == b"ip":
        return lambda session: session.connection.peer.rpartition(b":")[0].strip(b"[]") == value
    if option == b"capa":
        if any(letter not in CAPABILITIES for letter in value):
            raise error(b"Unknown capa found in the provided filter: " + value)
        return lambda session: all(letter in session.capabilities for letter in value)
    if option == b"db":
        number = _number(value, written)
        highest = len(clients.keyspace.databases) - 1
        if not 0 <= number <= highest:
            raise error(written.upper() + b" number should be between 0 and %d" % highest)
        return lambda session: session.context.db.index == number
    if option == b"maxage":
        number = _positive(value, written)
        return lambda session: session.context.keyspace.clock.steady_ms - session.connected_ms >= number * 1000
    if option == b"idle":
        number = _positive(value, written)
        return lambda session: session.context.keyspace.clock.steady_ms - session.active_ms >= number * 1000
    if option == b"flags":
        if any(letter not in FLAG_LETTERS for letter in value):
            raise error(b"Unknown flags found in the provided filter: " + value)
        return lambda session: all(letter in flags_of(session, clients) for letter in value)
    raise syntax_error()


def _number(value: bytes, written: bytes) -> int:
    number = parse_int64(value)
    if number is None:
        raise error(written + b" is not an integer or out of range")
    return number


def _positive(value: bytes, written: bytes) -> int:
    number = _number(value, written.lower())
    if number < 1:
        raise error(written.lower() + b" should be greater than 0")
    return number


def matching(clients: ClientTable, filters: list[Filter]) -> list[Session]:
    """The clients that match all filters, oldest first."""
    return [session for session in clients.sessions.values() if all(accepts(session) for accepts in filters)]


def find_by_address(clients: ClientTable, address: bytes) -> Session:
    for session in clients.sessions.values():
        if session.connection.peer == address:
            return session
    raise ReplyError(b"ERR No such client")
