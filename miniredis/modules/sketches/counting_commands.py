"""The most frequent commands of sketches, which add items and ask for estimates."""

from collections.abc import Callable
from math import isinf
from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.keyspace.effects import NOTIFY_MODULE
from miniredis.modules.sketches.count_min import CountMinSketch
from miniredis.modules.sketches.digest import Digest
from miniredis.modules.sketches.keys import (
    COUNT_MIN_MISSING,
    DIGEST_MISSING,
    TOP_K_MISSING,
    sketch_to_change,
    sketch_to_read,
)
from miniredis.modules.sketches.top_k import TopK
from miniredis.native import from_native
from miniredis.resp.errors import ReplyError, error, wrong_number_of_arguments
from miniredis.resp.numbers import INT64_MIN, parse_double, parse_int64
from miniredis.resp.replies import OK

counting_commands = CommandGroup("module", NAMED_KEYS)

MAX_INCREMENT: Final = 100_000
BAD_INCREMENT: Final = (
    b"TopK: increment must be an integer greater or equal to 0                            and smaller or equal to"
    b" 100,000"
)
#: A seed has the bits of one `Random.random`, which takes a fifth of the time of `getrandbits`.
SEEDS: Final = float(1 << 53)

count_min_add: Final[Callable[[CountMinSketch, bytes, int], int]] = from_native(
    "counting", "count_min_add", CountMinSketch.add
)
count_min_count: Final[Callable[[CountMinSketch, bytes], int]] = from_native(
    "counting", "count_min_count", CountMinSketch.count
)
top_k_add_all: Final[Callable[[TopK, list[bytes], list[int] | None, int], tuple[list[object], bool]]] = from_native(
    "counting", "top_k_add_all", TopK.add_all
)
top_k_has: Final[Callable[[TopK, bytes], bool]] = from_native("counting", "top_k_has", TopK.has)


def _increment(text: bytes) -> int:
    count = parse_int64(text)
    if count is None:
        raise ReplyError(b"CMS: Cannot parse number")
    if count == INT64_MIN:
        raise ReplyError(b"CMS: invalid increment")
    return count


@counting_commands.command(
    "CMS.INCRBY",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of items",
    summary="Increases or decreases the counts of items in a count-min sketch.",
    syntax="key item increment [item increment ...]",
    acl="only cms write",
)
def cms_incrby(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) % 2:
        raise wrong_number_of_arguments(b"cms.incrby")
    sketch = sketch_to_change(ctx, argv[1], CountMinSketch, COUNT_MIN_MISSING)
    for at in range(5, len(argv), 2):  # an invalid number must be refused before the first change
        _increment(argv[at])
    replies: list[object] = []
    for at in range(2, len(argv), 2):
        count = _increment(argv[at + 1])
        found = count_min_add(sketch, argv[at], count)
        if found >= 0:
            replies.append(found)
        else:
            replies.append(ReplyError(b"CMS: INCRBY overflow" if count > 0 else b"CMS: INCRBY underflow"))
    ctx.changed(NOTIFY_MODULE, b"cms.incrby", argv[1])
    return replies


@counting_commands.command(
    "CMS.QUERY",
    since="2.0.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of items",
    summary="Returns the estimated counts of items in a count-min sketch.",
    syntax="key item [item ...]",
    acl="only cms read",
)
def cms_query(ctx: Context, argv: list[bytes]) -> object:
    sketch = sketch_to_read(ctx, argv[1], CountMinSketch, COUNT_MIN_MISSING)
    return [count_min_count(sketch, item) for item in argv[2:]]


# -- top-k sketches


def count_in_top_k(ctx: Context, key: bytes, words: list[bytes], seed: int, *, has_counts: bool) -> list[object]:
    """Count items; if random numbers were used, the replicated command contains their seed."""
    sketch = sketch_to_change(ctx, key, TopK, TOP_K_MISSING)
    items = words
    counts: list[int] | None = None
    if has_counts:
        items, counts = _valid_pairs(words)
    replies, has_drawn = top_k_add_all(sketch, items, counts, seed)
    if has_counts and 2 * len(items) < len(words):
        replies.append(ReplyError(BAD_INCREMENT))
        words = words[: 2 * len(items)]
    if items:
        if ctx.effects.replaying and has_drawn:
            ctx.replay_as([b"TOPK._INCRBY_SEEDED" if has_counts else b"TOPK._ADD_SEEDED", key, b"%d" % seed, *words])
        elif ctx.effects.replaying:
            ctx.replay_as([b"TOPK.INCRBY" if has_counts else b"TOPK.ADD", key, *words])
        ctx.changed(NOTIFY_MODULE, b"topk.incrby" if has_counts else b"topk.add", key)
    return replies


