"""The index: postings, term dictionary, document table, and numeric, shape and vector fields.

With the C modules, a vector of 512 bytes or more is stored once, for the hash and the index together; its memory counts
for the key.  The index keeps a copy of its own in these cases:

- The vector consists of integers, or of 16-bit floats with COSINE.
- The vector has up to 2 kB, and its hash has a longer value or very many fields.
- The field has `SQ8`.  So `SQ8` saves memory for JSON documents, but not for a hash that could share its vector.
"""
