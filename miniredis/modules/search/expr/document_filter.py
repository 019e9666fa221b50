"""FILTER of FT.CREATE: an expression over a document's fields decides whether the document is indexed."""

from miniredis.modules.search.base.columns import Columns
from miniredis.modules.search.base.values import is_true
from miniredis.modules.search.expr.nodes import Expression, Logic, Operation, Operations
from miniredis.modules.search.expr.parser import parse_expression
from miniredis.resp.errors import ReplyError


class _FieldNames(Columns):
    """Columns that accept any name as a field."""

    def __init__(self) -> None:
        super().__init__(None)

    def find(self, name: bytes) -> int:
        return self.place(name)


class DocumentFilter:
    """A filter expression; `names` are the fields it uses."""

    def __init__(self, source: bytes) -> None:
        """Parse the expression.  Raises an error reply."""
        columns = _FieldNames()
        self._expression = parse_expression(source, is_stored=True)
        self._expression.bind(columns)
        self.names = columns.names

    def takes(self, values: list[object]) -> bool:
        """Whether the expression is true for these field values; None: the document lacks the field.

        A condition that fails, as one on a missing field does, is false; the other side of `||` can still be true.
        """
        return is_true(_value(self._expression, values))

    def holds(self, values: list[object]) -> bool:
        """Like `takes`, but raises an error reply if the expression fails although no field is missing."""
        return self.takes(values) if None in values else is_true(self._expression.value(values))


def _value(expression: Expression, values: list[object]) -> object:
    """The value of an expression; None if it fails."""
    if not isinstance(expression, Operations):
        try:
            return expression.value(values)
        except ReplyError:
            return None
    result = _value(expression.children[0], values)
    for operation in expression.operations:
        if isinstance(operation, Logic):
            if is_true(result) != (operation.sign == b"||"):
                result = _value(operation.right, values)
            result = 1.0 if is_true(result) else 0.0
        elif result is not None:
            result = _result(operation, result, values)
    return result


def _result(operation: Operation, left: object, values: list[object]) -> object:
    try:
        return operation.result(left, values)
    except ReplyError:
        return None
