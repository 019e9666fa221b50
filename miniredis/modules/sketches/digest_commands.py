"""The commands TDIGEST.* of t-digests, except those of counting_commands.py."""

from collections.abc import Callable
from math import floor, inf, isfinite, nan
from typing import Final

from miniredis.commands.footprint import NAMED_KEYS
from miniredis.commands.key_specs import CHANGE_KEY, READ_KEY
from miniredis.modules.api import NOTIFY_MODULE, CommandGroup, Context, read_value
from miniredis.modules.sketches.counting_commands import digest_error, parse_numbers
from miniredis.modules.sketches.digest import MAX_COMPRESSION, Digest
from miniredis.modules.sketches.keys import DIGEST_MISSING, sketch_to_change, sketch_to_read
from miniredis.resp.errors import wrong_number_of_arguments
from miniredis.resp.numbers import INT64_MAX, parse_int64
from miniredis.resp.replies import OK, MapReply, Status

tdigest = CommandGroup("module", NAMED_KEYS)

DEFAULT_COMPRESSION: Final = 100
MERGE_KEYS: Final = "index:1>range:last0/step1/limit0[RW+access+update]; index:2>keynum:idx0/first1/step1[RO+access]"


def _compression(text: bytes) -> int:
    compression = parse_int64(text)
    if compression is None:
        raise digest_error(b"error parsing compression parameter")
    if compression <= 0:
        raise digest_error(b"compression parameter needs to be a positive integer")
    if compression > MAX_COMPRESSION:
        raise digest_error(b"allocation failed")
    return compression


@tdigest.command(
    "TDIGEST.CREATE",
    since="2.4.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    summary="Creates an empty t-digest.",
    syntax="key [COMPRESSION compression]",
    acl="only tdigest write fast",
)
def tdigest_create(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) not in (2, 4):
        raise wrong_number_of_arguments(b"tdigest.create")
    if read_value(ctx, argv[1], Digest) is not None:
        raise digest_error(b"key already exists")
    compression = DEFAULT_COMPRESSION
    if len(argv) == 4:
        if argv[2].upper() != b"COMPRESSION":
            raise digest_error(b"wrong keyword")
        compression = _compression(argv[3])
    ctx.db.put(argv[1], Digest(compression))
    ctx.changed(NOTIFY_MODULE, b"tdigest.create", argv[1])
    return OK


@tdigest.command(
    "TDIGEST.RESET",
    since="2.4.0",
    flags="write denyoom",
    keys=CHANGE_KEY,
    summary="Removes all values from a t-digest.",
    syntax="key",
    acl="only tdigest write fast",
)
def tdigest_reset(ctx: Context, argv: list[bytes]) -> object:
    sketch_to_change(ctx, argv[1], Digest, DIGEST_MISSING).reset()
    ctx.changed(NOTIFY_MODULE, b"tdigest.reset", argv[1])
    return OK


class _Merge:
    """The options of TDIGEST.MERGE."""

    def __init__(self, words: list[bytes]) -> None:
        self.compression = 0
        upper = [word.upper() for word in words]
        self.overrides = b"OVERRIDE" in upper
        if b"COMPRESSION" in upper:
            at = upper.index(b"COMPRESSION") + 1
            if at == len(words):
                raise wrong_number_of_arguments(b"tdigest.merge")
            self.compression = _compression(words[at])
        elif words and not self.overrides:
            raise digest_error(b"wrong keyword")


@tdigest.command(
    "TDIGEST.MERGE",
    since="2.4.0",
    flags="write denyoom movablekeys",
    keys=MERGE_KEYS,
    complexity="O(N*K) where N is the number of centroids and K that of the sources",
    summary="Merges t-digests into another one; creates it if it does not exist.",
    syntax="destination-key numkeys source-key [source-key ...] [COMPRESSION compression] [OVERRIDE]",
    acl="only tdigest write",
)
def tdigest_merge(ctx: Context, argv: list[bytes]) -> object:
    known = read_value(ctx, argv[1], Digest)
    count = parse_int64(argv[2])
    if count is None:
        raise digest_error(b"error parsing numkeys")
    if count <= 0:
        raise digest_error(b"numkeys needs to be a positive integer")
    if count > len(argv) - 3:
        raise wrong_number_of_arguments(b"tdigest.merge")
    options = _Merge(argv[3 + count :])
    sources = [sketch_to_read(ctx, key, Digest, DIGEST_MISSING) for key in argv[3 : 3 + count]]
    compression = options.compression
    if not compression:
        # Keep the compression of an existing digest, else use the largest of the sources.
        goes_on = known is not None and not options.overrides
        compression = known.compression if known and goes_on else max([source.compression for source in sources])
    if known is not None and not options.overrides:
        sources.insert(0, known)
    if sum([source.size() for source in sources]) > INT64_MAX:
        raise digest_error(b"overflow detected")
    merged = Digest(compression)
    for source in sources:
        merged.merge(source)
    ctx.db.put(argv[1], merged)
    ctx.changed(NOTIFY_MODULE, b"tdigest.merge", argv[1])
    return OK


def _read(ctx: Context, key: bytes) -> Digest:
    return sketch_to_read(ctx, key, Digest, DIGEST_MISSING)


@tdigest.command(
    "TDIGEST.MIN",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the smallest value of a t-digest.",
    syntax="key",
    acl="only tdigest read fast",
)
def tdigest_min(ctx: Context, argv: list[bytes]) -> object:
    digest = _read(ctx, argv[1])
    return digest.lowest if digest.size() else nan


