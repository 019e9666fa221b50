"""`miniredis import` and `miniredis export`: tables and JSON files to and from hashes or JSON documents.

An import reads its file several times, in batches, so that memory does not grow with the file.  All passes but the last
only look: they settle the types of the columns, the keys and the schema, and stop at whatever is ambiguous.

    files        opens and unpacks a file, and names its format
    csv_rows, workbooks -> tables -> columns      rows of texts; those that are data; the type of each column
    headers      finds the header for `tables`
    json_records, parquet                         records that have types already
    sources      gives both kinds the same form: batches of records
    keys, schema, indexes                         the key of a record; a derived schema; the existing ones
    schema_file  the guesses of a dry run in a file, and back
    hash_types   the types of exported hashes, whose values are all texts
    same_index   what an import of an export needs for the same index
    storing      writes the records, through `database`
    piped        the console's import, which reaches its server through pipes

An export reads the keys in order into a temporary file, and `writers` turns that into the chosen format.

Scripts rely on the guesses, so a guess changes only if its result was wrong: tests/transfer/test_recorded.py.
An ambiguous file gets a note that names an option, not a further rule.
"""
