"""Keep indexes in a file, so that a start need not analyse the documents again."""
