"""Thresholds at which values change their encoding, from the configuration.

All values of a server share one object, so that CONFIG SET has an immediate effect.
"""

from typing import Final

from miniredis.config.config import Config
from miniredis.datatypes.compression import Compressor

#: The directives that set these thresholds.
LIMIT_DIRECTIVES: Final = [
    "list-max-listpack-size",
    "list-compress-depth",
    "hash-max-listpack-entries",
    "hash-max-listpack-value",
    "set-max-intset-entries",
    "set-max-listpack-entries",
    "set-max-listpack-value",
    "zset-max-listpack-entries",
    "zset-max-listpack-value",
    "hll-sparse-max-bytes",
    "stream-node-max-bytes",
    "stream-node-max-entries",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
]


class EncodingLimits:
    """Thresholds with the defaults of Redis; sizes are in bytes, entries in elements."""

    def __init__(self) -> None:
        self.list_max_listpack_size: int = -2  # negative: 4 kB, 8 kB, ... 64 kB per node; positive: number of entries
        self.list_compress_depth: int = 0
        self.list_compressor: Compressor | None = None
        self.quicklist_packed_threshold: int = 0  # larger elements get their own node; 0: the node size
        self.hash_max_listpack_entries: int = 512
        self.hash_max_listpack_value: int = 64
        self.set_max_intset_entries: int = 512
        self.set_max_listpack_entries: int = 128
        self.set_max_listpack_value: int = 64
        self.zset_max_listpack_entries: int = 128
        self.zset_max_listpack_value: int = 64
        self.hll_sparse_max_bytes: int = 3000
        self.stream_node_max_bytes: int = 4096
        self.stream_node_max_entries: int = 100
        self.stream_idmp_duration: int = 100  # seconds for which the message IDs of producers are remembered
        self.stream_idmp_maxsize: int = 100  # message IDs remembered per producer

    def read(self, config: Config) -> None:
        """Read the thresholds from a configuration."""
        self.list_max_listpack_size = config.int("list-max-listpack-size")
        self.list_compress_depth = config.int("list-compress-depth")
        self.hash_max_listpack_entries = config.int("hash-max-listpack-entries")
        self.hash_max_listpack_value = config.int("hash-max-listpack-value")
        self.set_max_intset_entries = config.int("set-max-intset-entries")
        self.set_max_listpack_entries = config.int("set-max-listpack-entries")
        self.set_max_listpack_value = config.int("set-max-listpack-value")
        self.zset_max_listpack_entries = config.int("zset-max-listpack-entries")
        self.zset_max_listpack_value = config.int("zset-max-listpack-value")
        self.hll_sparse_max_bytes = config.int("hll-sparse-max-bytes")
        self.stream_node_max_bytes = config.int("stream-node-max-bytes")
        self.stream_node_max_entries = config.int("stream-node-max-entries")
        self.stream_idmp_duration = config.int("stream-idmp-duration")
        self.stream_idmp_maxsize = config.int("stream-idmp-maxsize")

    def follow(self, config: Config) -> None:
        """Read the thresholds now and whenever one of them changes."""
        config.follow(LIMIT_DIRECTIVES, lambda: self.read(config))
