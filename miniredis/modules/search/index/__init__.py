"""The index: postings, term dictionary, document table, and numeric, shape and vector fields."""