@tdigest.command(
    "TDIGEST.MAX",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    summary="Returns the largest value of a t-digest.",
    syntax="key",
    acl="only tdigest read fast",
)
def tdigest_max(ctx: Context, argv: list[bytes]) -> object:
    digest = _read(ctx, argv[1])
    return digest.highest if digest.size() else nan


def _away_from_zero(number: float) -> float:
    """Round as C's round() does: halves away from zero."""
    return float(floor(number + 0.5)) if number >= 0 else float(-floor(0.5 - number))


def _half_down(number: float) -> float:
    whole = float(int(number))
    return whole if abs(number - whole) <= 0.5 else whole + 1


def _ranks(ctx: Context, argv: list[bytes], is_reverse: bool) -> object:
    digest = _read(ctx, argv[1])
    size = digest.size()
    ranks: list[object] = []
    for value in parse_numbers(argv[2:], b"value"):
        if not size:
            ranks.append(-2)
        elif value < digest.lowest:
            ranks.append(size if is_reverse else -1)
        elif value > digest.highest:
            ranks.append(-1 if is_reverse else size)
        else:
            # The distance between two huge values overflows, and the share with it.
            share = digest.share_below(value)
            below = (share if isfinite(share) else 0.5) * size
            ranks.append(int(_away_from_zero(size - _away_from_zero(below)) if is_reverse else _half_down(below)))
    return ranks


@tdigest.command(
    "TDIGEST.RANK",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of centroids",
    summary="Estimates how many values are less than each given value.",
    syntax="key value [value ...]",
    acl="only tdigest read fast",
)
def tdigest_rank(ctx: Context, argv: list[bytes]) -> object:
    return _ranks(ctx, argv, is_reverse=False)


@tdigest.command(
    "TDIGEST.REVRANK",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of centroids",
    summary="Estimates how many values are greater than each given value.",
    syntax="key value [value ...]",
    acl="only tdigest read fast",
)
def tdigest_revrank(ctx: Context, argv: list[bytes]) -> object:
    return _ranks(ctx, argv, is_reverse=True)


def _by_rank(ctx: Context, argv: list[bytes], value_at: Callable[[Digest, int], float]) -> object:
    digest = _read(ctx, argv[1])
    ranks: list[int] = []
    for text in argv[2:]:
        rank = parse_int64(text)
        if rank is None:
            raise digest_error(b"error parsing rank")
        if rank < 0:
            raise digest_error(b"rank needs to be non negative")
        ranks.append(rank)
    return [value_at(digest, rank) if digest.size() else nan for rank in ranks]


def _value_from_below(digest: Digest, rank: int) -> float:
    size = digest.size()
    if rank == 0:
        return digest.lowest
    return inf if rank >= size else digest.at_rank(rank / size)


def _value_from_above(digest: Digest, rank: int) -> float:
    size = digest.size()
    if rank == 0:
        return digest.highest
    return -inf if rank >= size else digest.at_rank((size - rank - 1) / size)


@tdigest.command(
    "TDIGEST.BYRANK",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of centroids",
    summary="Estimates the values at given ranks, counted from the smallest value.",
    syntax="key rank [rank ...]",
    acl="only tdigest read fast",
)
def tdigest_byrank(ctx: Context, argv: list[bytes]) -> object:
    return _by_rank(ctx, argv, _value_from_below)


@tdigest.command(
    "TDIGEST.BYREVRANK",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of centroids",
    summary="Estimates the values at given ranks, counted from the largest value.",
    syntax="key reverse_rank [reverse_rank ...]",
    acl="only tdigest read fast",
)
def tdigest_byrevrank(ctx: Context, argv: list[bytes]) -> object:
    return _by_rank(ctx, argv, _value_from_above)


@tdigest.command(
    "TDIGEST.TRIMMED_MEAN",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    complexity="O(N) where N is the number of centroids",
    summary="Estimates the mean of the values between two quantiles.",
    syntax="key low_cut_quantile high_cut_quantile",
    acl="only tdigest read",
)
def tdigest_trimmed_mean(ctx: Context, argv: list[bytes]) -> object:
    digest = _read(ctx, argv[1])
    low, high = parse_numbers([argv[2]], b"low_cut_percentile")[0], parse_numbers([argv[3]], b"high_cut_percentile")[0]
    if not 0 <= low <= 1 or not 0 <= high <= 1:
        raise digest_error(b"low_cut_percentile and high_cut_percentile should be in [0,1]")
    if low >= high:
        raise digest_error(b"low_cut_percentile should be lower than high_cut_percentile")
    return digest.trimmed_mean(low, high)


@tdigest.command(
    "TDIGEST.INFO",
    since="2.4.0",
    flags="readonly",
    keys=READ_KEY,
    summary="Describes a t-digest.",
    syntax="key",
    acl="only tdigest read fast",
)
def tdigest_info(ctx: Context, argv: list[bytes]) -> object:
    digest = _read(ctx, argv[1])
    flat: list[object] = [
        Status(b"Compression"), digest.compression,
        Status(b"Capacity"), digest.capacity,
        Status(b"Merged nodes"), digest.merged,
        Status(b"Unmerged nodes"), digest.waiting(),
        Status(b"Merged weight"), digest.merged_weight,
        Status(b"Unmerged weight"), digest.waiting_weight,
        Status(b"Observations"), digest.size(),
        Status(b"Total compressions"), digest.compressions,
        Status(b"Memory usage"), digest.shown_memory(),
    ]  # fmt: skip
    return MapReply(flat)
