"""An index with enough documents that its work takes many slices.  Its results are compared with a dictionary."""

from pathlib import Path

from miniredis.keyspace.segments.key_list import offset_at
from miniredis.keyspace.segments.segment import LOCATION, slot_of
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.indexing import indexer
from simulation.books import leftover
from simulation.spare import ERR, OK
from simulation.visitor import ANY
from simulation.wire import fields_of

DOCUMENTS = 200
CREATE = "FT.CREATE own PREFIX 1 own: SCHEMA t TEXT n NUMERIC"
#: Long work takes at least so many turns on a machine that is as slow as `Library` makes it.
TURNS = 3


class Library:
    """`words` has the one word of each document that the index must have."""

    def __init__(self, spare) -> None:
        self.spare, self.chance, self.words = spare, spare.chance, {}
        spare.machine.step_s = 3e-4

    async def start(self, documents: int = DOCUMENTS, **settings) -> None:
        await self.spare.start(**{"appendonly": "yes", "hot_memory": 0} | settings)
        await self.spare.order("FLUSHALL", *[self.write(number) for number in range(documents)])
        scans = self.turns(lambda entry: entry.is_scanning())
        wrong = self.turns(lambda entry: entry.is_scanning() != (entry.share_indexed() < 1))
        await self.spare.order(CREATE)
        await self.spare.until(lambda: not self.entry().is_scanning(), "an index is never filled")
        self.spare.require(len(scans) >= TURNS or documents < DOCUMENTS, "an index is filled at once")
        self.spare.require(not wrong, "percent_indexed does not tell whether an index is complete")
        await self.compare()

    def entry(self):
        catalog = self.spare.machine.engine and self.spare.machine.engine.parts.find(Catalog)
        return catalog.entries.get(b"own") if catalog else None

    def turns(self, holds) -> list:
        return self.spare.count_turns(lambda: (entry := self.entry()) is not None and holds(entry))

    def write(self, number: int, length: int = 0) -> list:
        word = self.words[key := b"own:%d" % number] = self.chance.choice(["red", "green"])
        return ["HSET", key, "t", " ".join([word, *[f"w{at % 50}" for at in range(length)]]), "n", number]

    def rename(self, old: int, new: int) -> list:
        self.words[b"own:%d" % new] = self.words.pop(b"own:%d" % old)
        return ["RENAME", f"own:{old}", f"own:{new}"]

    def forget(self, *numbers: int) -> list[bytes]:
        keys = [b"own:%d" % number for number in numbers]
        for key in keys:
            del self.words[key]
        return keys

    async def compare(self) -> None:
        for word in ("red", "green"):
            [(total, *keys)] = await self.spare.order(f"FT.SEARCH own {word} NOCONTENT LIMIT 0 999")
            due = {key for key, each in self.words.items() if each == word}
            self.spare.require((total, {*keys}) == (len(due), due), f"{word} finds {total}; wrong: {due ^ {*keys}}")

    async def end(self) -> None:
        await self.compare()
        await self.spare.until(lambda: not leftover(self.spare.machine), "an idle index keeps work")
        self.spare.remember()
        self.spare.compare()


async def work_in_slices(spare) -> None:
    """Many keys of one command, and the cleaning after them, leave turns to other clients."""
    await (library := Library(spare)).start()
    waits, cleanings = library.turns(lambda entry: entry.changed_keys), set()
    library.turns(lambda entry: entry.cleaning and entry.last_cleaning_ns and cleanings.add(entry.cleaning_ns))
    await spare.order(["DEL", *library.forget(*range(20, DOCUMENTS))], library.rename(1, 2), library.write(30))
    await library.end()
    spare.require(len(waits) >= TURNS, f"the keys of one command are indexed in {len(waits)} turns")
    spare.require(cleanings or not library.entry().cleanings, "an index is cleaned at once")


