"""Many long strings that do not become shorter cost little time."""

from random import Random

from miniredis.formats import long_strings
from miniredis.formats.long_strings import FUTILE_STRINGS, STEP_BYTES, write_long_string
from miniredis.formats.rdb_primitives import Incompressible, RdbSink, RdbSource

SIZE = 5 * STEP_BYTES + 7


def steps_for(text, sink):
    return len(list(write_long_string(text, sink)))


def test_noise_is_only_probed_after_some_failures_and_text_is_still_compressed():
    sink, random = RdbSink(True, Incompressible()), Random(1)
    texts = [random.randbytes(SIZE + extra) for extra in range(FUTILE_STRINGS + 2)] + [b"words " * (SIZE // 6)]
    steps = [steps_for(text, sink) for text in texts]
    assert steps[0] - steps[-2] == long_strings.TRIED_PIECES
    assert sink.size < sum(map(len, texts[:-1])) + SIZE // 10
    source = RdbSource(sink.take())
    assert [source.read_string() for _ in texts] == texts
