"""Types of values.  They do not depend on keys or clients.

In compiled form, a key is one flat record with its expiry and, up to 2 kB, its string or small value
(native/store/record_chunks.h).  So is a field of a large hash and a member of a large set.  A record takes about 18
bytes beside its text.  A look-up then creates the object, but waits for memory less often.

A hash that OBJECT ENCODING calls a listpack keeps the order of its fields up to 256 kB and 2,048 fields, or 128 fields
without a C compiler.

- *Tables* (datatypes/table.py) hold the keys, and the members of large hashes and sets.  Python's dict has no cursor,
  cannot choose a random member, and copies itself completely when it grows.  A table has one *record* for each key: its
  name, its expiry, the stamp of its last use, and a small value's bytes.  The container is datatypes/records.py; the
  files of `native/store` have drawings of its version in C.  A cursor of SCAN is a position in hash order, which stays
  valid after every change.
- A small value is stored as its *flat form* (datatypes/flat_forms.py), mostly the listpack that an RDB file has for it.
  A lookup makes an object of it, and the table takes the bytes back when nothing refers to that object any more.  So
  never compare values by identity, and keep a value while you change a part of it.  Without a compiler, values stay
  objects.
- Saving and loading copy strings and flat forms between records and the file, without an object.  So a forked child
  shares their memory with the server.  The codec of each type checks flat forms, and handles all other values.
- A small hash or set is one listpack or intset, with the expiries of fields inline (datatypes/item_packs.py); a large
  one is a table, whose records hold the expiries.  Lists and streams consist of blocks of some kB.  A large sorted set
  is a B+ tree whose leaves contain the members, with an index from member to leaf (`native/sorted_sets`).  OBJECT
  ENCODING replies what Redis would use with the same configuration, whatever really stores the value.
- The pending entries of a stream are rows in sorted maps (datatypes/streams/id_maps.py).  A short stream is flat only
  from its loading to its first change, so that XADD does not encode it each time.
- A time series consists of the compressed chunks that an RDB file has for it (modules/timeseries/gorilla.py).  The
  labels of a database's series are indexed as these are stored (modules/timeseries/label_index.py).
- A JSON document is *packed*: it is its compact text, in which commands find and replace nodes
  (modules/json/packing.py).  If that costs too much, the document becomes a tree of Python objects.  Code that changes
  a document gets its nodes from modules/json/documents.py, which unpacks it if necessary and packs a small one again.
- Active expiry finds keys by their time, and so the keys whose fields or members expire (keyspace/volatile_keys.py).  A
  command that names fields or members deletes those of them that have expired, and at most 256 other expired items.  A
  command on a whole collection deletes all its expired items.
"""
