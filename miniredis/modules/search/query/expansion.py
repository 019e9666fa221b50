"""Query expansion: adds stems, synonyms and phonetic codes to the words of a query."""

from typing import Final

from miniredis.modules.search.analysis.phonetic import shared_phonetic
from miniredis.modules.search.analysis.tokenizer import STEM_MARK, SYNONYM_MARK, Stemmer
from miniredis.modules.search.base.ast import ALL_FIELDS, Intersection, Node, Tags, Union, Word
from miniredis.modules.search.base.errors import Code, search_error
from miniredis.modules.search.base.long_work import Steps, run_to_end
from miniredis.modules.search.base.schema import Definition

#: Nodes that are examined in one step.
NODES_AT_ONCE: Final = 500
#: The values of the option EXPANDER: all expansions, or one kind.  Any other name gives none.
EVERY_KIND: Final = b"DEFAULT"
STEMS: Final = b"SBSTEM"
SYNONYMS: Final = b"SYNONYM"
SOUNDS: Final = b"PHONETIC"


def expanded(tree: Node, stemmer: Stemmer, definition: Definition) -> Node:
    """The tree after `expand`, without a pause."""
    roots = [tree]
    run_to_end(expand(roots, stemmer, definition))
    return roots[0]


def expand(roots: list[Node], stemmer: Stemmer, definition: Definition, expander: bytes = EVERY_KIND) -> Steps:
    """Replace each word in or below `roots` that has expansions by a union of them.  Raises an error reply.

    Words in exact phrases, and tags, stay as they are.
    """
    waiting = [roots]
    examined = 0
    while waiting:
        nodes = waiting.pop()
        for at in range(len(nodes)):
            node = nodes[at]
            if isinstance(node, Word):
                if not node.is_verbatim and node.text:
                    nodes[at] = _with_stems(node, stemmer, definition, expander)
            elif node.children and not (isinstance(node, Tags) or (isinstance(node, Intersection) and node.exact)):
                waiting.append(node.children)
            examined += 1
            if examined % NODES_AT_ONCE == 0:
                yield


def _with_stems(word: Word, stemmer: Stemmer, definition: Definition, expander: bytes) -> Node:
    mask = word.mask
    if mask != ALL_FIELDS:
        for field in definition.text_fields:
            if field.no_stem:
                mask &= ~(1 << field.text_number)
    children: list[Node] = [word]
    is_phonetic = any(field.phonetic and word.mask >> field.text_number & 1 for field in definition.text_fields)
    if word.phonetic is not None and not is_phonetic:
        raise search_error(Code.QUERY_BAD, b"field does not support phonetics")
    has_sounds = expander in (EVERY_KIND, SOUNDS) and len(word.text) >= definition.analysis.min_phonetic
    if is_phonetic and word.phonetic is not False and has_sounds:
        code = shared_phonetic().term(word.text)
        if code:
            children.append(Word(code, is_verbatim=True))
    if definition.synonyms and expander in (EVERY_KIND, SYNONYMS):
        for group in definition.synonyms.get(word.text, []):
            children.append(Word(SYNONYM_MARK + group, is_verbatim=True))
    first_stem = len(children)
    if expander in (EVERY_KIND, STEMS) and (mask or not word.mask):  # not if all its fields have NOSTEM
        stem = stemmer.query_stem(word.text)
        children.append(Word(STEM_MARK + stem, is_verbatim=True))
        if stem != word.text:
            children.append(Word(stem, is_verbatim=True))
    if len(children) == 1:
        return word
    for at in range(1, len(children)):
        child = children[at]
        assert isinstance(child, Word)
        child.mask = word.mask if at < first_stem else mask
        child.expanded = True
    either = Union(children)
    either.mask = word.mask
    return either
