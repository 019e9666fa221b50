"""The libraries that only some indexes need.

A client cannot create such an index without its library.  One that comes from a file or a primary is kept and works as
far as it can: refusing it would keep the server from loading any data.
"""

from miniredis.modules.search.analysis.tokenizer import has_stemmers
from miniredis.modules.search.base.schema import Field, FieldType
from miniredis.modules.search.index.geoshape import has_shapely


def missing_libraries(fields: list[Field]) -> list[str]:
    """A sentence for each library that these fields need and that is not installed."""
    missing: list[str] = []
    if any(field.kind is FieldType.TEXT and not field.no_stem for field in fields) and not has_stemmers():
        missing.append("TEXT without NOSTEM needs the Python package PyStemmer")
    if any(field.kind is FieldType.GEOSHAPE for field in fields) and not has_shapely():
        missing.append("GEOSHAPE needs the Python package shapely")
    return missing
