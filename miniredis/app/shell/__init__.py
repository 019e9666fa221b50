"""`miniredis shell PATH`: a prompt on an embedded database, for those who have no redis-cli."""
