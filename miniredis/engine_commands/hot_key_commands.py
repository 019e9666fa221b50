"""The HOTKEYS commands, which find the keys that use the most CPU time and network traffic."""

from typing import Final

from miniredis.commands.arguments import INT32_MAX
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.contexts import engine_of
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.routing import Routing
from miniredis.dispatch.stats.hot_keys import HeaviestKeys, HotKeys
from miniredis.keyspace.slots import LEAVING, OURS, REPLICATED, SLOTS
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK, MapReply

group = CommandGroup("server")
group.container(
    "HOTKEYS", since="8.6.0", summary="Commands about the keys that use the most CPU time or network traffic."
)

MAX_KEYS: Final = 64
LONGEST_S: Final = 1_000_000


def _between(argument: bytes, lowest: int, highest: int, problem: bytes) -> int:
    number = parse_int64(argument)
    if number is None or not lowest <= number <= highest:
        raise error(problem)
    return number


def _metrics(words: list[bytes]) -> set[bytes]:
    chosen: set[bytes] = set()
    for word in words:
        name = word.upper()
        if name in chosen:
            raise error(b"METRICS %b defined more than once!" % name)
        if name in (b"CPU", b"NET"):
            chosen.add(name)
    return chosen


def _slot_states(engine: Engine) -> bytearray:
    """The state of each slot; outside of cluster mode this server owns all slots."""
    rule = engine.admission.slot_rule
    return rule.states if isinstance(rule, Routing) else bytearray([OURS]) * SLOTS


def _slots(engine: Engine, words: list[bytes]) -> frozenset[int]:
    """Parse the slots after SLOTS; the first of `words` is their number."""
    count = _between(words[0], 1, SLOTS, b"SLOTS count must be between 1 and %d" % SLOTS)
    if len(words) <= count:
        raise error(b"not enough slot numbers provided")
    states = _slot_states(engine)
    chosen: list[int] = []
    for word in words[1 : count + 1]:
        slot = _between(word, 0, SLOTS - 1, b"Invalid or out of range slot")
        if states[slot] not in (OURS, LEAVING):
            raise error(b"slot %d not handled by this node" % slot)
        chosen.append(slot)
    if len(set(chosen)) < count:
        raise error(b"duplicate slot number")
    return frozenset(chosen)


@group.command(
    "HOTKEYS START",
    arity=-2,
    flags="admin noscript",
    since="8.6.0",
    summary="Starts measuring the CPU time and network traffic of keys.",
    tips="request_policy:special",
    syntax="METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS count slot [slot ...]]",
    reply="status",
)
def hotkeys_start(ctx: Context, argv: list[bytes]) -> object:
    engine = engine_of(ctx)
    present = engine.parts.find(HotKeys)
    if present is not None and present.is_active:
        raise error(b"hotkey tracking session already in progress")
    if len(argv) < 4 or argv[2].upper() != b"METRICS":
        raise error(b"METRICS parameter is required")
    metric_count = _between(argv[3], 1, 2, b"METRICS count must be > 0 and <= 2")
    metrics = _metrics(argv[4 : 4 + metric_count])
    at = 4 + metric_count
    if len(argv) < at:
        raise error(b"METRICS count does not match number of metric types provided")
    if not metrics:
        raise error(b"METRICS no valid metrics passed. Supported: CPU|NET")
    count = 10
    duration_s = 0
    ratio = 1
    slots: frozenset[int] | None = None
    while at < len(argv):
        option = argv[at].upper()
        if at + 1 == len(argv):
            raise syntax_error()
        value = argv[at + 1]
        if option == b"COUNT":
            count = _between(value, 1, MAX_KEYS, b"COUNT must be between 1 and %d" % MAX_KEYS)
        elif option == b"DURATION":
            duration_s = _between(value, 1, LONGEST_S, b"DURATION must be between 1 and %d" % LONGEST_S)
        elif option == b"SAMPLE":
            ratio = _between(value, 1, INT32_MAX, b"SAMPLE ratio must be positive")
        elif option == b"SLOTS":
            if engine.role.mode != b"cluster":
                raise error(b"SLOTS parameter cannot be used in non-cluster mode")
            if slots is not None:
                raise error(b"SLOTS parameter already specified")
            slots = _slots(engine, argv[at + 1 :])
            at += len(slots)
        else:
            raise syntax_error()
        at += 2
    hot_keys = HotKeys(engine, b"CPU" in metrics, b"NET" in metrics, count, ratio, slots)
    engine.parts.add(hot_keys)
    hot_keys.start(duration_s)
    return OK


