"""Parses the fields of INFO that a sentinel needs."""

from miniredis.resp.numbers import parse_int64
from miniredis.sentinel.instances import Role, SyncFacts


class Information:
    """The replication fields of a server; missing ones have defaults."""

    def __init__(self) -> None:
        self.run_id = b""
        self.role: Role | None = None
        #: Of a primary: (host, port) of each replica.
        self.replicas: list[tuple[str, int]] = []
        #: The replicas that wait for a snapshot, or receive one.
        self.syncing: set[tuple[str, int]] = set()
        #: Those that have acknowledged an offset.  One is listed as online already while it loads its snapshot.
        self.acknowledging: list[tuple[str, int]] = []
        self.has_nameless_replica = False
        #: The record of replication/history.py; and whether that rests only on the keys of files without one.
        self.lacks_data = False
        self.is_data_guessed = False
        #: None if the server keeps no record, or has only guessed it.
        self.origin: bytes | None = None
        #: The replication ID with which its data has last been in step; it outlasts a restart.
        self.synced_id = b""
        #: How far its files reach with that ID; 0 if its data has changed since its start.
        self.loaded_offset = 0
        #: Whether its data has come from the address that it follows now.
        self.is_copy = False
        self.keys = 0
        #: The replication ID before the present one, and the offsets of the first write after it and of the last one.
        self.second_id = b""
        self.second_offset = self.own_offset = 0
        #: The writes since its last snapshot, the number of its snapshots, and whether it has an append-only file.
        self.changes = self.saves = 0
        self.has_log = self.is_loading = self.is_paused = False
        #: Whether it has files and a write since its promotion; None if it has started with one.  Redis: False.
        self.keeps_writes: bool | None = False
        #: Whether it has been the primary of a replica since it was last in step.
        self.has_led = False
        self.sync = SyncFacts()
        # Of a replica.
        self.primary_host = ""
        self.primary_port = 0
        self.primary_link_up = False
        #: Whether the link to that address has ever been up; None if the server does not tell it, like Redis.
        self.has_synced: bool | None = None
        #: Whether its link has last been up to another address; a restart forgets that.
        self.has_strayed = False
        self.primary_link_down_ms = 0
        self.priority = 100
        self.offset = 0
        self.is_announced = True
        #: Whether it lists the problem `replica_over_limit`, and whether it lists `replica_differs`.
        self.is_over_limit = False
        self.differs = False

    def has_lost_stream(self) -> bool:
        """Whether it has no offset although it has no log.  Redis reports 1; the snapshot of a FLUSHALL has none."""
        if self.origin is not None:
            return not self.has_log and self.own_offset == 0
        is_cut_off = self.role == Role.REPLICA and not self.primary_link_up
        return is_cut_off and self.has_synced is None and self.offset == 1

    def histories(self) -> set[bytes]:
        """The replication IDs in which its offset counts.  Writes of its own have parted it from the second one."""
        has_parted = self.own_offset >= self.second_offset and not (self.role == Role.REPLICA and self.was_in_step())
        return {self.sync.replication_id, b"" if has_parted else self.second_id} - {b"", b"0" * 40}

    def offsets(self) -> dict[bytes, int]:
        """How far its data reaches in each of its replication IDs."""
        earlier = {self.second_id: self.second_offset - 1} if self.second_offset > 0 else {}
        return earlier | {self.sync.replication_id: self.own_offset}

    def was_in_step(self) -> bool:
        """Whether its data has come over its present link.  Redis reports -1 for a link that has never been up."""
        if self.has_synced is not None:
            return self.has_synced
        return self.primary_link_down_ms >= 0 and not self.has_lost_stream()


