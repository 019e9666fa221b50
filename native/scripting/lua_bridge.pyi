"""The interface of lua_bridge.c."""

class Bridge:
    address: int
    library: bytes
    is_attached: bool
    def __init__(self, *arguments: object) -> None: ...
    def run(self, number: int, resp: int, keys: list[bytes], argv: list[bytes], is_function: bool, /) -> object: ...
