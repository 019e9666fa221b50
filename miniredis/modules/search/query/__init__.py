"""The query language: from the text of a query to its tree, expanded with stems and synonyms."""
