"""Exceptions of the codecs: invalid input, and incomplete input."""

from mypy_extensions import mypyc_attr


@mypyc_attr(allow_interpreted_subclasses=True)
class FormatError(Exception):
    """The input is invalid; the message says why."""


@mypyc_attr(allow_interpreted_subclasses=True)
class MissingDatabase(FormatError):
    """The input is whole, but has a database beyond the setting `databases`."""


@mypyc_attr(allow_interpreted_subclasses=True)
class IncompleteError(Exception):
    """The input ended within an item; more input may complete it."""
