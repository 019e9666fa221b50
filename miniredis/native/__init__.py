"""The modules that are written in C, and the only way to them.  Their source is in the project's folder `native`.

An installation without a C compiler has none of them.  So each function has a twin in Python, or its caller another
way to the same result.  Beside each NAME.c, the stub NAME.pyi lists its functions.

In compiled code, an error reply gets no traceback, and records that live for one command are reused.

A task is written in C if Python would create an object for each of its steps.  These tasks are splitting requests,
writing replies and the lines of INFO, the tables of keys, packed entries of collections, decimal numbers, bits and
registers of strings, distances, sorting by number, snapshots, TLS, and the system calls of the hub.  Tests compare each
function with its twin.

- Replies with many stored strings (such as those of LRANGE, HGETALL, SMEMBERS and XRANGE) are copied directly from
  where the strings are stored.  Scripts, transactions and modules get them as Python objects.
- Scripts call commands by way of native/scripting/lua_bridge.c, which uses the Lua library in lupa: an argument is
  copied once, and Python's lock (the GIL) is held.  While a script runs, other threads get the lock about every
  millisecond.  The bridge also has the usual cases of `cjson`, `cmsgpack`, `struct` and `bit`, and converts between
  tables and replies; errors and rare values go to the twins.

Python's `bytes` and `int` are immutable, but nobody can see an object change that has only one reference.  To allocate
and free one takes about 190 instructions, and a command needs one for each argument, its reply and its time.

- native/resp/spare_bytes.h keeps up to 1,024 arguments and replies of under 128 bytes that a pipeline is done with, and
  fills them with later ones of the same length.  It resets their hash, through a deprecated name.
- native/server/clock.c writes a reading of the clock into the integer of the one before.

tests/resp/test_bytework.py and tests/server/test_clock.py fail if an object changes that is still referenced, or keeps
its old hash.

glibc copies a growing block of memory unless the block has a mapping of its own.  While a long query runs,
native/server/growth.c hooks Python's raw allocator so that growing blocks get such a mapping.  The longest step in the
growth of two lists to a million items falls from 7.8 to 0.6 ms, for which other clients would wait.
tests/app/test_memory.py fails if the hook no longer saves the copies.

`native/defrag` hooks Python's allocators to keep copies out of the memory that is to be returned, and aligns Python's
arenas.  It moves an instance of a compiled class by copying its struct, and reads its attributes by the names in
`__mypyc_attrs__`.  Without that, a server of small values keeps nearly all its memory when three quarters of them are
deleted.  tests/keyspace/test_defrag.py fails if objects stay in place or are not found, or if a command can tell.

Python returns an arena of a megabyte only when it is empty.  native/defrag/arenas.h reads the headers of an arena's
pools, and releases three of the four pages of each free pool.  It does nothing after Python 3.15, or if a header has
another form.  The same test file fails if the pages stay, or if Python cannot use such a pool again.
"""

from importlib import import_module
from types import ModuleType
from typing import Any, Final

#: NAME.c is built as the module _NAME of this package.
MODULES: Final = (
    "bits", "bytework", "clock", "counting", "decimals", "defrag", "digests", "doc_sets", "entries", "filters",
    "growth", "id_maps", "info_lines", "intsets", "item_packs", "json_paths", "json_text", "list_packs", "lua_bridge",
    "lzf", "membership", "plain_values", "positions", "postings", "ranges", "rdb_items", "records", "samples",
    "score_packs", "score_trees", "sockets", "sorting", "terms", "tls", "vectors",
)  # fmt: skip


def native_module(module: str) -> ModuleType | None:
    """The module, or None if it was not built.  A misspelt name raises an error, and does not just cost speed."""
    if module not in MODULES:
        raise LookupError(f"there is no module {module!r} in C")
    try:
        return import_module(f"{__name__}._{module}")
    except ModuleNotFoundError:
        return None


def from_native(module: str, name: str, twin: object) -> Any:
    """A function or class of a module, or `twin` if the module was not built.  A built module must have the name.

    For mypy, tools/native_types.py replaces `Any` by the types of the stub and of the twin.
    """
    found = native_module(module)
    return twin if found is None else getattr(found, name)
