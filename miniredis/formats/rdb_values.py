"""The registry with the codecs of all built-in types."""

from miniredis.datatypes.arrays import ArrayValue
from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.path_hashes import PathHash
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.expiring_sorted_sets import ExpiringSortedSet
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.codecs.array_codec import ArrayCodec
from miniredis.formats.codecs.hash_codec import HashCodec
from miniredis.formats.codecs.list_codec import ListCodec
from miniredis.formats.codecs.path_hash_codec import PathHashCodec
from miniredis.formats.codecs.set_codec import SetCodec
from miniredis.formats.codecs.sorted_set_codec import SortedSetCodec
from miniredis.formats.codecs.stream_codec import StreamCodec
from miniredis.formats.codecs.string_codec import StringCodec
from miniredis.formats.rdb_versions import PATH_HASH_CODE
from miniredis.formats.registry import ValueRegistry


def build_registry(limits: EncodingLimits) -> ValueRegistry:
    """Create a registry with the built-in types; loaded values use the thresholds of `limits`."""
    registry = ValueRegistry()
    registry.limits = limits
    registry.register(StringCodec(), [bytes, bytearray])
    registry.register(ListCodec(limits), [ListValue])
    registry.register(SetCodec(limits), [SetValue, ExpiringSet])
    registry.register(SortedSetCodec(limits), [SortedSet, ExpiringSortedSet])
    registry.register(HashCodec(limits), [HashValue])
    registry.register(StreamCodec(limits), [StreamValue])
    registry.register(ArrayCodec(), [ArrayValue])
    registry.register_of_valkey(PathHashCodec(limits), PathHash, PATH_HASH_CODE)
    return registry