@group.command(
    "HOTKEYS STOP",
    flags="admin noscript",
    since="8.6.0",
    summary="Stops measuring the CPU time and network traffic of keys.",
    reply="any",
    tips="request_policy:special",
)
def hotkeys_stop(ctx: Context, argv: list[bytes]) -> object:
    hot_keys = engine_of(ctx).parts.find(HotKeys)
    if hot_keys is None or not hot_keys.is_active:
        return None
    hot_keys.stop()
    return OK


@group.command(
    "HOTKEYS RESET",
    flags="admin noscript",
    since="8.6.0",
    summary="Deletes the results of HOTKEYS.",
    reply="status",
    tips="request_policy:special",
)
def hotkeys_reset(ctx: Context, argv: list[bytes]) -> object:
    engine = engine_of(ctx)
    present = engine.parts.find(HotKeys)
    if present is not None and present.is_active:
        raise error(b"hotkey tracking session in progress, stop tracking first")
    engine.parts.remove(HotKeys)
    return OK


def _shown_slots(hot_keys: HotKeys) -> list[object]:
    """The measured slots as ranges: [first, last], or [slot] for a single one."""
    states = _slot_states(hot_keys.engine)
    shown: list[object] = []
    first = -1
    for slot in range(SLOTS + 1):
        if slot == SLOTS:
            is_chosen = False
        elif hot_keys.slots is not None:
            is_chosen = slot in hot_keys.slots
        else:
            is_chosen = states[slot] in (OURS, LEAVING, REPLICATED)
        if is_chosen and first < 0:
            first = slot
        elif not is_chosen and first >= 0:
            shown.append([first] if slot - first == 1 else [first, slot - 1])
            first = -1
    return shown


def _shown_keys(keys: HeaviestKeys, count: int, ratio: int, unit: int) -> list[object]:
    """The keys and their sums, multiplied by the sample ratio to estimate the total."""
    shown: list[object] = []
    for key, amount in keys.largest(count):
        if amount >= unit:
            shown += [key, amount // unit * ratio]
    return shown


@group.command(
    "HOTKEYS GET",
    flags="admin noscript",
    since="8.6.0",
    complexity="O(K) where K is the number of keys shown",
    summary="Returns the keys that use the most CPU time or network traffic.",
    reply="any",
    tips="nondeterministic_output request_policy:special response_policy:special",
)
def hotkeys_get(ctx: Context, argv: list[bytes]) -> object:
    hot_keys = engine_of(ctx).parts.find(HotKeys)
    if hot_keys is None:
        return None
    has_slots = hot_keys.slots is not None
    has_samples = hot_keys.ratio > 1 and has_slots
    flat: list[object] = [b"tracking-active", int(hot_keys.is_active)]
    flat += [b"sample-ratio", hot_keys.ratio, b"selected-slots", _shown_slots(hot_keys)]
    if has_samples:
        flat += [b"sampled-commands-selected-slots-us", hot_keys.sampled.nanoseconds // 1000]
    if has_slots:
        flat += [b"all-commands-selected-slots-us", hot_keys.chosen_slots.nanoseconds // 1000]
    flat += [b"all-commands-all-slots-us", hot_keys.all_slots.nanoseconds // 1000]
    if has_samples:
        flat += [b"net-bytes-sampled-commands-selected-slots", hot_keys.sampled.bytes]
    if has_slots:
        flat += [b"net-bytes-all-commands-selected-slots", hot_keys.chosen_slots.bytes]
    flat += [b"net-bytes-all-commands-all-slots", hot_keys.all_slots.bytes]
    flat += [b"collection-start-time-unix-ms", hot_keys.started_ms]
    flat += [b"collection-duration-ms", hot_keys.duration_ms()]
    by_time, by_bytes, ratio = hot_keys.by_time, hot_keys.by_bytes, hot_keys.ratio
    if by_time is not None:
        own_ms, system_ms = hot_keys.cpu_ms()
        flat += [b"total-cpu-time-user-ms", own_ms, b"total-cpu-time-sys-ms", system_ms]
    if by_bytes is not None:
        flat += [b"total-net-bytes", by_bytes.total * ratio]
    if by_time is not None:
        flat += [b"by-cpu-time-us", _shown_keys(by_time, hot_keys.count, ratio, 1000)]
    if by_bytes is not None:
        flat += [b"by-net-bytes", _shown_keys(by_bytes, hot_keys.count, ratio, 1)]
    # An array of one map, so that cluster clients can join the arrays of several nodes.
    return [MapReply(flat)]


group.help("HOTKEYS", since="8.6.1")
