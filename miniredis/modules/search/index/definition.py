"""Parse the arguments of FT.CREATE and FT.ALTER."""

import math
from typing import Final

from miniredis.datatypes.vectors.vector_index import MAX_DIMENSIONS
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.base.schema import (
    COMPRESSIONS,
    ELEMENT_BYTES,
    FIELD_TYPES,
    SQ8,
    VAMANA,
    Definition,
    Field,
    FieldType,
    VectorOptions,
)
from miniredis.modules.search.expr.document_filter import DocumentFilter
from miniredis.resp.errors import ReplyError

LANGUAGES: Final = frozenset(
    (
        b"arabic armenian basque catalan danish dutch english finnish french german greek hindi hungarian indonesian "
        b"irish italian lithuanian malay nepali norwegian porter portuguese romanian russian serbian spanish swedish "
        b"tagalog tamil turkish yiddish chinese"
    ).split()
)
PHONETICS: Final = frozenset((b"dm:en", b"dm:fr", b"dm:pt", b"dm:es"))
MAX_FIELDS: Final = 1024
MAX_TEXT_FIELDS: Final = 128
METRICS: Final = frozenset((b"L2", b"IP", b"COSINE"))
#: Vectors in a block, and the default and the highest TRAINING_THRESHOLD.
BLOCK: Final = 1024
USUAL_TRAINING: Final = 10 * BLOCK
MAX_TRAINING: Final = 100 * BLOCK
#: Larger numbers in options count as this one.  Sums of a few of them still fit 64 bits.
MAX_COUNT: Final = 1 << 60
#: A longer time of TEMPORARY counts as this one, which fits 63 bits in milliseconds.
MAX_TEMPORARY_S: Final = 1 << 53

_NOT_CONVERTED: Final = b"Could not convert argument to expected type"
_NO_ARGUMENT: Final = b"Expected an argument, but none provided"
_OUT_OF_BOUNDS: Final = b"Value is outside acceptable bounds"


class ArgumentReader:
    """The arguments of a command, read one by one."""

    def __init__(self, words: list[bytes], at: int) -> None:
        self.words = words
        self.at = at

    def left(self) -> int:
        return len(self.words) - self.at

    def peek(self) -> bytes:
        """The next argument in upper case; empty at the end."""
        return self.words[self.at].upper() if self.at < len(self.words) else b""

    def next(self) -> bytes:
        word = self.words[self.at]
        self.at += 1
        return word

    def take(self, word: bytes) -> bool:
        """Skip the next argument if it is `word`; returns whether it was."""
        if self.at < len(self.words) and self.words[self.at].upper() == word:
            self.at += 1
            return True
        return False

    def argument(self, of: bytes) -> bytes:
        if self.left() == 0:
            raise _bad(of, _NO_ARGUMENT)
        return self.next()

    def count(self, of: bytes, least: int = 0) -> int:
        """Read a whole number that is at least `least`."""
        text = self.argument(of)
        try:
            number = int(text)
        except ValueError:
            raise _bad(of, _NOT_CONVERTED) from None
        if number < least:
            raise _bad(of, _OUT_OF_BOUNDS)
        return min(number, MAX_COUNT)

    def size(self, of: bytes, least: int) -> int:
        """The same for a size of a data structure, which is refused if it is that large."""
        number = self.count(of, least)
        if number == MAX_COUNT:
            raise _bad(of, _NOT_CONVERTED)
        return number

    def several(self, of: bytes) -> list[bytes]:
        """Read a count and that many arguments."""
        count = self.count(of)
        if count > self.left():
            raise _bad(of, _NO_ARGUMENT)
        found = self.words[self.at : self.at + count]
        self.at += count
        return found


def _bad(what: bytes, why: bytes) -> ReplyError:
    return search_error(Code.PARSE_ARGS, b"Bad arguments for " + what + b": " + why)


def parse_definition(name: bytes, options: list[bytes]) -> Definition:
    """Parse `options`, the arguments of FT.CREATE after the index name.  Raises an error reply."""
    definition = Definition(name)
    words = ArgumentReader(options, 0)
    while not words.take(b"SCHEMA"):
        if words.left() == 0:
            raise search_error(Code.PARSE_ARGS, b"No schema found")
        _parse_option(definition, words)
    if words.left() == 0:
        raise search_error(Code.PARSE_ARGS, b"Fields arguments are missing")
    while words.left() > 0:
        add_new_field(definition, parse_field(words))
    return definition


