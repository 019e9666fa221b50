"""The interface of samples.c."""

from array import array

from miniredis.modules.timeseries.gorilla import Packed

def pack_samples(times: array[int], values: array[int], start: int, size: int, /) -> Packed: ...
def unpack_samples(data: bytes, count: int, time_ms: int, value: int, /) -> tuple[bytes, bytes]: ...
