"""The cache of scripts by the SHA1 of their source code.

A limited number of scripts from EVAL is kept; the least recently used ones are evicted.  SCRIPT LOAD keeps a script
until SCRIPT FLUSH.
"""

from typing import Final

from miniredis.keyspace.clock import MemoryCount

#: The limit for scripts from EVAL, as in Valkey.
MAX_EVALUATED: Final = 500


class Script:
    """A cached script; `id` is its number in the sandbox, valid while `is_prepared`."""

    __slots__ = ("bytecode", "flags", "id", "is_loaded", "is_prepared", "sha", "source", "used")

    def __init__(self, sha: bytes, source: bytes, flags: int, script_id: int, bytecode: bytes) -> None:
        self.sha = sha
        self.source = source
        self.flags = flags
        self.id = script_id
        self.bytecode = bytecode
        self.is_prepared = False
        #: Loaded by SCRIPT LOAD: never evicted.
        self.is_loaded = False
        self.used = 0

    def size(self) -> int:
        """The approximate size of the cache entry in bytes."""
        return len(self.source) + len(self.bytecode) + 400


class ScriptCache:
    """Maps SHA1 to scripts."""

    def __init__(self, memory: MemoryCount) -> None:
        self._memory = memory
        self.scripts: dict[bytes, Script] = {}
        #: By source code, because that look-up is faster than computing the SHA1.
        self._by_source: dict[bytes, Script] = {}
        self.evicted = 0
        #: The scripts that came by EVAL and may be evicted, by SHA1.
        self._evaluated: dict[bytes, Script] = {}
        self._tick = 0
        #: The script of the last look-up: comparing its source or its SHA1 is faster than hashing them.
        self._last: Script | None = None

    def get(self, sha: bytes) -> Script | None:
        """Find a script by its SHA1 and record its use."""
        script = self._last
        if script is None or script.sha != sha:
            script = self.scripts.get(sha)
            if script is None and len(sha) == 40:
                script = self.scripts.get(sha.lower())
            self._last = script
        if script is not None:
            self._tick += 1
            script.used = self._tick
        return script

    def find(self, source: bytes) -> Script | None:
        """Find a script by its source code and record its use."""
        script = self._last
        if script is None or script.source != source:
            script = self._last = self._by_source.get(source)
        if script is not None:
            self._tick += 1
            script.used = self._tick
        return script

    def add(self, script: Script) -> list[Script]:
        """Add a script; return the scripts that were evicted."""
        self._tick += 1
        script.used = self._tick
        self._last = None
        self.scripts[script.sha] = script
        self._by_source[script.source] = script
        self._memory.scripts += script.size()
        self._evaluated[script.sha] = script
        gone: list[Script] = []
        while len(self._evaluated) > MAX_EVALUATED:
            oldest = min(self._evaluated.values(), key=_last_use)
            del self.scripts[oldest.sha]
            del self._by_source[oldest.source]
            self._memory.scripts -= oldest.size()
            del self._evaluated[oldest.sha]
            self.evicted += 1
            gone.append(oldest)
        return gone

    def keep(self, script: Script) -> None:
        """Protect a script from eviction, for SCRIPT LOAD."""
        if not script.is_loaded:
            script.is_loaded = True
            self._evaluated.pop(script.sha, None)

    def clear(self) -> list[Script]:
        gone = list(self.scripts.values())
        self.scripts = {}
        self._by_source = {}
        self._last = None
        self._memory.scripts = 0
        self._evaluated = {}
        return gone


def _last_use(script: Script) -> int:
    return script.used
