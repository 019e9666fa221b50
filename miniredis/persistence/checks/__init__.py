"""The programs that check and repair files without a server: miniredis-check-rdb and miniredis-check-aof."""
