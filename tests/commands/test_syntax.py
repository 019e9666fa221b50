"""The arity that follows from the syntax line of a command."""

import pytest

from miniredis.commands.syntax import arity_of


@pytest.mark.parametrize(
    ("name", "syntax", "arity"),
    [
        ("PING", "", 1),
        ("GET", "key", 2),
        ("CONFIG RESETSTAT", "", 2),
        ("MSET", "key value [key value ...]", -3),
        ("EXPIRE", "key seconds [NX | XX | GT | LT]", -3),
        ("LMOVE", "source destination <LEFT | RIGHT> <LEFT | RIGHT>", 5),
        ("SCRIPT", "<ONE a | TWO a b>", -3),
        ("SCRIPT", "<ONE a | TWO b> c", 4),
        ("LMPOP", "numkeys key [key ...] <LEFT | RIGHT> [COUNT count]", -4),
    ],
)
def test_arity_follows_from_the_syntax(name: str, syntax: str, arity: int) -> None:
    assert arity_of(name, syntax) == arity
