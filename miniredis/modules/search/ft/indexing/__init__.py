"""Keep the indexes up to date with the keys.

An index makes other writes take a few percent more instructions.  That holds for writes outside its prefixes, and for
the usual writes of strings, lists, sets, sorted sets and streams inside them.  The index checks the key after a write
that may have replaced a document, such as RENAME or SUNIONSTORE, and after writes of module types.

A deleted or evicted document stops counting at once.  Its entries under shared words and numbers are freed in the
background, and later vectors take the place of its vectors.  Each write of a document also takes one or two bytes that
are not counted.  They are freed when the index is dropped or loaded again.

Each index has a queue of long documents.  When the queue holds 200,000 bytes, clients that send more long documents
wait.  So does any write with an argument of over 20,000 bytes to a key of the index.  Other writes wait only if an
earlier write to the same key is waiting.  A waiting write still runs after its client has disconnected.  So give a bulk
loader a timeout in which the server can index one document from each of its connections.  A primary does not wait for
the indexes of its replicas: on a slower replica the queue grows until the next query.
"""
