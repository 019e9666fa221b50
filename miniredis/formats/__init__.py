"""Encoders and decoders without I/O: RDB values and files, AOF records and manifests, LZF, CRC64, listpacks.

Redis and Valkey must be able to read members of sorted sets that expire.  So miniredis stores the times where these
servers ignore them.  A snapshot has the times in an aux field, and a payload has them after the value.  The append-only
file has them in a ZREMRANGEBYLEX with an empty range.  miniredis gives that command its special meaning only when it
loads a file or follows a primary.
"""
