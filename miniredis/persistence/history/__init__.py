"""Going back in time: keeping replaced append-only files, and restoring the data of an earlier moment from them."""
