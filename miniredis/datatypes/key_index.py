"""The base class of an index over the values of one database, such as that of the labels of time series."""


class KeyIndex:
    """The database tells it of each stored and removed key, and drops it when it is flushed.

    It may not hear of a string that replaces a value, so it must check the type of what it finds.
    """

    def stored(self, key: bytes, value: object) -> None:
        raise NotImplementedError

    def removed(self, key: bytes) -> None:
        raise NotImplementedError

    def memory(self) -> int:
        """Its bytes, in constant time."""
        raise NotImplementedError
