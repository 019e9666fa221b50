"""The kinds of replies that commands declare, for the typed methods of the client.

A kind has a Python type (T is the type of text in replies: bytes or str).  If RESP2 and RESP3 differ, or if Python has
a better type, it also has a function of miniredis/client/shapes.py that converts the reply.
tests/client/test_replies.py compares the declarations with the replies of servers.
"""

from typing import Final

#: kind -> type, and the function that converts the reply.
KINDS: Final = {
    "any": ("Any", ""),
    "claimed": ("tuple[T, list[tuple[T, dict[T, T]]], list[T]]", "claimed"),
    "claimed-ids": ("tuple[T, list[T], list[T]]", "claimed_ids"),
    "entries": ("list[tuple[T, dict[T, T]]]", "entries"),
    "float": ("float", "number"),
    "float?": ("float | None", "number"),
    "floats": ("list[float | None]", "numbers"),
    "int": ("int", ""),
    "int?": ("int | None", ""),
    "int-pair": ("tuple[int, int]", "integer_pair"),
    "ints": ("list[int]", ""),
    "ints?": ("list[int | None]", ""),
    "list": ("list[Any]", ""),
    "lowest?": ("tuple[T, T, float] | None", "lowest"),
    "mapping": ("dict[T, T]", "mapping"),
    "mapping-any": ("dict[T, Any]", "mapping"),
    "mapping-any?": ("dict[T, Any] | None", "mapping"),
    "mapping-int": ("dict[T, int]", "mapping"),
    "mappings": ("list[dict[T, Any]]", "mappings"),
    "page": ("tuple[int, list[T]]", "page"),
    "page-of-cluster": ("tuple[T, list[T]]", "page_of_cluster"),
    "page-of-fields": ("tuple[int, dict[T, T]]", "page_of_fields"),
    "page-of-scores": ("tuple[int, list[tuple[T, float]]]", "page_of_scores"),
    "pairs": ("list[tuple[T, T]]", "pairs"),
    "pending": ("tuple[int, T | None, T | None, dict[T, int]]", "pending"),
    "pending-rows": ("list[tuple[T, T, int, int]]", "pending_rows"),
    "places": ("list[list[Any]]", ""),
    "popped?": ("tuple[T, list[T]] | None", "popped"),
    "popped-scored?": ("tuple[T, list[tuple[T, float]]] | None", "popped_scored"),
    "positions": ("list[tuple[float, float] | None]", "positions"),
    "rank-and-score?": ("tuple[int, float] | None", "rank_and_score"),
    "scored": ("list[tuple[T, float]]", "scored"),
    "set": ("builtins.set[T]", "members"),
    "status": ("T", ""),
    "streams?": ("dict[T, list[tuple[T, dict[T, T]]]] | None", "entries_of_streams"),
    "text": ("T", ""),
    "text?": ("T | None", ""),
    "texts": ("list[T]", "listed"),
    "texts-or-none": ("list[T] | None", ""),
    "texts?": ("list[T | None]", ""),
}


def kinds_of(declared: str) -> list[tuple[str, str]]:
    """The arguments that change a command's reply, each with its kind; at the end "" and the usual kind."""
    usual, *others = declared.split("; ")
    found = [(argument, kind) for argument, _, kind in (each.partition(": ") for each in others)] + [("", usual)]
    for _, kind in found:
        if kind not in KINDS:
            raise ValueError(f"reply={declared!r}: the kinds are {', '.join(KINDS)}")
    return found
