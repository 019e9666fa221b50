"""The module of filters and sketches, BF.*, CF.*, CMS.*, TOPK.* and TDIGEST.*, which are one module in Redis too.

The code of the sketches is in the package `sketches`.
"""

from miniredis.modules.api import Module
from miniredis.modules.bloom.bloom_filter import BloomFilter
from miniredis.modules.bloom.commands import bf
from miniredis.modules.bloom.cuckoo_commands import cf
from miniredis.modules.bloom.cuckoo_filter import CuckooFilter
from miniredis.modules.bloom.item_commands import item_commands
from miniredis.modules.builtin import VERSION
from miniredis.modules.old_formats.filters import OldBloomFilter, OldCuckooFilter
from miniredis.modules.sketches.count_min import CountMinSketch, SizedSketch
from miniredis.modules.sketches.count_min_commands import cms
from miniredis.modules.sketches.counting_commands import counting_commands
from miniredis.modules.sketches.digest import Digest
from miniredis.modules.sketches.digest_commands import tdigest
from miniredis.modules.sketches.top_k import TopK
from miniredis.modules.sketches.top_k_commands import topk

__all__ = ["module"]

module = Module(
    "bf",
    VERSION,
    groups=[bf, cf, item_commands, cms, topk, tdigest, counting_commands],
    types=[OldBloomFilter, BloomFilter, OldCuckooFilter, CuckooFilter, CountMinSketch, SizedSketch, TopK, Digest],
    categories=["bloom", "cuckoo", "cms", "topk", "tdigest"],
)
