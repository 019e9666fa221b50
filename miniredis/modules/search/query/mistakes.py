"""Conditions that cannot match anything, because the index lacks their field or the field has another type.

Each message begins as that of Redis 8, and ends with the remedy.
"""

from typing import Final

from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.base.schema import Definition, Field, FieldType
from miniredis.resp.errors import ReplyError

#: A condition that fits each type; `%s` is the name of the field.
EXAMPLES: Final = {
    FieldType.TEXT: b"@%s:word",
    FieldType.TAG: b"@%s:{value}",
    FieldType.NUMERIC: b"@%s:[low high]",
    FieldType.GEO: b"@%s:[longitude latitude radius km]",
    FieldType.VECTOR: b"*=>[KNN 10 @%s $vector]",
    FieldType.GEOSHAPE: b"@%s:[WITHIN $shape]",
}
#: Only so many bytes of two names are compared, since the time grows with the product of their lengths.
COMPARED_BYTES: Final = 40
NEEDS_INDEXEMPTY: Final = b"Use `INDEXEMPTY` in field creation in order to index and query for empty strings"
HAS_NOINDEX: Final = b"Field %s has NOINDEX and matches nothing; create the index without that option"


class Mistake:
    """A condition for a field of the type `wanted`, at an offset of the query; None: for an empty or missing value."""

    def __init__(self, name: bytes, at: int, wanted: FieldType | None) -> None:
        self.name = name
        self.at = at
        self.wanted = wanted
        #: If it matched nothing, the query would return what the user has excluded.
        self.is_negated = False

    def error(self, definition: Definition) -> ReplyError:
        field = definition.field(self.name)
        if field is None:
            problem = b"Unknown field"
        elif self.wanted is None:
            return search_error(Code.SYNTAX, NEEDS_INDEXEMPTY)
        elif field.kind is self.wanted:
            return search_error(Code.SYNTAX, HAS_NOINDEX % self.name)
        else:
            problem = b"Expected a %s field" % self.wanted.value
        text = b"%s at offset %d near %s" % (problem, self.at, self.name)
        return search_error(Code.SYNTAX, text + remedy(definition, self.name, self.wanted))


def remedy(definition: Definition, name: bytes, wanted: FieldType | None) -> bytes:
    """The end of the message for a field that is unknown, or not of the type `wanted`."""
    field = definition.field(name)
    if field is not None:
        return b"; it is a %s field, so write %s" % (field.kind.value, EXAMPLES[field.kind] % name)
    nearest = _nearest_field(definition, name)
    if nearest is not None:
        return b"; did you mean @%s?" % nearest.name
    fitting = [each for each in definition.fields if each.kind is wanted]
    if len(fitting) == 1:
        return b"; the only %s field is @%s" % (fitting[0].kind.value, fitting[0].name)
    return b"; FT.INFO lists the fields, and FT.ALTER adds one"


def _nearest_field(definition: Definition, name: bytes) -> Field | None:
    """The field with this path, else one with a similar name."""
    from difflib import get_close_matches  # seldom needed

    for field in definition.fields:
        if field.path in (name, b"$." + name):
            return field
    by_name = {_comparable(field.name): field for field in definition.fields}
    close = get_close_matches(_comparable(name), list(by_name), 1)
    return by_name[close[0]] if close else None


def _comparable(name: bytes) -> str:
    return name[:COMPARED_BYTES].lower().decode("latin-1")


def option_warning(definition: Definition, in_fields: list[bytes], filtered: list[bytes]) -> bytes:
    """The warning for the first field of INFIELDS, FILTER or GEOFILTER that cannot match; empty if there is none.

    Redis accepts these options, so they are no errors.
    """
    for name in in_fields:
        field = definition.field(name)
        if field is None or field.kind is not FieldType.TEXT:
            text = b"INFIELDS has no TEXT field " + name + remedy(definition, name, FieldType.TEXT)
            return search_error(Code.SYNTAX, text).message
    for name in in_fields + filtered:
        field = definition.field(name)
        if field is not None and field.no_index:
            return search_error(Code.SYNTAX, HAS_NOINDEX % name).message
    return b""


def demand_filter_field(definition: Definition, name: bytes, wanted: FieldType) -> None:
    """Raise an error reply unless the option FILTER or GEOFILTER names a field of its type."""
    field = definition.field(name)
    if field is None:
        text = (b"Unknown Field '%s'" if wanted is FieldType.NUMERIC else b"Unknown Field, field: %s") % name
    elif field.kind is not wanted:
        text = b"Field is not a %s field, field: %s" % (wanted.value.lower(), name)
    else:
        return
    raise search_error(Code.QUERY_BAD, text + remedy(definition, name, wanted))
