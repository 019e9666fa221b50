"""Damages the files of a stopped spare server, and repairs them as the manual says.

A repair may lose only what the damage has hit, and it must name that.  The check without options changes nothing.
"""

from pathlib import Path

from miniredis.persistence.checks import check_aof
from miniredis.persistence.checks.segment_repair import LOST_ELEMENT
from miniredis.resp.quoting import quote
from simulation.contents import ABSENT, differences
from simulation.conversions import Conversion


class Repair(Conversion):
    def steps(self) -> list:
        return [self.tear_log, self.lose_manifest] + [self.damage_segments] * 4 * bool(self.machine.store().segments)

    def _files(self, pattern: str) -> list[Path]:
        return sorted(Path(self.machine.disk.folder, self.machine.engine.config.string("appenddirname")).glob(pattern))

    def _check(self, manifest: Path, *options: str) -> tuple[int, str]:
        """The exit status and the output of miniredis-check-aof."""
        before, lines = {path: path.read_bytes() for path in self._files("*")}, []
        status = check_aof.run([*options, str(manifest)], lines.append)
        for line in lines:
            self.world.tell("operator", line.replace(self.world.folder, ""))
        is_unchanged = before == {path: path.read_bytes() for path in self._files("*")}
        self.world.require(options or is_unchanged, f"A check changes the files of {self.machine}")
        return status, "\n".join(lines)

    async def _stop_whole(self) -> Path:
        """Returns the manifest."""
        await self.stop()
        [manifest] = self._files("*.manifest")
        status, text = self._check(manifest)
        self.world.require(status == 0, f"The check finds damage in the whole files of {self.machine}: {text}")
        return manifest

    def _fix(self, manifest: Path) -> str:
        status, text = self._check(manifest, "--fix")
        self.world.require(status == 0 and self._check(manifest)[0] == 0, f"The repair fails: {text}")
        return text

    async def tear_log(self) -> None:
        """The log ends with a part of a command, or with the zeros of a power cut."""
        await self.mark()
        log = self.machine.engine.replying.log_buffer
        manifest = await self._stop_whole()
        path = Path(self.machine.disk.folder, log.path)  # a checkpoint may have begun a new file during the stop
        whole = self.chance.choice([b"", b"*1\r\n$5\r\nMULTI\r\n"]) + b"*2\r\n$3\r\nDEL\r\n$9\r\n{a}marker\r\n"
        with path.open("ab") as file:
            file.write(whole[: self.chance.randrange(1, len(whole))] + bytes(self.chance.choice([0, 0, 700])))
        if self.chance.random() < 0.7:
            self._fix(manifest)
        await self.start()
        await self.mark()
        await self.restart()

    async def lose_manifest(self) -> None:
        """A repair without --force loses nothing.  It may refuse only if it would have to guess."""
        await self.mark()
        manifest = await self._stop_whole()
        text = manifest.read_bytes()
        manifest.unlink()
        if (left := self.chance.choice([None, b"", text.replace(b"file ", b"fild ", 1)])) is not None:
            manifest.write_bytes(left)
        status, output = self._check(manifest, "--fix")
        if status != 0:
            self.world.require("--force" in output and not self._files("*.spare"), f"The repair fails: {output}")
            manifest.write_bytes(text)
        await self.start()
        self.compare()

    async def damage_segments(self) -> None:
        """Some bits change.  The log has no later commands, which could carry a loss to other keys."""
        await self.mark()
        await self.settle()
        await self._order("BGREWRITEAOF")
        await self.world.sleep(0.2)
        manifest = await self._stop_whole()
        listed = manifest.read_text()
        paths = [path for path in self._files("*.seg.aof") if path.name in listed and path.stat().st_size]
        for path in self.chance.sample(paths, min(len(paths), self.chance.choice([1, 1, 3]))):
            self.machine.disk.flip(path, self.chance.randrange(path.stat().st_size))
        self.world.require(not paths or self._check(manifest)[0] == 1, "The check misses a damaged segment")
        text = self._fix(manifest)
        await self.start()
        found, text = self.machine.states(), "\n".join([text, *self.machine.warnings])
        for place in differences(found, self.states, self.world.latest_ms):
            if self._is_named(place, found.get(place, ABSENT), text):
                self.world.reach("a repair drops a value or a page")
                self.states[place] = found.get(place, ABSENT)
        self.compare()
        await self.restart()

    def _is_named(self, place, state: frozenset, text: str) -> bool:
        """Whether the repair or the start has announced this change of a key."""
        if f"key {quote(place[1]).decode()} in database {place[0]} is dropped" in text:
            return not state
        new, old = _elements(state), _elements(self.states.get(place, ABSENT))
        if f"key '{place[1].decode()}' has lost a part" in text:
            rest = iter(old)  # what is left must be unchanged, and in its order
            return not state or (bool(old) and all(each == LOST_ELEMENT or each in rest for each in new))
        is_kept = len(new) == len(old) and all(a in (b, LOST_ELEMENT) for a, b in zip(new, old, strict=True))
        return LOST_ELEMENT.decode() in text and LOST_ELEMENT in new and is_kept


def _elements(state: frozenset) -> tuple:
    """The elements of a list, or the entries of a stream without its groups; none for any other value."""
    for content in (fact[2][1] for fact in state if isinstance(fact[2][1], tuple)):
        if content[:1] == ("list",):
            return content[1:]
        if content[:1] == ("stream",):
            return tuple(each for each in content[4:] if not isinstance(each[0], bytes))
    return ()