def _parse_option(definition: Definition, words: ArgumentReader) -> None:
    written = words.next()
    option = written.upper()
    if option == b"ON":
        kind = words.argument(b"ON")
        if kind.upper() not in (b"HASH", b"JSON"):
            raise search_error(Code.ADD_ARGS, b"Invalid rule type: " + kind)
        definition.on_json = kind.upper() == b"JSON"
    elif option == b"PREFIX":
        definition.prefixes = words.several(b"PREFIX") or [b""]
        definition.starts = tuple(definition.prefixes)
    elif option == b"FILTER":
        definition.filter = words.argument(b"FILTER")
        DocumentFilter(definition.filter)
    elif option == b"LANGUAGE":
        definition.language = words.argument(b"LANGUAGE").lower()
        definition.has_language = True
        if definition.language not in LANGUAGES:
            raise search_error(Code.ADD_ARGS, b"Invalid language")
    elif option == b"LANGUAGE_FIELD":
        definition.language_field = words.argument(b"LANGUAGE_FIELD")
    elif option == b"SCORE":
        definition.score = _score(words.argument(b"SCORE"))
    elif option == b"SCORE_FIELD":
        definition.score_field = words.argument(b"SCORE_FIELD")
    elif option == b"PAYLOAD_FIELD":
        definition.payload_field = words.argument(b"PAYLOAD_FIELD")
    elif option == b"TEMPORARY":
        definition.temporary_seconds = min(words.count(b"TEMPORARY"), MAX_TEMPORARY_S)
    elif option == b"STOPWORDS":
        definition.stopwords = frozenset([word.lower() for word in words.several(b"STOPWORDS")])
    elif option == b"INDEXALL":
        choice = words.argument(b"INDEXALL").upper()
        definition.indexes_all = choice == b"ENABLE"
        if choice not in (b"ENABLE", b"DISABLE"):
            raise search_error(Code.ADD_ARGS, b"Invalid argument for `INDEXALL`, use ENABLE or DISABLE")
    elif option == b"MAXTEXTFIELDS":
        definition.max_text_fields = True
    elif option == b"NOOFFSETS":
        definition.no_offsets = definition.no_highlight = True
    elif option == b"NOHL":
        definition.no_highlight = True
    elif option == b"NOFIELDS":
        definition.no_fields = True
    elif option == b"NOFREQS":
        definition.no_frequencies = True
    elif option == b"SKIPINITIALSCAN":
        definition.skip_initial_scan = True
    elif option not in (b"ASYNC", b"NOSCOREIDX"):
        raise search_error(Code.ARG_UNRECOGNIZED, b"Unknown argument `" + written + b"`")


def _score(text: bytes) -> float:
    try:
        score = float(text)
    except ValueError:
        score = -1.0
    if not 0.0 <= score <= 1.0:
        raise search_error(Code.ADD_ARGS, b"Invalid score")
    return score


def add_new_field(definition: Definition, field: Field) -> None:
    """Add a field to the schema.  Raises an error reply if its name is taken or there are too many fields."""
    if definition.field(field.name) is not None:
        raise search_error(Code.QUERY_BAD, b"Duplicate field in schema - " + field.name)
    if len(definition.fields) >= MAX_FIELDS:
        raise search_error(Code.LIMIT_OVER, b"Schema is limited to %d fields" % MAX_FIELDS)
    if field.kind is FieldType.TEXT and len(definition.text_fields) >= MAX_TEXT_FIELDS:
        raise search_error(Code.LIMIT_OVER, b"Schema is limited to %d TEXT fields" % MAX_TEXT_FIELDS)
    if definition.on_json and field.is_sortable:
        field.keeps_case = True
    definition.add_field(field)


def parse_field(words: ArgumentReader) -> Field:
    """Parse `path [AS name] TYPE options`."""
    path = words.next()
    name = path
    if words.take(b"AS"):
        if words.left() == 0:
            raise search_error(Code.PARSE_ARGS, b"AS requires an argument")
        name = words.next()
    if words.left() == 0:
        raise search_error(Code.PARSE_ARGS, b"Field `" + name + b"` does not have a type")
    kind = words.peek()
    if kind not in FIELD_TYPES:
        raise search_error(Code.PARSE_ARGS, b"Invalid field type for field `" + name + b"`")
    words.next()
    field = Field(path, name, FIELD_TYPES[kind])
    if field.kind is FieldType.VECTOR:
        field.vector = _parse_vector(words)
        field.index_missing = words.take(b"INDEXMISSING")
        return field
    if field.kind is FieldType.GEOSHAPE:
        if words.peek() in (b"FLAT", b"SPHERICAL"):
            field.coordinates = words.next().upper()
    else:
        while _parse_field_option(field, words):
            pass
    while True:
        if words.take(b"SORTABLE"):
            field.is_sortable = field.kind is not FieldType.GEOSHAPE
            field.keeps_case = (
                words.take(b"UNF") or field.case_sensitive or field.kind in (FieldType.NUMERIC, FieldType.GEO)
            )
        elif words.take(b"NOINDEX"):
            field.no_index = True
        elif words.take(b"INDEXMISSING"):
            field.index_missing = True
        elif field.kind in (FieldType.TEXT, FieldType.TAG) and words.take(b"INDEXEMPTY"):
            field.index_empty = True
        else:
            return field


