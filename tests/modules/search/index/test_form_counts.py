"""The cache of the counts of words."""

from miniredis.modules.search.index.form_counts import MAX_COUNTS, FormCount, FormCounts


def test_a_full_cache_keeps_the_frequent_words() -> None:
    counts = FormCounts()
    for documents in range(3 * MAX_COUNTS, 0, -1):
        count = FormCount()
        count.documents = documents
        counts.put(b"%d" % documents, 0, count)
    kept = [documents for documents in range(3 * MAX_COUNTS + 1) if counts.get(b"%d" % documents, 0)]
    assert len(kept) <= MAX_COUNTS
    assert kept[-100:] == list(range(3 * MAX_COUNTS - 99, 3 * MAX_COUNTS + 1))


def test_a_count_that_began_before_a_change_is_not_kept() -> None:
    counts = FormCounts()
    assert counts.get(b"other", 1) is None
    counts.put(b"word", 0, FormCount())
    assert counts.get(b"word", 1) is None
