"""Checks the limits of one server: they hold, and neither evict nor refuse more than they must."""

import math
import os
from collections import Counter

import disk_plan
from miniredis.commands.declaration import DENYOOM, WRITE
from simulation.weights import bounds_of
from simulation.world import Cause

#: What a key may take beside its value, in the keyspace and in indexes; and the clients' buffers, which come and go.
KEY_BYTES = 6000
#: What remains of a value when it has left memory.
ADDRESS_BYTES = 64
#: What hot_bytes counts for a key in memory beside its value, and what stays when that has left.
NAME_BYTES = 128
#: Changes may pass a limit by so much before a checkpoint shows their size.
LATE_BYTES = 1 << 16
#: A shortage that was proved is not looked at again for this time.
PROOF_S = 0.05
#: These work a queue off, and are never refused for lack of room.  With hot-memory neither are moves.
CONSUMERS = set(b"LPOP RPOP BLPOP BRPOP LMPOP BLMPOP LREM LTRIM XREADGROUP XACK XDEL XTRIM HDEL DEL UNLINK".split())
MOVES = {b"LMOVE", b"BLMOVE", b"RPOPLPUSH", b"BRPOPLPUSH"}
#: A disk with more free space than this, beside three times its data, is not short.
DISK_MARGIN_BYTES = 2 << 20


def _is_move(command) -> bool:
    return any("delete" in spec.flags for spec in command.key_specs)


