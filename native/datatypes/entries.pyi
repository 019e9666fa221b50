"""The interface of entries.c."""

def append_entry(data: bytearray, master_id: int, entry_id: int, fields: list[bytes], items: list[bytes], /) -> int: ...
def format_id(entry_id: int, /) -> bytes: ...
def encode_entries(
    data: bytearray,
    skipped: int,
    master: tuple[int, int],
    fields: list[bytes],
    start: tuple[int, int],
    end: tuple[int, int],
    limit: int,
    backwards: bool,
    /,
) -> tuple[bytes, int]: ...
def decode_entries(
    data: bytearray, skipped: int, master_id: int, fields: list[bytes], start: int, end: int, limit: int, /
) -> list[object]: ...
def parse_plain_id(text: bytes, /) -> int: ...