def _valid_pairs(words: list[bytes]) -> tuple[list[bytes], list[int]]:
    """The items and their counts, up to the first invalid count."""
    items: list[bytes] = []
    counts: list[int] = []
    for at in range(0, len(words), 2):
        count = parse_int64(words[at + 1])
        if count is None or not 0 <= count <= MAX_INCREMENT:
            break
        items.append(words[at])
        counts.append(count)
    return items, counts


@counting_commands.command(
    "TOPK.ADD",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N*K) where N is the number of items and K that of the items that are kept",
    summary="Counts items and returns those they displaced from the most frequent ones.",
    syntax="key item [item ...]",
    acl="only topk write",
)
def topk_add(ctx: Context, argv: list[bytes]) -> object:
    return count_in_top_k(ctx, argv[1], argv[2:], int(ctx.keyspace.random.random() * SEEDS), has_counts=False)


@counting_commands.command(
    "TOPK.INCRBY",
    since="2.0.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N*K*C) where N is the number of items, K that of the items that are kept and C the largest increment",
    summary="Increases the counts of items and returns those they displaced from the most frequent ones.",
    syntax="key item increment [item increment ...]",
    acl="only topk write",
)
def topk_incrby(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) % 2:
        raise wrong_number_of_arguments(b"topk.incrby")
    return count_in_top_k(ctx, argv[1], argv[2:], int(ctx.keyspace.random.random() * SEEDS), has_counts=True)


@counting_commands.command(
    "TOPK.QUERY",
    since="2.0.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N*K) where N is the number of items and K that of the items that are kept",
    summary="Returns whether items are among the most frequent ones.",
    syntax="key item [item ...]",
    acl="only topk read",
)
def topk_query(ctx: Context, argv: list[bytes]) -> object:
    sketch = sketch_to_read(ctx, argv[1], TopK, TOP_K_MISSING)
    return [top_k_has(sketch, item) for item in argv[2:]]


# -- t-digests


def digest_error(text: bytes) -> ReplyError:
    return error(b"T-Digest: " + text)


def _observation(text: bytes) -> float:
    value = parse_double(text)
    if value is None:
        raise digest_error(b"error parsing val parameter")
    if isinf(value):
        raise digest_error(b"val parameter needs to be a finite number")
    return value


def parse_numbers(words: list[bytes], name: bytes) -> list[float]:
    found: list[float] = []
    for text in words:
        number = parse_double(text)
        if number is None:
            raise digest_error(b"error parsing " + name)
        found.append(number)
    return found


@counting_commands.command(
    "TDIGEST.ADD",
    since="2.4.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    complexity="O(N) where N is the number of values",
    summary="Adds values to a t-digest.",
    syntax="key value [value ...]",
    acl="only tdigest write",
)
def tdigest_add(ctx: Context, argv: list[bytes]) -> object:
    digest = sketch_to_change(ctx, argv[1], Digest, DIGEST_MISSING)
    for value in [_observation(text) for text in argv[2:]]:
        digest.add(value)
    ctx.changed(NOTIFY_MODULE, b"tdigest.add", argv[1])
    return OK


@counting_commands.command(
    "TDIGEST.QUANTILE",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of centroids",
    summary="Estimates the values at given quantiles.",
    syntax="key quantile [quantile ...]",
    acl="only tdigest read fast",
)
def tdigest_quantile(ctx: Context, argv: list[bytes]) -> object:
    digest = sketch_to_read(ctx, argv[1], Digest, DIGEST_MISSING)
    shares = parse_numbers(argv[2:], b"quantile")
    if any(not 0 <= share <= 1 for share in shares):
        raise digest_error(b"quantile should be in [0,1]")
    values: list[float] = []
    begin = 0
    for end in range(1, len(shares) + 1):
        if end == len(shares) or shares[end - 1] > shares[end]:
            # Quantiles in ascending order need only one pass.
            values += digest.quantiles(shares[begin:end])
            begin = end
    return values


@counting_commands.command(
    "TDIGEST.CDF",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of centroids",
    summary="Estimates the fraction of values below each given value, counting half of the equal ones.",
    syntax="key value [value ...]",
    acl="only tdigest read fast",
)
def tdigest_cdf(ctx: Context, argv: list[bytes]) -> object:
    digest = sketch_to_read(ctx, argv[1], Digest, DIGEST_MISSING)
    return [digest.share_below(value) for value in parse_numbers(argv[2:], b"cdf")]
