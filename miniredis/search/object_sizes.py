"""The bytes that the parts of an index take, as measured by the growth of a compiled server on 64-bit Linux.

Indexes add them up while they change: measuring would mean visiting every object.
"""

from __future__ import annotations

from typing import Final

#: An index without documents, and each of its fields.
INDEX_BYTES: Final = 3000
FIELD_BYTES: Final = 800
#: A document without its key and values, and its entry in the table of keys.
DOCUMENT_BYTES: Final = 200
KEY_BYTES: Final = 70
#: A term without its text: its empty posting list, and its entries in the table and the vocabulary.
TERM_BYTES: Final = 420
#: A document number, a pointer to the details, and the document's pointer to the posting list.
POSTING_BYTES: Final = 23
#: A byte string without its content.
STRING_BYTES: Final = 40
#: A number or position in a numeric index.
NUMBER_BYTES: Final = 48
SORT_VALUE_BYTES: Final = 32
#: A shape in GEOS and its search tree, and each of its corners.
SHAPE_BYTES: Final = 400
CORNER_BYTES: Final = 24
#: A suggestion without its text, which is stored twice.
SUGGESTION_BYTES: Final = 260
#: A word of a dictionary or synonym group without its text.
WORD_BYTES: Final = 100
#: A value in a row that an aggregation has stored.
ROW_VALUE_BYTES: Final = 64
