"""The interface of records.c."""

from miniredis.datatypes.records import RecordsInPython

class Records(RecordsInPython): ...

def untrack(container: object, /) -> None: ...
