"""Write all index definitions as commands, for an AOF without RDB data and for nodes that join a cluster."""

from typing import Final

from miniredis.modules.search.base.schema import (
    VAMANA,
    Definition,
    Field,
    FieldType,
    VectorOptions,
)
from miniredis.modules.search.ft.catalog import Catalog


def _vector_words(options: VectorOptions) -> list[bytes]:
    words = [b"TYPE", options.data_type, b"DIM", b"%d" % options.dimension, b"DISTANCE_METRIC", options.metric]
    if options.algorithm == b"HNSW":
        words += [b"M", b"%d" % options.m, b"EF_CONSTRUCTION", b"%d" % options.ef_construction]
        words += [b"EF_RUNTIME", b"%d" % options.ef_runtime, b"EPSILON", b"%r" % options.epsilon]
        if options.compression:
            words += [b"COMPRESSION", options.compression, b"TRAINING_THRESHOLD", b"%d" % options.training_threshold]
    elif options.algorithm == VAMANA:
        for name, number in (
            (b"GRAPH_MAX_DEGREE", 2 * options.m),
            (b"CONSTRUCTION_WINDOW_SIZE", options.ef_construction),
            (b"SEARCH_WINDOW_SIZE", options.ef_runtime),
            (b"TRAINING_THRESHOLD", options.training_threshold),
            (b"REDUCE", options.reduced_dimension),
        ):
            if number:
                words += [name, b"%d" % number]
        words += [b"EPSILON", b"%r" % options.epsilon]
        if options.compression:
            words += [b"COMPRESSION", options.compression]
    return [options.algorithm, b"%d" % len(words), *words]


#: A field whose path is one of these words would be read as an option of the field before it.
_OPTIONS: Final = frozenset(
    b"NOSTEM WEIGHT PHONETIC SEPARATOR CASESENSITIVE WITHSUFFIXTRIE".split()
    + b"SORTABLE UNF NOINDEX INDEXEMPTY INDEXMISSING".split()
)


def field_words(field: Field, on_json: bool) -> list[bytes]:
    """The arguments of FT.CREATE for one field."""
    words = [field.path, b"AS", field.name, field.kind.value]
    if field.vector is not None:
        words += _vector_words(field.vector)
    elif field.kind is FieldType.GEOSHAPE:
        words.append(field.coordinates)
    # A file may have options that the type of the field does not take.
    has_words, is_vector = field.kind in (FieldType.TEXT, FieldType.TAG), field.vector is not None
    for name, given in (
        (b"NOSTEM", field.no_stem and field.kind is FieldType.TEXT),
        (b"CASESENSITIVE", field.case_sensitive),
        (b"WITHSUFFIXTRIE", field.suffix_trie and has_words),
    ):
        if given:
            words.append(name)
    if field.kind is FieldType.TEXT:
        words += [b"WEIGHT", b"%r" % field.weight]
        if field.phonetic:
            words += [b"PHONETIC", field.phonetic]
    elif field.kind is FieldType.TAG and (field.has_own_separator or not on_json):
        words += [b"SEPARATOR", field.separator]
    if field.is_sortable and not is_vector:
        words.append(b"SORTABLE")
        if field.keeps_case and has_words:
            words.append(b"UNF")
    for name, given in (
        (b"NOINDEX", field.no_index and not is_vector),
        (b"INDEXEMPTY", field.index_empty and has_words),
        (b"INDEXMISSING", field.index_missing),
    ):
        if given:
            words.append(name)
    return words


def definition_words(definition: Definition) -> list[bytes]:
    """The arguments of FT.CREATE between the index name and SCHEMA."""
    prefixes = definition.prefixes
    words = [b"ON", b"JSON" if definition.on_json else b"HASH", b"PREFIX", b"%d" % len(prefixes), *prefixes]
    if definition.filter:
        words += [b"FILTER", definition.filter]
    if definition.has_language:
        words += [b"LANGUAGE", definition.language]
    for name, text in (
        (b"LANGUAGE_FIELD", definition.language_field),
        (b"SCORE_FIELD", definition.score_field),
        (b"PAYLOAD_FIELD", definition.payload_field),
    ):
        if text:
            words += [name, text]
    words += [b"SCORE", b"%r" % definition.score]
    if definition.temporary_seconds:
        words += [b"TEMPORARY", b"%d" % definition.temporary_seconds]
    if definition.stopwords is not None:
        words += [b"STOPWORDS", b"%d" % len(definition.stopwords), *sorted(definition.stopwords)]
    for name, given in (
        (b"MAXTEXTFIELDS", definition.max_text_fields),
        (b"NOOFFSETS", definition.no_offsets),
        (b"NOHL", definition.no_highlight),
        (b"NOFIELDS", definition.no_fields),
        (b"NOFREQS", definition.no_frequencies),
    ):
        if given:
            words.append(name)
    return [*words, b"INDEXALL", b"ENABLE"] if definition.indexes_all else words


def creation_commands(name: bytes, options: list[bytes], fields: list[list[bytes]]) -> list[list[bytes]]:
    """The commands that create an index from the results of `definition_words` and `field_words`."""
    commands = [[b"FT.CREATE", name, *options, b"SCHEMA"]]
    for number, words in enumerate(fields):
        if number > 0 and words[0].upper() in _OPTIONS:
            commands.append([b"FT.ALTER", name, b"SCHEMA", b"ADD"])
        commands[-1] += words
    return commands


def synonym_commands(name: bytes, synonyms: list[tuple[bytes, bytes]]) -> list[list[bytes]]:
    """The commands that add these pairs of group and word to an index."""
    updates = [[b"FT.SYNUPDATE", name, group, b"SKIPINITIALSCAN", word] for group, word in synonyms]
    if updates:
        del updates[-1][3]  # the last one scans the documents again, with all synonyms
    return updates


def definition_commands(catalog: Catalog) -> list[list[bytes]]:
    """The commands that create all indexes with their aliases and synonyms, and all dictionaries."""
    commands: list[list[bytes]] = []
    for name, entry in catalog.entries.items():
        definition = entry.definition
        fields = [field_words(field, definition.on_json) for field in definition.fields]
        commands += creation_commands(name, definition_words(definition), fields)
        commands += [[b"FT.ALIASADD", alias, name] for alias in entry.aliases]
        synonyms = [(group, word) for word, groups in definition.synonyms.items() for group in groups]
        commands += synonym_commands(name, synonyms)
    commands += [[b"FT.DICTADD", name, *sorted(terms)] for name, terms in catalog.dictionaries.items()]
    return commands
