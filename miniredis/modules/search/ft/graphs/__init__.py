"""Keep the graphs of vector fields in a file, so that a start need not build them again."""