async def write_long_documents(spare) -> None:
    """Writers wait while an index is behind with long documents, and each query sees all earlier writes."""
    await (library := Library(spare)).start(documents=10)
    length = max(indexer.MAX_INDEXING_BACKLOG // 12, 7000)
    size = len(library.write(0, length)[3])
    steps = library.turns(lambda entry: entry.long_document)
    writers = [await spare.connect() for _ in range(3)]
    most = indexer.MAX_INDEXING_BACKLOG // size + 2
    excess = library.turns(lambda entry: sum(len(key) == len("own:100") for key in entry.changed_keys) > most)
    for at, writer in enumerate(writers):
        spare.world.spawn(writer.ask([library.write(100 + 10 * at + each, length) for each in range(most)]))
    await spare.until(lambda: not any(each.unanswered() for each in writers), "a writer waits for ever", 99)
    for at, writer in enumerate(writers):
        commands = [library.write(3 * at + each, length) for each in range(3)]
        commands += [library.rename(3 * at, 20 + at), library.write(3 * at + 1), ["DEL", *library.forget(3 * at + 2)]]
        spare.world.spawn(writer.ask(commands))
    await spare.until(lambda: not any(each.unanswered() for each in writers), "a writer waits for ever", 99)
    await library.compare()
    await spare.order(library.write(50, length))
    await library.end()
    spare.require(len(steps) >= TURNS and not excess, f"{len(steps)} steps, {len(excess)} with too long a queue")


async def expire_documents(spare) -> None:
    """A query finds nothing that has expired, although the server has not deleted it yet."""
    await (library := Library(spare)).start(documents=20)
    before = library.entry().current_index.counted_bytes
    await spare.order(*[f"PEXPIRE own:{number} 4000" for number in range(8)], "HPEXPIRE own:8 4000 FIELDS 1 t")
    spare.require(library.entry().current_index.counted_bytes > before, "an index does not count its deadlines")
    await spare.order("PERSIST own:0", "PEXPIRE own:1 900000", library.rename(2, 30), library.rename(9, 3))
    await spare.order(library.write(4), "HPEXPIRE own:10 4000 FIELDS 1 n", "PEXPIRE own:11 900000 NX")
    await spare.order("PEXPIRE own:11 4000", "HPEXPIRE own:12 4000 FIELDS 1 t", "HPERSIST own:12 FIELDS 1 t")
    end_s = spare.world.now + 4.1
    if spare.chance.random() < 0.6:
        await spare.save()
        await spare.stop()
        await spare.start()
    await spare.order("DEBUG SET-ACTIVE-EXPIRE 0")
    await spare.world.sleep(end_s - spare.world.now)
    library.forget(30, 4, 5, 6, 7, 8, 11)
    await library.compare()
    await spare.order(library.write(5), "DEBUG SET-ACTIVE-EXPIRE 1")
    await library.end()


async def load_saved_index(spare) -> None:
    """A saved index may be older than the keys, or damaged."""
    await (library := Library(spare)).start()
    await spare.save()
    await spare.order(*map(library.write, (1, 2, 3, 300)), ["DEL", *library.forget(4)], library.rename(5, 301))
    await spare.order(["HSET", *library.forget(6), "n", "word"], ["SET", *library.forget(7), "red"])
    await spare.world.sleep(1.1)
    spare.kill()
    saved, is_damaged = [*Path(spare.disk.folder).rglob("*.terms")], spare.chance.random() < 0.3
    for path in saved * is_damaged:
        spare.flip(path, spare.chance.randrange(path.stat().st_size))
    await spare.start()
    is_used = "Saved documents of the index 'own'" in spare.log()
    spare.require(is_used == bool(saved) or is_damaged, f"it does not use a saved index: {spare.log()}")
    await library.end()
    if spare.site.plan.databases > 1:
        await spare.expect(("SWAPDB 0 1", OK), ("FT.SEARCH own red", [0]), ("SWAPDB 1 0", OK))
        await spare.until(lambda: not library.entry().is_scanning(), "an index is never filled again")
        await library.end()


async def damage_document(spare) -> None:
    """An index says that it lacks a document which cannot be read, until that key is written again."""
    await (library := Library(spare)).start(documents=10, hot_memory=1000, search_on_timeout="return")
    await spare.order(library.write(0, 100))
    await spare.rewrite()
    await spare.stop()
    await spare.start()
    await spare.order("FT.DROPINDEX own")
    table, store = spare.machine.engine.keyspace.databases[0].table, spare.store()
    if (address := table.address(b"own:0")) is None or store.backings[0].paged.recorded(b"own:0"):
        return
    spare.flip(Path(store.segments[slot_of(address)].file.path), offset_at(address, LOCATION) + 5)
    library.forget(0)
    await spare.order(CREATE)
    await spare.until(lambda: spare.has_problem("index_lacks_documents"), "it does not list a lost document")
    await spare.until(lambda: not library.entry().is_scanning(), "an index is never filled")
    await library.compare()
    [info, _] = await spare.expect(("FT.INFO own", ANY), (library.write(1), ANY))
    spare.require(int(fields_of(info)[b"hash_indexing_failures"]) == 1, "FT.INFO counts no failure")
    spare.require(spare.has_problem("index_lacks_documents"), "another key ends the problem")
    await spare.order(spare.chance.choice(["DEL own:0", "SET own:0 word"]))
    spare.require(not spare.has_problem("index_lacks_documents"), "it goes on listing a lost document")
    await library.end()


async def fail_reads_of_documents(spare) -> None:
    """While the disk fails to deliver a document, queries get an error.  Afterwards they find it."""
    await (library := Library(spare)).start(documents=20, hot_memory=1)
    await spare.rewrite()
    await spare.stop()
    await spare.start()
    await spare.order("FT.DROPINDEX own")
    spare.disk.failing = {"read": 1}
    await spare.order(CREATE)
    await spare.until(lambda: not library.entry().is_scanning(), "an index is never filled")
    await spare.expect(*[("FT.SEARCH own red NOCONTENT", ERR)] * 2)
    spare.disk.heal()
    await library.end()


async def refuse_documents(spare) -> None:
    """A document leaves the index when it no longer fits the schema or the filter, also across a restart."""
    await spare.start(appendonly="yes")
    schema = "SCHEMA $.t AS t TEXT $.n AS n NUMERIC"
    await spare.order("FLUSHALL", ["FT.CREATE", "own", "ON", "JSON", "FILTER", "exists(@n)", *schema.split()])
    texts = {'{"t":"red","n":1}': True, '{"t":"red"}': False, '{"t":{},"n":1}': False, '{"t":"red","n":"x"}': False}
    for _ in range(2):
        chosen = {b"own:%d" % number: spare.chance.choice(list(texts)) for number in range(16)}
        await spare.save()
        await spare.order(*[["JSON.SET", key, "$", text] for key, text in chosen.items()])
        if spare.chance.random() < 0.5:
            spare.kill()
            await spare.start()
        [(_, *keys)] = await spare.order("FT.SEARCH own * NOCONTENT LIMIT 0 99")
        spare.require({*keys} == {key for key, text in chosen.items() if texts[text]}, f"{keys} of {chosen}")


async def use_temporary_index(spare) -> None:
    """Each query and each change of a document keeps it for its time again."""
    await spare.start()
    await spare.order("FT.CREATE own PREFIX 1 own: TEMPORARY 2 SCHEMA t TEXT", "HSET own:1 t red")
    for command in spare.chance.sample(["FT.SEARCH own red", "HSET own:2 t red", "RENAME own:1 own:3"], 3):
        await spare.world.sleep(1.4)
        await spare.order(command)
    await spare.world.sleep(1.4)
    spare.require(spare.machine.has_index(b"own"), "a temporary index goes although it is used")
    await spare.until(lambda: not spare.machine.has_index(b"own"), "a temporary index stays", 3)


REHEARSALS = [work_in_slices, write_long_documents, expire_documents, load_saved_index, damage_document]
REHEARSALS += [use_temporary_index, fail_reads_of_documents, refuse_documents]
