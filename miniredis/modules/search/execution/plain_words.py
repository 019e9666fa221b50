"""Count and weigh the words of plain texts, and make their iterators.

A word that documents repeat is more often their topic than a word that is spread evenly: Church and Gale, "Inverse
document frequency: a measure of deviations from Poisson" (1995).  So the weight of a word grows with its mean frequency
in the documents that have it, as in the model I(n)B2 of Amati and van Rijsbergen, "Probabilistic models of information
retrieval based on measuring the divergence from randomness" (2002).  Departure: the factor is the square root of that
mean, since the whole mean overrates the words of lists and program code.
"""

import math
from typing import Final

from miniredis.modules.search.analysis.tokenizer import STEM_MARK
from miniredis.modules.search.analysis.word_parts import BARE_MARK, marked_as_bare
from miniredis.modules.search.base.ast import ALL_FIELDS, Forms, Node, PlainText
from miniredis.modules.search.base.long_work import Steps, run_to_end
from miniredis.modules.search.execution.combined_iterators import IntersectionIterator, UnionIterator
from miniredis.modules.search.execution.iterators import WORK_AT_ONCE, Budget, DocIterator
from miniredis.modules.search.execution.matcher import matcher_of
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.execution.scoring import Scorer, Similarity
from miniredis.modules.search.execution.word_forms import FormIterator, FormsIterator, LetterIterator
from miniredis.modules.search.index.form_counts import FormCount
from miniredis.modules.search.index.search_index import SearchIndex

#: Words that are counted in one step, unless they are frequent.
WORDS_AT_ONCE: Final = 20
#: Documents that are counted in one step without C.
DOCUMENTS_AT_ONCE: Final = 300
#: The share of a word's weight for its very spelling, where documents also have it with other accents.
SPELLING_SHARE: Final = 0.1
#: The share for its forms with any accents.  People leave them out in queries and in documents alike.
ANY_ACCENTS_SHARE: Final = 0.85
#: Of that share, the part for other accents than those that were typed.  They mostly make another word.
OTHER_ACCENTS_SHARE: Final = 0.4
#: The scorers for which repeated words weigh more.
BM25_SCORERS: Final = (Scorer.BM25_STANDARD, Scorer.BM25_NORM, Scorer.BM25_TANH)
_WITHOUT_SCORES: Final = Similarity(Scorer.DOCSCORE, 1.0)


