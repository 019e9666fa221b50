"""Files beside the snapshot that hold indexes, so that a start need not build them again."""