def _parse_field_option(field: Field, words: ArgumentReader) -> bool:
    """Parse INDEXMISSING, or one option of a text or tag field; returns whether there was one."""
    if words.take(b"INDEXMISSING"):
        field.index_missing = True
        return True
    if field.kind not in (FieldType.TEXT, FieldType.TAG):
        return False
    if words.take(b"WITHSUFFIXTRIE"):
        field.suffix_trie = True
    elif words.take(b"INDEXEMPTY"):
        field.index_empty = True
    elif field.kind is FieldType.TEXT and words.take(b"NOSTEM"):
        field.no_stem = True
    elif field.kind is FieldType.TEXT and words.take(b"WEIGHT"):
        try:
            field.weight = float(words.argument(b"weight"))
            if math.isinf(field.weight):
                raise ValueError
        except ValueError:
            raise _bad(b"weight", _NOT_CONVERTED) from None
    elif field.kind is FieldType.TEXT and words.take(b"PHONETIC"):
        if words.left() == 0:
            raise search_error(Code.PARSE_ARGS, b"PHONETIC requires an argument")
        field.phonetic = words.next().lower()
        if field.phonetic not in PHONETICS:
            raise search_error(
                Code.QUERY_BAD,
                b"Matcher Format: <2 chars algorithm>:<2 chars language>. Support algorithms: double metaphone (dm). "
                b"Supported languages: English (en), French (fr), Portuguese (pt) and Spanish (es)",
            )
    elif field.kind is FieldType.TAG and words.take(b"SEPARATOR"):
        if words.left() == 0:
            raise search_error(Code.PARSE_ARGS, b"SEPARATOR requires an argument")
        field.separator = words.next()
        field.has_own_separator = True
        if len(field.separator) != 1:
            raise search_error(
                Code.PARSE_ARGS, b"Tag separator must be a single character. Got `" + field.separator + b"`"
            )
    elif field.kind is FieldType.TAG and words.take(b"CASESENSITIVE"):
        field.case_sensitive = True
    else:
        return False
    return True


