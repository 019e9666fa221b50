"""A whole round of a container's `scan`."""


def scanned(container, count, between=lambda: None):
    """All that the calls return; `between` runs before each call but the first."""
    cursor, found = container.scan(0, count)
    while cursor:
        between()
        cursor, more = container.scan(cursor, count)
        found += more
    return found
