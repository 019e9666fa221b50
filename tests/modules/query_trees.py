"""Parses a query of the search module in one step."""

from miniredis.modules.search.base.long_work import run_to_end
from miniredis.modules.search.query.parser import QueryParser


def parse_query(query, definition, stopwords, dialect, parameters):
    """The tree of a query.  Raises an error reply."""
    parser = QueryParser(query, definition, stopwords, dialect, parameters)
    run_to_end(parser.parse())
    return parser.tree