def _parse_vector(words: ArgumentReader) -> VectorOptions:
    algorithm = words.argument(b"vector similarity algorithm").upper()
    if algorithm not in (b"FLAT", b"HNSW", VAMANA):
        raise _bad(b"vector similarity algorithm", b"Unknown argument")
    count = words.count(b"vector similarity number of parameters")
    if count % 2:
        raise search_error(
            Code.PARSE_ARGS,
            b"Bad number of arguments for vector similarity index: got %d but expected even number as algorithm "
            b"parameters (should be submitted as named arguments)" % count,
        )
    if count > words.left() and algorithm == b"HNSW":
        raise _bad(b"vector similarity", b"not enough arguments")
    if count > words.left():
        raise search_error(Code.PARSE_ARGS, b"Expected %d parameters but got %d" % (count, words.left() // 2 * 2))
    options = VectorOptions(algorithm)
    end = words.at + count
    sq8_training = USUAL_TRAINING
    while words.at < end:
        written = words.next()
        name = written.upper()
        of = b"vector similarity %s index `%s`" % (algorithm, name)
        if name == b"TYPE":
            options.data_type = words.next().upper()
            if options.data_type not in ELEMENT_BYTES:
                raise _bad(of, b"Unknown argument")
        elif name == b"DIM":
            options.dimension = words.size(of, 1)
        elif name == b"DISTANCE_METRIC":
            options.metric = words.next().upper()
            if options.metric not in METRICS:
                raise _bad(of, b"Unknown argument")
        elif name == b"INITIAL_CAP":
            words.count(of)
        elif name == b"BLOCK_SIZE" and algorithm == b"FLAT":
            words.count(of, 1)
        elif name == b"M" and algorithm == b"HNSW":
            options.m = words.size(of, 2)
        elif name == b"EF_CONSTRUCTION" and algorithm == b"HNSW":
            options.ef_construction = words.size(of, 1)
        elif name == b"EF_RUNTIME" and algorithm == b"HNSW":
            options.ef_runtime = words.count(of, 1)
        elif name == b"COMPRESSION" and algorithm == b"HNSW":
            options.compression = words.next().upper()
            if options.compression != SQ8:
                raise _bad(of, b"Unknown argument")
        elif name == b"TRAINING_THRESHOLD" and algorithm == b"HNSW":
            options.training_threshold = sq8_training = words.count(of)
        elif algorithm == VAMANA and name in VAMANA_OPTIONS:
            _parse_vamana(options, name, words, of)
        elif name == b"EPSILON" and algorithm != b"FLAT":
            try:
                options.epsilon = float(words.next())
            except ValueError:
                raise _bad(of, _NOT_CONVERTED) from None
        else:
            raise _bad(b"algorithm " + algorithm, written)
    for given, name in (
        (options.data_type, b"TYPE"),
        (options.dimension, b"DIM"),
        (options.metric, b"DISTANCE_METRIC"),
    ):
        if not given:
            raise search_error(
                Code.PARSE_ARGS,
                b"Missing mandatory parameter: cannot create "
                + algorithm
                + b" index without specifying "
                + name
                + b" argument",
            )
    if options.compression == SQ8:
        options.training_threshold = sq8_training
    check_vector(options)
    return options


def check_vector(options: VectorOptions) -> None:
    """Raise an error reply unless an index with these options can be created."""
    if not 1 <= options.dimension <= MAX_DIMENSIONS:
        raise search_error(Code.LIMIT_OVER, b"The DIM of a vector field must be between 1 and %d" % MAX_DIMENSIONS)
    if (options.algorithm == VAMANA or options.compression) and options.data_type not in (b"FLOAT16", b"FLOAT32"):
        raise search_error(Code.PARSE_ARGS, b"Not supported data type is given. Expected: FLOAT16, FLOAT32")
    if options.training_threshold and not options.compression:
        raise search_error(Code.PARSE_ARGS, b"TRAINING_THRESHOLD is irrelevant when compression was not requested")
    if options.training_threshold > MAX_TRAINING:
        raise search_error(Code.PARSE_ARGS, b"Invalid training threshold: cannot exceed %d" % MAX_TRAINING)
    if options.algorithm == VAMANA:
        _check_vamana(options)


#: The options of SVS-VAMANA.  Degree and window sizes set their HNSW counterparts: both use the same graph.
VAMANA_OPTIONS: Final = frozenset(
    b"GRAPH_MAX_DEGREE CONSTRUCTION_WINDOW_SIZE SEARCH_WINDOW_SIZE COMPRESSION TRAINING_THRESHOLD REDUCE".split()
)


def _parse_vamana(options: VectorOptions, name: bytes, words: ArgumentReader, of: bytes) -> None:
    if name == b"COMPRESSION":
        written = words.next()
        known = {each.upper(): each for each in COMPRESSIONS[2:]}
        if written.upper() not in known:
            raise _bad(of, b"Unknown argument")
        options.compression = known[written.upper()]
    elif name == b"GRAPH_MAX_DEGREE":
        options.m = (words.count(of, 1) + 1) // 2
    elif name == b"CONSTRUCTION_WINDOW_SIZE":
        options.ef_construction = words.count(of, 1)
    elif name == b"SEARCH_WINDOW_SIZE":
        options.ef_runtime = words.count(of, 1)
    elif name == b"TRAINING_THRESHOLD":
        options.training_threshold = words.count(of, 1)
        if options.training_threshold < BLOCK:
            text = b"Invalid TRAINING_THRESHOLD: cannot be lower than DEFAULT_BLOCK_SIZE (%d)" % BLOCK
            raise search_error(Code.PARSE_ARGS, text)
    else:
        options.reduced_dimension = words.count(of, 1)


def _check_vamana(options: VectorOptions) -> None:
    if options.reduced_dimension:
        if not options.compression.startswith(b"LeanVec"):
            raise search_error(Code.PARSE_ARGS, b"REDUCE is irrelevant when compression is not of type LeanVec")
        if options.reduced_dimension >= options.dimension:
            raise search_error(Code.PARSE_ARGS, b"REDUCE must be smaller than DIM")
    if options.compression and not options.training_threshold:
        options.training_threshold = USUAL_TRAINING
