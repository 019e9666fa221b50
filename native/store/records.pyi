"""The interface of records.c."""

from miniredis.datatypes.records import RecordsInPython, StampRules

class Records(RecordsInPython): ...

def untrack(container: object, /) -> None: ...
def copy_records(
    entries: bytes, states: bytes, codes: bytes, data: bytes, base: int, rules: StampRules | None, /
) -> bytes: ...
