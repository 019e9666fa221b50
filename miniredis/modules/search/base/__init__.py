"""The query tree, the schema, values, and containers that all parts of search use."""