def read_information(text: bytes) -> Information:
    """Parse INFO; unknown and invalid lines are ignored."""
    found, record = Information(), b""
    for line in text.split(b"\r\n"):
        name, colon, value = line.partition(b":")
        if not colon:
            continue
        if name == b"run_id":
            found.run_id = value[:40]
        elif name == b"role":
            found.role = Role.PRIMARY if value == b"master" else Role.REPLICA if value == b"slave" else None
        elif name.startswith(b"slave") and name[5:].isdigit():
            _read_replica(found, value)
        elif name == b"master_host":
            found.primary_host = value.decode("latin-1")
        elif name == b"master_port":
            found.primary_port = _number(value)
        elif name == b"master_link_status":
            found.primary_link_up = value == b"up"
        elif name == b"master_link_down_since_seconds":
            found.primary_link_down_ms = _number(value) * 1000
        elif name == b"slave_priority":
            found.priority = _number(value)
        elif name == b"slave_repl_offset":
            found.offset = _number(value)
        elif name == b"master_replid2":
            found.second_id = value
        elif name == b"second_repl_offset":
            found.second_offset = _number(value)
        elif name == b"master_repl_offset":
            found.own_offset = _number(value)
        elif name == b"rdb_changes_since_last_save":
            found.changes = _number(value)
        elif name == b"rdb_saves":
            found.saves = _number(value)
        elif name == b"aof_enabled":
            found.has_log = value == b"1"
        elif name == b"paused_actions":
            found.is_paused = value != b"none"
        elif name == b"loading":
            found.is_loading = value == b"1"
        elif name == b"replica_announced":
            found.is_announced = value != b"0"
        elif name == b"replica_has_data":
            record = value
        elif name == b"replica_has_strayed":
            found.has_strayed = value == b"1"
        elif name == b"replica_has_synced":
            found.has_synced = value == b"1"
        elif name == b"replica_data_replid":
            found.synced_id = value[:40]
        elif name == b"replica_loaded_offset":
            found.loaded_offset = _number(value)
        elif name == b"replica_is_copy":
            found.is_copy = value == b"1"
        elif name == b"primary_keeps_writes":
            found.keeps_writes = None if value == b"-1" else value == b"1"
        elif name == b"replica_has_led":
            found.has_led = value == b"1"
        elif name == b"replica_data_origin":
            found.origin = value[:40]
        elif name.startswith(b"db") and value.startswith(b"keys="):
            found.keys += _number(value.removeprefix(b"keys=").partition(b",")[0])
        elif name.startswith(b"problem"):
            found.is_over_limit |= value.startswith(b"kind=replica_over_limit,")
            found.differs |= value.startswith(b"kind=replica_differs,")
        else:
            _read_sync(found.sync, name, value)
    found.lacks_data = record == b"0" if record else _seems_to_lack_data(found, text)
    found.is_data_guessed = record == b"-1"
    if found.is_data_guessed:
        found.origin = None
    return found


def _seems_to_lack_data(found: Information, text: bytes) -> bool:
    """Whether a Redis or Valkey has no keys and has not replicated since its start.  These keep no record."""
    if found.keys:
        return False
    if found.role == Role.PRIMARY:
        return b"repl_backlog_active:0" in text
    return found.primary_link_down_ms < 0 and found.offset <= 1


def _read_sync(facts: SyncFacts, name: bytes, value: bytes) -> None:
    if name == b"min_sync_replicas":
        facts.needed = _number(value)
    elif name == b"sync_tolerated_failures" and _number(value) > 0:
        facts.needed = _number(value)  # a higher min-sync-replicas does not hold for the earlier writes yet
    elif name == b"sync_state":
        facts.is_member = value in (b"primary", b"candidate", b"replica")
        facts.is_leading = value == b"primary"
    elif name == b"sync_witness":
        facts.is_witness = value == b"1"
    elif name == b"sync_group":
        facts.group = value[:40]
    elif name == b"sync_members":
        facts.members = frozenset(value.decode("latin-1").split(",")) - {""}
    elif name == b"master_replid":
        facts.replication_id = value


def _number(value: bytes) -> int:
    return parse_int64(value) or 0


def _read_replica(found: Information, value: bytes) -> None:
    """ip=10.0.0.2,port=6379,state=online,...; before Redis 2.8 ip,port,state."""
    words = value.split(b",")
    fields = {name: text for name, _, text in (word.partition(b"=") for word in words)}
    host = fields.get(b"ip")
    port = fields.get(b"port")
    if host is None or port is None:
        if len(words) < 3 or b"=" in value:
            return
        host, port = words[0], words[1]
    number = _number(port)
    if host and 0 < number <= 65535:
        found.replicas.append((host.decode("latin-1"), number))
        if fields.get(b"state", b"online") != b"online":
            found.syncing.add(found.replicas[-1])
        elif fields.get(b"offset") != b"0":
            found.acknowledging.append(found.replicas[-1])
    elif number == 0 and fields.get(b"offset") == b"0":  # tools that copy the stream have no port, but acknowledge
        found.has_nameless_replica = True