class PlainWords:
    """The `Forms` nodes of one query."""

    def __init__(self, index: SearchIndex, options: Options, budget: Budget) -> None:
        self._index = index
        self._options = options
        self._budget = budget
        self._documents = index.documents.size()
        self._sources = [index.terms, index.parts] if index.parts.size() else [index.terms]
        self._has_accents = len(index.parts.vocabulary.beginning(BARE_MARK, 1)) > 0
        fields = index.definition.text_fields
        self._every_field: int = (1 << len(fields)) - 1
        gains = [field.gain(is_stem=False) for field in fields]
        #: The gains of the text fields; empty if stored frequencies are the numbers of occurrences.
        self._gains: list[int] = [] if index.definition.no_frequencies or max(gains, default=1) == 1 else gains
        #: By the id() of the node.
        self._counts: dict[int, FormCount] = {}
        #: By the id() of a node: the terms that share its weight.
        self._shares: dict[int, list[Forms]] = {}

    def words_of(self, text: PlainText) -> list[Node]:
        words = list(text.children)
        if self._has_accents:
            words.extend(text.stopwords.values())
        return words

    def count(self, nodes: list[Node]) -> Steps:
        """Count the occurrences of some words."""
        changes = self._index.documents.changes
        for at, whole in enumerate(nodes, 1):
            assert isinstance(whole, Forms)
            shares = self._share_out(whole) if self._has_accents or whole.bare is not None else [whole]
            for node in shares:
                key = self._key(node)
                count = self._index.form_counts.get(key, changes)
                if count is None:
                    count = FormCount()
                    word = self._forms(node)
                    if word is not None:
                        yield from self._count_word(word, count)
                        self._index.form_counts.put(key, changes, count)
                self._counts[id(node)] = count
            self._shares[id(whole)] = shares
            if at % WORDS_AT_ONCE == 0:
                yield

    def _share_out(self, word: Forms) -> list[Forms]:
        """A word that documents have with other accents scores as up to four terms, each a subset of the next.

        They are its spelling, its forms, its forms without accents too, and its forms with any accents.  So a closer
        match scores higher.
        """
        bare = word.bare or word
        unaccented, loose = Forms(word.text), Forms(word.text)
        for term, mask in bare.disjoint.items():
            unaccented.add_disjoint(term, mask)
            loose.add_disjoint(term, mask)
            loose.add_disjoint(marked_as_bare(term), mask)
        for term, mask in bare.overlapping.items():
            unaccented.add_overlapping(term, mask)
            loose.add_overlapping(term, mask)
            loose.add_overlapping(marked_as_bare(term), mask)
        loose.add_overlapping(BARE_MARK + BARE_MARK + bare.text, word.mask)
        own = {**word.disjoint, **word.overlapping}
        if not self._adds_terms(loose, own):
            return [word]
        forms, spelling = Forms(word.text), Forms(word.text)
        forms.disjoint, forms.overlapping = word.disjoint, word.overlapping
        spelling.add_disjoint(word.text, word.mask)
        for term, mask in own.items():
            unaccented.add_overlapping(term, mask)
            loose.add_overlapping(term, mask)
        loose.weight = word.weight * (ANY_ACCENTS_SHARE if bare.text == word.text else OTHER_ACCENTS_SHARE)
        shares = [forms, loose]
        if bare.text != word.text and self._adds_terms(unaccented, own):
            unaccented.weight = word.weight * ANY_ACCENTS_SHARE - loose.weight
            shares.insert(1, unaccented)
        if self._adds_terms(forms, {word.text: word.mask}):
            spelling.weight = word.weight * SPELLING_SHARE
            shares.insert(0, spelling)
        forms.weight = word.weight - sum([each.weight for each in shares if each is not forms])
        return shares

    def _adds_terms(self, node: Forms, known: dict[bytes, int]) -> bool:
        return any(term not in known and self._is_present(term) for term in [*node.disjoint, *node.overlapping])

    def _is_present(self, term: bytes) -> bool:
        return any(source.present(term) is not None for source in self._sources)

    def _key(self, node: Forms) -> bytes:
        """The terms and their fields.  No term has a line break."""
        parts = [b"%d %d" % (self._options.mask, len(node.disjoint))]
        for terms in (node.disjoint, node.overlapping):
            for term, mask in terms.items():
                parts.append(term if mask == ALL_FIELDS else b"%b\n\n%d" % (term, mask))
        return b"\n".join(parts)

    def _count_word(self, word: FormsIterator, count: FormCount) -> Steps:
        documents = self._index.documents
        last = documents.last_shown
        for form in word.forms:
            form.gains = [1] * len(self._gains)
        matcher = matcher_of(word, _WITHOUT_SCORES, documents, last)
        if matcher is not None:
            matcher.tally(count)
            while not matcher.is_over():
                yield
                matcher.tally(count)
            if count.documents > WORK_AT_ONCE:
                yield
            return
        passed = 0
        number = word.seek(1)
        while number <= last:
            is_match = number == word.current
            if is_match:
                if documents.alive[number]:
                    frequency = word.frequency()
                    count.documents += 1
                    count.occurrences += frequency
                    count.needs_overlapping = count.needs_overlapping or frequency > word.disjoint_frequency()
                number += 1
            passed += 1
            if not is_match or passed % DOCUMENTS_AT_ONCE == 0:
                yield
                self._budget.left = WORK_AT_ONCE
            number = word.seek(number)

    def iterator(self, node: Forms) -> DocIterator | None:
        """None if no document has the word."""
        if id(node) not in self._shares:
            run_to_end(self.count([node]))
        shares = self._shares[id(node)]
        if len(shares) == 1 and not node.letters:
            return self._term(node)
        found: list[DocIterator] = [term for each in shares if (term := self._term(each)) is not None]
        dotted = self._dotted(node, self._counts[id(shares[-1])].documents) if node.letters else None
        if dotted is not None:
            found.append(dotted)
        if len(found) <= 1:
            return found[0] if found else None
        union = UnionIterator(found, 1.0, first_only=False)
        union.has_word_distance = False
        return union

    def _dotted(self, node: Forms, with_word: int) -> DocIterator | None:
        """The letters of an abbreviation in a row.  Together they score as the word, if any document has that."""
        letters: list[DocIterator] = []
        mask = node.mask & self._options.mask
        for term in node.letters:
            postings = self._index.terms.present(term)
            if postings is None or not mask:
                return None
            letter = LetterIterator(term, postings, mask, self._documents, self._budget)
            letter.with_word = with_word or letter.with_word
            letters.append(letter)
        weight = node.weight * node.letters_share / len(letters)
        return IntersectionIterator(letters, weight, 0, in_order=True, budget=self._budget)

    def _term(self, node: Forms) -> FormsIterator | None:
        count = self._counts[id(node)]
        word = self._forms(node) if count.documents else None
        if word is None:
            return None
        word.with_word = count.documents
        if self._options.scorer in BM25_SCORERS:
            word.weight *= math.sqrt(count.occurrences / count.documents)
        if word.disjoint and not count.needs_overlapping:
            word.forms = word.forms[: word.disjoint]  # usually the stem covers the word itself
        for form in word.forms:
            if self._gains and form.term.startswith(STEM_MARK):
                form.gains = self._gains  # stems are stored with a part of their field's weight
        return word

    def _forms(self, node: Forms) -> FormsIterator | None:
        forms: list[FormIterator] = []
        self._add_present(node.disjoint, forms)
        disjoint = len(forms)
        self._add_present(node.overlapping, forms)
        return FormsIterator(node.text, forms, disjoint, node.weight, self._documents) if forms else None

    def _add_present(self, terms: dict[bytes, int], forms: list[FormIterator]) -> None:
        for source in self._sources:
            for term, its_fields in terms.items():
                postings = source.present(term)
                mask = its_fields & self._options.mask & self._every_field
                if postings is not None and mask:
                    mask = ALL_FIELDS if mask == self._every_field else mask  # then no posting's fields are read
                    forms.append(FormIterator(term, postings, mask, self._documents, self._budget))