class Room:
    def __init__(self, machine, plain) -> None:
        self.machine, self.world, self.engine, self.plain = machine, machine.world, machine.engine, plain
        #: When it last refused a request at a limit, and beyond the reserve.
        self.short_s = self._full_s = -1.0
        #: When it last evicted each key.
        self.evicted_s: dict[tuple[int, bytes], float] = {}
        #: For each count of evictions: whether the data was above maxdisk when that count was last seen.
        self._was_over: dict[int, bool] = {}
        #: The values that have grown although each was above maxmemory alone.
        self._oversized: Counter = Counter()
        self._is_adding = self._may_use_reserve = False
        self._refusals = 0
        #: The server's count of changes, and how many values it had read from the disk before the last of them.
        self._changes = self._reads = self._latest_reads = 0
        self._client_bytes = 0
        #: The most that the manual has planned for its folder so far, and what an earlier process has left there.
        self._planned_bytes, self._inherited_bytes = 0, machine.disk.used_bytes()
        #: Whether the plan does not apply: it has run without a limit, held its files for a backup, or met a bad disk.
        self._is_unplanned = False
        self._manifests = machine.disk.manifests

    def _watch_folder(self) -> None:
        """The files of the log keep to the plan of the manual.  They are largest when a manifest is replaced."""
        config, machine, site = self.engine.config, self.machine, self.machine.site
        has_limit = config.int("hot-memory") or config.int("maxdisk")
        self._is_unplanned |= (
            not has_limit or not config.int("auto-aof-rewrite-percentage") or machine.had([Cause.DISK])
        )
        if self._is_unplanned or not machine.is_ready:
            return
        site.peak_data_bytes = data = max(site.peak_data_bytes, machine.store().account.data())
        # One request may be as large as a value.  A full synchronisation adds two copies of the data.
        largest, copies = site.plan.largest_bytes, 2 * (len(site.machines) > 1)
        planned = disk_plan.planned_bytes(config, data, largest) + largest + copies * data
        self._planned_bytes = planned = max(self._planned_bytes, planned)
        if self._manifests != machine.disk.manifests:
            self._manifests, folder = machine.disk.manifests, machine.service.persistence.persistence.files.folder()
            used = sum(each.stat().st_size for each in os.scandir(folder) if each.is_file()) - self._inherited_bytes
            self.world.require(used <= planned, f"{machine} takes {used} bytes of its disk, but the plan is {planned}")
            self.world.counts["checked plans"] += 1

    def _has_planned_disk(self) -> bool:
        needed = self._planned_bytes + self._inherited_bytes + disk_plan.free_bytes()
        return not self._is_unplanned and needed <= self.machine.disk.capacity

    def _limit(self, name: str, share: float) -> float:
        """With a share of the reserve, which is an eighth more; of maxmemory only with hot-memory."""
        limit = self.engine.config.int(name)
        return limit + share * limit / 8 if name == "maxdisk" or self.engine.config.int("hot-memory") else limit

    def _is_short(self, extra_bytes: int, share: float = 0, evicted_bytes: int = 0) -> bool:
        """Whether the data would pass a limit with so many more bytes, even if all values had left memory."""
        config, figures = self.engine.config, self.machine.info("persistence")
        memory = self.engine.memory.counted() + KEY_BYTES
        if config.int("hot-memory"):  # an eighth is kept for values, and clients take their room from those
            # The store keeps room for its largest value, and has forgotten one that it has just evicted.
            largest = max(self.machine.store().largest.weight(even_if_cold=True), evicted_bytes)
            memory += max(config.int("maxmemory") // 8, largest) - self.engine.clients.memory.total
            # hot_bytes counts the list of changed keys twice, since a checkpoint will copy it.  It also counts that of
            # an empty database, which used_memory does not.
            counted = self.engine.keyspace.keys_memory() + self.machine.store().reported_page_bytes()
            memory -= min(int(figures["hot_bytes"]) - self.machine.store().account.dirty_overhead // 2, counted)
            memory += ADDRESS_BYTES * self.plain.engine.keyspace.total_keys()
            tables = [database.table for database in self.engine.keyspace.databases]
            memory += NAME_BYTES * sum([*map(table.address, table.keys())].count(None) for table in tables)
        else:
            memory += self._client_bytes + extra_bytes
        disk = int(figures.get("disk_data_bytes", 0)) + extra_bytes + KEY_BYTES
        return 0 < self._limit("maxmemory", share) < memory or 0 < self._limit("maxdisk", share) < disk

    def watch(self) -> None:
        """Call this before each command and after each turn."""
        self._client_bytes = max(self._client_bytes, self.engine.clients.memory.total)
        if maxdisk := self.engine.config.int("maxdisk"):
            self._was_over[self.engine.keyspace.statistics.evicted] = self.machine.store().account.on_disk() > maxdisk
        self._is_adding = False
        self._watch_folder()
        if self._changes != self.engine.effects.dirty:
            self._changes, self._reads = self.engine.effects.dirty, self._latest_reads
        self._latest_reads = self.machine.store().misses
        errors = self.engine.stats.error_counts
        refusals = errors.get(b"OOM", 0) + errors.get(b"EXECABORT", 0)
        if refusals != self._refusals and self.world.now > self._full_s + PROOF_S and self._is_short(0):
            self.short_s = self.world.now
            self._full_s = self.world.now if self._is_short(0, 1) else self._full_s
        self._refusals = refusals

    def may_refuse(self, error: bytes, words: list[bytes], since_s: float, is_worker: bool) -> bool:
        """Whether a request with these words may have got this OOM since that time."""
        disk, config, is_for_others = self.machine.disk, self.engine.config, b"reserve for consumers" in error
        is_like_redis = config.int("maxmemory") and not config.int("hot-memory")  # which refuses moves at that limit
        has_reserve = "hot-memory" in self.machine.site.plan.features and not is_like_redis
        if words[0] in CONSUMERS or (words[0] in MOVES and has_reserve and b"disk" in error):
            return False
        if is_for_others and is_worker:
            return False
        if b"disk is full" in error:
            is_short = is_for_others and disk.free_bytes() < DISK_MARGIN_BYTES + 3 * disk.used_bytes()
            return (is_short and not self._has_planned_disk()) or self.machine.had([Cause.DISK], since_s)
        if b"its value >" in error:
            limit = config.int("maxdisk" if b"maxdisk" in error else "maxmemory")
            tables = [database.table for database in self.plain.engine.keyspace.databases]
            stored = max(table.memory_of(words[1]) if table.contains(words[1]) else 0 for table in tables)
            return 2 * stored + sum(map(len, words)) > limit or self.machine.site.configured_s >= since_s
        return (self._full_s if is_worker else self.short_s) >= since_s - PROOF_S or not self.machine.is_up

    def check_evicted(self, places: list) -> None:
        """The plain engine still has these keys."""
        policy, largest = self.engine.config.string("maxmemory-policy"), 0
        for index, key in places:
            self.evicted_s[index, key] = self.machine.world.now
            database = self.plain.engine.keyspace.databases[index]
            is_spared = policy.startswith("volatile") and database.expiry(key) < 0
            if policy == "noeviction" or is_spared or database.kept.contains(key):
                self.world.fail(f"{self.machine} evicts {key} against the policy {policy}", key)
            self.world.reach(f"{policy} evicts a key")
            largest = max(largest, database.table.memory_of(key))
        # A module that hears of the eviction may change a value with pages, whose estimate then drops for a while.
        was_over = self._was_over.get(self.engine.keyspace.statistics.evicted - 1)
        if not was_over and not self._is_short(3 * largest, evicted_bytes=largest):
            self.world.fail(f"{self.machine} evicts more than it must: {len(places)} keys, {places[:3]}", places[0][1])

    def check_script(self, earlier: list, command, session) -> None:
        """A script is about to run a command after the earlier calls.  As in Redis, only its first write is refused."""
        if not any(self.engine.commands.look_up(each.argv).flags & WRITE for each in earlier):
            self._check_growth([command], session)

    def _check_growth(self, commands: list, session) -> None:
        config, self._may_use_reserve = self.engine.config, session.user_name == b"worker"
        self._is_adding = any(
            each.flags & DENYOOM and not (config.int("hot-memory") and _is_move(each)) for each in commands
        )
        if not self._is_adding:
            return
        if config.int("maxmemory") and config.string("maxmemory-policy") == "noeviction":
            figures = self.machine.info("persistence")
            slack = LATE_BYTES + self._client_bytes + int(figures["hot_bytes"]) if "hot_bytes" in figures else 0
            slack -= self.machine.store().largest.weight(even_if_cold=False) if config.int("hot-memory") else 0
            most = self._limit("maxmemory", self._may_use_reserve) + KEY_BYTES + slack
            counted = self.engine.memory.counted()
            self.world.require(counted <= most, f"{self.machine} adds data above maxmemory")

    def check_request(self, commands: list, session) -> None:
        """A command or a transaction is about to run."""
        config, store = self.engine.config, self.machine.store()
        # A value may return from the disk with less memory than it had.  The estimate of the changes is then too low
        # until it leaves again, which may be before INFO measures anew.
        estimate = store.account.data() if store.misses > self._reads else math.inf
        self._check_growth(commands, session)
        is_limited = config.int("maxdisk") and config.string("maxmemory-policy") == "noeviction"
        # HIMPORT PREPARE and SUBSCRIBE take memory, but they are no writes and take nothing of the disk.
        growing = [each for each in commands if each.flags & DENYOOM and each.flags & WRITE]
        if self._is_adding and is_limited and not all(map(_is_move, growing)):
            data = min(estimate, int(self.machine.info("persistence").get("disk_data_bytes", 0)))
            is_within = data - data // 256 <= self._limit("maxdisk", self._may_use_reserve) + KEY_BYTES // 4
            self.world.require(is_within, f"{self.machine} lets a producer use the reserve, or a worker pass it")

    def check_value(self, place, old: frozenset, new: frozenset) -> None:
        """A value that changes is all in memory, whatever the server counts.  It may learn its size by one change."""
        config = self.engine.config
        if self._is_adding and config.int("maxmemory") and config.string("maxmemory-policy") == "noeviction":
            if max(self._limit("maxmemory", self._may_use_reserve), LATE_BYTES) < bounds_of(old)[0] < bounds_of(new)[0]:
                self._oversized[place] += 1
            if self._oversized[place] > 1:
                self.world.fail(f"{self.machine} lets {place[1]} grow above maxmemory", place[1])

    def excess(self) -> str:
        """The limit that an idle server passes although it could keep it."""
        config, figures = self.engine.config, self.machine.info("persistence")
        used = {"hot-memory": int(figures.get("hot_bytes", 0))} if config.flag("appendonly") else {}
        has_victims = any(db.size() > db.kept.size() for db in self.engine.keyspace.databases)
        if self.machine.is_primary and config.string("maxmemory-policy").startswith("allkeys") and has_victims:
            used |= {"maxmemory": self.engine.memory.counted(), "maxdisk": int(figures.get("disk_data_bytes", 0))}
        late = LATE_BYTES if "aof_segments" in figures else 0
        slack = {"hot-memory": KEY_BYTES, "maxdisk": late, "maxmemory": KEY_BYTES + late + self._client_bytes}
        for name in ("hot-memory", "maxmemory"):  # large values that have returned stay for minutes
            slack[name] += self.machine.store().account.pinned()
        passed = [f"{name}: {size}" for name, size in used.items() if 0 < config.int(name) < size - slack[name]]
        return f"{self.machine} stays above {passed[0]}" if passed else ""
