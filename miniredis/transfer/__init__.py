"""`miniredis import` and `miniredis export`: CSV and JSON Lines files to and from hashes or JSON documents.

An import reads its file twice.  The first pass finds the types of the columns and all that is ambiguous, before
anything is written; the second stores the records.
"""
