"""The data of a time series, which saving.py writes and reads; series.py changes it."""

from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.modules.timeseries.rules import Rule
from miniredis.modules.values import ModuleValue

DEFAULT_CHUNK: Final = 4096
#: An uncompressed series is only saved that way.  In memory it has small chunks, so that late samples are cheap.
SMALL_CHUNK: Final = 512
#: The smallest table of a dict, and what a label takes beside its texts.
LABEL_TABLE_BYTES: Final = 120
LABEL_BYTES: Final = 110


@mypyc_attr(acyclic=True)
class SeriesData(ModuleValue):
    """The samples, options and rules of a series."""

    CHANGES_ON_READ: ClassVar[bool] = False

    def __init__(self) -> None:
        #: Also has samples that are older than the retention, until they are trimmed.
        self.blocks = SampleBlocks()
        #: Replaced but never changed once the series is stored, because `label_bytes` measures each dict once.
        self.labels: dict[bytes, bytes] = {}
        self.retention_ms = 0
        self.chunk_bytes = DEFAULT_CHUNK
        self.encoding_name = b"compressed"
        #: The policy for a second sample at the same time; b"" for the server's default.
        self.policy = b""
        self.ignore_ms = 0
        self.ignore_difference = 0.0
        self.rules: list[Rule] = []
        #: The key of the series whose rule fills this one.
        self.source = b""
        #: The key of this series, which Redis expects in the saved data.
        self.name = b""
        self._measured_labels = self.labels
        self._label_bytes = 0

    def size_of_chunks(self) -> int:
        """The size of new chunks in memory."""
        return self.chunk_bytes if self.encoding_name == b"compressed" else SMALL_CHUNK

    def label_bytes(self) -> int:
        if self.labels is not self._measured_labels:
            self._measured_labels = self.labels
            self._label_bytes = sum([len(name) + len(value) + LABEL_BYTES for name, value in self.labels.items()])
        return self._label_bytes + LABEL_TABLE_BYTES if self._label_bytes else 0

    def last_ms(self) -> int:
        return self.blocks.last_ms
