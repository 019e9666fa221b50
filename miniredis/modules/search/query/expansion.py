"""Query expansion: adds stems, synonyms and phonetic codes to the words of a query."""

from __future__ import annotations

from typing import Final

from miniredis.modules.search.analysis.phonetic import shared_phonetic
from miniredis.modules.search.analysis.tokenizer import STEM_MARK, SYNONYM_MARK, Stemmer
from miniredis.modules.search.base.ast import ALL_FIELDS, Intersection, Node, Union, Word
from miniredis.modules.search.base.schema import Definition
from miniredis.resp.errors import ReplyError

#: Nodes that are examined in one step.
NODES_AT_ONCE: Final = 500


def expanded(tree: Node, stemmer: Stemmer, definition: Definition) -> Node:
    """Replace each word that has expansions by a union of them; see `Expansion`."""
    expansion = Expansion(tree, stemmer, definition)
    while expansion.step():
        pass
    return expansion.tree()


class Expansion:
    """Replaces each word of a tree that has expansions by a union of them, in steps.

    Words in exact phrases, after `-` or `~`, and in the filter of a KNN query stay as they are.
    """

    def __init__(self, tree: Node, stemmer: Stemmer, definition: Definition) -> None:
        self._stemmer = stemmer
        self._definition = definition
        self._whole: list[Node] = [tree]
        #: Lists of nodes to examine; `_at` is the place in the last one.
        self._lists: list[list[Node]] = [self._whole]
        self._at: int = 0

    def step(self) -> bool:
        """Examine some nodes; returns whether there are more.  Raises an error reply."""
        left = NODES_AT_ONCE
        while self._lists:
            nodes = self._lists[-1]
            end = min(self._at + left, len(nodes))
            left -= end - self._at + 1
            found: list[list[Node]] = []
            for at in range(self._at, end):
                node = nodes[at]
                if isinstance(node, Word):
                    if not node.is_verbatim and node.text:
                        nodes[at] = _with_stems(node, self._stemmer, self._definition)
                elif isinstance(node, Union) or (isinstance(node, Intersection) and not node.exact):
                    found.append(node.children)
            self._at = end
            if end == len(nodes):
                self._lists.pop()
                self._at = 0
            self._lists[:0] = found
            if left <= 0:
                break
        return len(self._lists) > 0

    def tree(self) -> Node:
        """The result, after the last step."""
        return self._whole[0]


def _with_stems(word: Word, stemmer: Stemmer, definition: Definition) -> Node:
    mask = word.mask
    if mask != ALL_FIELDS:
        for field in definition.text_fields:
            if field.no_stem:
                mask &= ~(1 << field.text_number)
    children: list[Node] = [word]
    phonetic_fields = [
        field for field in definition.text_fields if field.phonetic and word.mask >> field.text_number & 1
    ]
    if word.phonetic >= 0 and not phonetic_fields:
        raise ReplyError(b"field does not support phonetics")
    if phonetic_fields and word.phonetic != 0:
        code = shared_phonetic().term(word.text)
        if code:
            children.append(Word(code, True))
    for group in definition.synonyms.get(word.text, []):
        children.append(Word(SYNONYM_MARK + group, True))
    stem = stemmer.query_stem(word.text)
    children.append(Word(STEM_MARK + stem, True))
    if stem != word.text:
        children.append(Word(stem, True))
    for child in children[1:]:
        assert isinstance(child, Word)
        child.mask = mask
        child.expanded = True
    either = Union(children)
    either.mask = word.mask
    return either
