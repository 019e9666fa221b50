"""`loadmodule` lines that name the shared libraries of Redis's and Valkey's own modules, whose commands are built in.

Before Redis 8, those modules had no directives, only arguments: `loadmodule redisearch.so TIMEOUT 100`.  Each argument
is read as if its directive stood in the place of that line, so the last setting counts and CONFIG REWRITE sees it.
"""

import re
from typing import Final

#: The name of a shared library, without `lib` and the version or platform that may follow it.
_LIBRARY: Final = re.compile(rb"(?:lib)?([^.]*?)(?:[-_]v?\d.*|\..*)?\.(?:so(?:\.\d+)*|dylib|dll)")

#: Libraries -> the prefix of the directives that their arguments set; empty if no argument has an effect here.
_PREFIXES: Final = {
    b"redisearch": "search-",
    b"module-oss": "search-",
    b"redistimeseries": "ts-",
    b"redisbloom": "bf-",
    b"rebloom": "bf-",
    b"rejson": "",
    b"redisjson": "",
    b"vset": "",
    # Valkey's modules
    b"search": "",
    b"json": "",
    b"valkey_bloom": "",
}
#: Redis Stack loads these, too.  They are not built in, but its configuration files should start the server.
LEFT_OUT: Final = (b"rediscompat", b"redisgears")

#: Arguments and options of FT.CONFIG whose directive is not the same name in lower case with hyphens.
SEARCH_NAMES: Final = {
    b"EXTLOAD": "search-ext-load",
    b"FORKGC_SLEEP_BEFORE_EXIT": "search-fork-gc-sleep-before-exit",
    b"FRISOINI": "search-friso-ini",
    b"GCSCANSIZE": "search-gc-scan-size",
    b"MAXAGGREGATERESULTS": "search-max-aggregate-results",
    b"MAXDOCTABLESIZE": "search-max-doctablesize",
    b"MAXPREFIXEXPANSIONS": "search-max-prefix-expansions",
    b"MAXEXPANSIONS": "search-max-expansions",
    b"MAXSEARCHRESULTS": "search-max-search-results",
    b"MINPREFIX": "search-min-prefix",
    b"MINSTEMLEN": "search-min-stem-len",
    b"NOGC": "search-no-gc",
    b"SEARCH_IO_THREADS": "search-io-threads",
    b"SEARCH_THREADS": "search-threads",
}
_OTHER_NAMES: Final = {b"CHUNK_TYPE": "ts-encoding", b"CF_MAX_EXPANSIONS": "cf-max-expansions"}
#: Arguments without a value.
_SWITCHES: Final = b"NOGC NO_MEM_POOLS SAFEMODE CONCURRENT_WRITE_MODE FORK_GC_CLEAN_NUMERIC_EMPTY_NODES".split()
#: Arguments for which Redis 8 has no directive.
_RETIRED: Final = (
    b"SAFEMODE CONCURRENT_WRITE_MODE FORK_GC_CLEAN_NUMERIC_EMPTY_NODES _FORK_GC_CLEAN_NUMERIC_EMPTY_NODES GC_POLICY"
    b" INDEX_THREADS MT_MODE WORKER_THREADS PRIVILEGED_THREADS_NUM PARTITIONS OSS_GLOBAL_PASSWORD MAX_SAMPLE_PER_CHUNK"
).split()


def library_name(path: bytes) -> bytes | None:
    """`rejson` for `/usr/lib/librejson.so`; None if `path` does not name a shared library."""
    found = _LIBRARY.fullmatch(path.replace(b"\\", b"/").rpartition(b"/")[2].lower())
    return None if found is None else found.group(1)


def is_known_library(path: bytes) -> bool:
    """Whether `path` names a library that a configuration may load."""
    name = library_name(path)
    return name is not None and (name in _PREFIXES or name in LEFT_OUT)


def directive_of(argument: bytes, prefix: str) -> str:
    """The directive for the old name `argument` of the module with this prefix."""
    name = argument.upper()
    renamed = (SEARCH_NAMES if prefix == "search-" else _OTHER_NAMES).get(name)
    # A first underscore marks an internal setting, and stays.
    return renamed or prefix + (name[:1] + name[1:].replace(b"_", b"-")).decode("latin-1").lower()


def read_arguments(words: list[bytes]) -> tuple[list[tuple[str, list[bytes]]], list[str]]:
    """Translate a library's path and arguments to directives with their words, and the names of what has no effect."""
    library = library_name(words[0]) or b""
    shown = library.decode("latin-1")
    if library in LEFT_OUT:
        return [], [f"loadmodule {shown}"]
    prefix = _PREFIXES.get(library)
    if prefix is None or len(words) == 1:
        return [], []
    if not prefix:
        return [], [f"the arguments of {shown}"]
    settings: list[tuple[str, list[bytes]]] = []
    ignored: list[str] = []
    at = 1
    while at < len(words):
        name = words[at].upper()
        values = [b"yes"] if name in _SWITCHES else words[at + 1 : at + 2]
        at += 1 if name in _SWITCHES else 2
        if name in _RETIRED:
            ignored.append(f"{name.decode()} of {shown}")
        else:
            settings.append((directive_of(name, prefix), values))
    return settings, ignored
