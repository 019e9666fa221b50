"""Find the terms that an affix, a pattern or a fuzzy word of a query expands to."""

from typing import Final

from miniredis.modules.search.analysis.tokenizer import lower_case
from miniredis.modules.search.base.ast import Affix, Fuzzy, Node, Pattern, Tags
from miniredis.modules.search.base.long_work import Steps, run_to_end
from miniredis.modules.search.base.schema import Field, FieldType
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.index.fuzzy import FuzzySearch
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.index.term_dictionary import TermDictionary, containing, fitting
from miniredis.modules.search.query.lexer import unescape

#: Terms compared in one step.
TERMS_AT_ONCE: Final = 2000

#: More than any index has, and far from the limit of 64 bits.
MAX_TERMS: Final = 1 << 40
FINAL_SIGMA: Final = "\u03c2".encode()
INNER_SIGMA: Final = "\u03c3".encode()


def in_lower_case(node: Node) -> Node:
    """Put the text in lower case, as words are indexed."""
    if isinstance(node, Affix):
        return Affix(lower_case(unescape(node.text)), node.is_prefix, node.is_suffix)
    return node


def tag_text(field: Field, text: bytes) -> bytes:
    """Convert a tag of a query to the form in which the field's tags are indexed."""
    text = unescape(text)
    return text if field.case_sensitive else lower_case(text)


def tag_node(field: Field, node: Node) -> Node:
    """The same node with its text spelled as the field's tags are."""
    if isinstance(node, Affix):
        return Affix(tag_text(field, node.text), node.is_prefix, node.is_suffix)
    return Pattern(tag_text(field, node.text)) if isinstance(node, Pattern) else node


class TermScan:
    """Finds the terms that match a node, in steps.  `wanted`: the node with its text in the form of the terms."""

    def __init__(self, vocabulary: TermDictionary, are_tags: bool, node: Node, wanted: Node, options: Options) -> None:
        self.node = node
        self.found: list[bytes] = []
        self._vocabulary = vocabulary
        self._are_tags = are_tags
        self._wanted = wanted
        self._options = options

    def run(self) -> Steps:
        """Fill `found`."""
        wanted = self._wanted
        most = self._options.max_expansions
        if isinstance(wanted, Fuzzy):
            fuzzy = FuzzySearch(self._vocabulary, wanted.text, wanted.distance, most)
            self.found = fuzzy.found
            yield from fuzzy.run()
            if not self._options.finds_empty:
                self.found = [term for term in self.found if term]
            return
        terms = self._vocabulary.after(None, TERMS_AT_ONCE)
        while terms:
            self.found += _chosen(terms, self._are_tags, wanted, self._options)
            if len(self.found) > most:
                self.found = self._options.limited(self.found)
                return
            yield
            terms = self._vocabulary.after(terms[-1], TERMS_AT_ONCE)


def scans_of(nodes: list[Node], index: SearchIndex, options: Options) -> list[TermScan]:
    """A `TermScan` for each pattern, fuzzy word and affix among the `special_nodes` of a query; prefixes need none."""
    found: list[TermScan] = []
    for node in nodes:
        if isinstance(node, Tags):
            field = index.definition.field(node.field)
            if field is not None and field.kind is FieldType.TAG:
                for child in node.children:
                    if _looks_at_all(child):
                        vocabulary = index.tags[field.number].vocabulary
                        found.append(
                            TermScan(
                                vocabulary, are_tags=True, node=child, wanted=tag_node(field, child), options=options
                            )
                        )
        elif _looks_at_all(node):
            found.append(
                TermScan(index.terms.vocabulary, are_tags=False, node=node, wanted=in_lower_case(node), options=options)
            )
    return found


def _looks_at_all(node: Node) -> bool:
    """Whether a `TermScan` must find the terms, since they can be anywhere in the vocabulary."""
    return isinstance(node, (Pattern, Fuzzy)) or (isinstance(node, Affix) and not node.is_prefix)


def expansions(vocabulary: TermDictionary, are_tags: bool, node: Node, options: Options) -> list[bytes]:
    """The terms that match an affix, a pattern or a fuzzy word."""
    if isinstance(node, Affix) and node.is_prefix:
        if len(node.text) < options.min_affix:
            return []
        found = vocabulary.beginning(node.text, _one_more(options))
        if node.text.endswith(FINAL_SIGMA):
            found += vocabulary.beginning(_continued(node.text), _one_more(options))
        return options.limited(found)
    scan = TermScan(vocabulary, are_tags, node, node, options)
    run_to_end(scan.run())
    return scan.found


def _continued(text: bytes) -> bytes:
    """How a text that ends with a final sigma is spelled within a longer word."""
    return text.removesuffix(FINAL_SIGMA) + INNER_SIGMA


def _one_more(options: Options) -> int:
    """How many terms to look for, to notice that there are too many."""
    return min(options.max_expansions, MAX_TERMS) + 1


def _chosen(terms: list[bytes], are_tags: bool, node: Node, options: Options) -> list[bytes]:
    """Those of `terms` that match a pattern or an affix."""
    most = _one_more(options)
    if isinstance(node, Affix):
        if len(node.text) < options.min_affix:
            return []
        found = containing(terms, node.text, node.is_suffix, most, are_tags)
        if node.text.endswith(FINAL_SIGMA) and not node.is_suffix:
            return sorted({*found, *containing(terms, _continued(node.text), node.is_suffix, most, are_tags)})
        return found
    assert isinstance(node, Pattern)
    return fitting(terms, node.text, most)
