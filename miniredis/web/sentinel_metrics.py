"""The metrics of a sentinel: one set for each primary it monitors, with redis_exporter's names."""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from prometheus_client.core import GaugeMetricFamily
from prometheus_client.metrics_core import Metric

from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import MapReply

#: Runs a command and returns its reply; raises `ReplyError`.
type Ask = Callable[[list[bytes]], object]

LABELS: Final = ("master_name", "master_address")
#: Fields of the `master0` lines in INFO -> metric.
OF_INFO: Final = {"slaves": "redis_sentinel_master_slaves", "sentinels": "redis_sentinel_master_sentinels"}
#: Fields of SENTINEL MASTER -> metric, and the factor for the value.
OF_PRIMARY: Final = {
    "quorum": ("redis_sentinel_master_setting_ckquorum", 1.0),
    "failover-timeout": ("redis_sentinel_master_setting_failover_timeout", 1.0),
    "parallel-syncs": ("redis_sentinel_master_setting_parallel_syncs", 1.0),
    "down-after-milliseconds": ("redis_sentinel_master_setting_down_after_milliseconds", 1.0),
    "config-epoch": ("redis_sentinel_master_config_epoch", 1.0),
    "last-ok-ping-reply": ("redis_sentinel_master_last_ok_ping_reply_seconds", 0.001),
}
#: Subcommands that list sentinels or replicas -> the metric for those that are up, and a number to add.
OF_OTHERS: Final = {
    b"SENTINELS": ("redis_sentinel_master_ok_sentinels", 1),  # this sentinel itself
    b"REPLICAS": ("redis_sentinel_master_ok_slaves", 0),
}


def watched_families(watched: Sequence[dict[str, str]], ask: Ask) -> Iterator[Metric]:
    """The metrics of the monitored primaries; `watched` has the `master0` lines of INFO as dicts."""
    status = GaugeMetricFamily("redis_sentinel_master_status", "1 if ok.", labels=[*LABELS, "master_status"])
    quorum = GaugeMetricFamily(
        "redis_sentinel_master_ckquorum_status", "1 if a failover is possible.", labels=["master_name", "message"]
    )
    families: dict[str, GaugeMetricFamily] = {}

    def note(name: str, labels: list[str], value: float) -> None:
        if name not in families:
            families[name] = GaugeMetricFamily(name, "Figure of a monitored primary.", labels=LABELS)
        families[name].add_metric(labels, value)

    for primary in watched:
        name, state = primary.get("name", ""), primary.get("status", "")
        labels = [name, primary.get("address", "")]
        status.add_metric([*labels, state], 1 if state == "ok" else 0)
        for field, metric in OF_INFO.items():
            note(metric, labels, float(primary.get(field) or 0))
        for fields in sentinel_reply(ask, b"MASTER", name):
            for field, (metric, factor) in OF_PRIMARY.items():
                note(metric, labels, float(fields.get(field) or 0) * factor)
            can, message = quorum_of(ask, name)
            quorum.add_metric([name, message], can)
            for subcommand, (metric, more) in OF_OTHERS.items():
                others = sentinel_reply(ask, subcommand, name)
                note(metric, labels, more + sum("_down" not in other.get("flags", "") for other in others))
    yield from (status, quorum, *families.values())


def sentinel_reply(ask: Ask, subcommand: bytes, name: str) -> list[dict[str, str]]:
    """The reply of a SENTINEL subcommand about a primary, as a list of one or more dicts."""
    try:
        reply = ask([b"SENTINEL", subcommand, name.encode("latin-1")])
    except ReplyError:  # removed since INFO listed it
        return []
    shown = reply if isinstance(reply, list) else [reply]
    return [as_fields(each) for each in shown if isinstance(each, MapReply)]


def as_fields(reply: MapReply) -> dict[str, str]:
    words = [word.decode("latin-1") if isinstance(word, bytes) else str(word) for word in reply.flat]
    return dict(zip(words[::2], words[1::2], strict=True))


def quorum_of(ask: Ask, name: str) -> tuple[int, str]:
    """Whether enough sentinels are reachable for a failover, and the text of CKQUORUM."""
    try:
        reply = ask([b"SENTINEL", b"CKQUORUM", name.encode("latin-1")])
    except ReplyError as refusal:
        return 0, refusal.message.decode("latin-1")
    text = reply if isinstance(reply, bytes) else getattr(reply, "text", b"")
    return 1, text.decode("latin-1")
