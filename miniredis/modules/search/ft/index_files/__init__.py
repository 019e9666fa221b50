"""Keep the terms of indexes and the graphs of vector fields in files, so that a start need not build them again."""
