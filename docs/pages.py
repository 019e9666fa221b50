"""Write the pages of the reference from the tables that the server and its tests use, so that they are always current.

`python docs/pages.py FOLDER` writes them to a folder; `make docs` writes them to docs/reference before it builds.
"""

import ast
import importlib
import inspect
import re
import sys
import textwrap
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import groupby
from pathlib import Path

from docs.package_diagram import drawing
from docs.problem_kinds import declared_kinds
from miniredis.app.assembly import COMMAND_GROUPS, sentinel_groups
from miniredis.commands.declaration import Command, add_category
from miniredis.config.directives import all_directives
from miniredis.config.directives import by_name as directives_by_name
from miniredis.config.reference import DIFFERENT_DEFAULTS, reference_text
from miniredis.dispatch.registry import CommandTable
from miniredis.modules.builtin import BUILT_IN
from miniredis.public import PUBLIC_MODULES

from oracle.differences import DIFFERENCES, REDIS, REDIS8, SEARCH, SERIES, VALKEY, Difference
from oracle.gaps import ABSENT, DIFFERENT, DIFFERENT_DIRECTIVES, NOT_IMPLEMENTED, WITHOUT_EFFECT, by_name
from oracle.peers import FILE_DIRECTIVES, REDIS_DIRECTIVES, VALKEY_COMMANDS, VALKEY_DIRECTIVES

ROOT = Path(__file__).resolve().parents[1]
TITLES = {
    "array": "Arrays",
    "bitmap": "Bitmaps",
    "cluster": "Cluster",
    "connection": "Connections",
    "generic": "Keys of any type",
    "geo": "Geographic positions",
    "hash": "Hashes",
    "hyperloglog": "HyperLogLog",
    "list": "Lists",
    "module": "Modules",
    "pathhash": "Path hashes",
    "pubsub": "Channels",
    "scripting": "Scripts and functions",
    "sentinel": "Sentinel",
    "server": "The server",
    "set": "Sets",
    "sorted_set": "Sorted sets",
    "stream": "Streams",
    "string": "Strings",
    "transactions": "Transactions",
}


def heading(text: str, line: str) -> list[str]:
    return [text, line * len(text), ""]


def spelled(command: Command) -> str:
    """`CONFIG GET`."""
    return command.full_name.decode().replace("|", " ").upper()


def call_of(command: Command) -> str:
    """The syntax of a command, without the types of arguments that COMMAND DOCS needs."""
    words = []
    for word in command.syntax.split():
        name, colon, kind = word.partition(":")
        is_note = colon and kind.rstrip("]>.") in ("string", "integer", "double")
        words.append(name + kind[len(kind.rstrip("]>.")) :] if is_note else word)
    return " ".join([spelled(command), *words])


def commands_page() -> str:
    shown = [command for _, command in sorted(commands_there().items()) if command.subcommands is None]
    differences = {name: text for name, state, text in command_rows() if state == DIFFERS}
    lines = heading("Commands", "=")
    lines += [
        "Commands behave as in Redis 8.8 or, if Redis does not have them, as in Valkey 9.1.  Differences are noted with"
        " the command; :doc:`../differences` has all of them on one page.  ``COMMAND DOCS`` replies with the same"
        " descriptions.",
        "",
    ]
    by_group = sorted(shown, key=lambda each: TITLES.get(each.group, each.group))
    for group, commands in groupby(by_group, key=lambda each: each.group):
        lines += heading(TITLES.get(group, group), "-")
        for command in commands:
            facts = [f"Since {command.since}.", f"{command.complexity.rstrip('.')}."]
            if command.deprecated:
                since, _, instead = command.deprecated.partition(", ")
                facts.append(f"Deprecated since {since}" + (f": {instead}." if instead else "."))
            lines += [f"``{call_of(command)}``", f"    {command.summary} {' '.join(facts)}", ""]
            if command.full_name.decode() in differences:
                lines += [f"    *Differs*: {differences[command.full_name.decode()]}", ""]
    return "\n".join(lines).rstrip() + "\n"


#: The servers that the oracle compares with, as readers know them.
SERVERS = {
    REDIS: "redis-server 7.0",
    REDIS8: "Redis 8.8",
    VALKEY: "Valkey 9.1",
    SEARCH: "the modules of Redis Stack 7.4",
    SERIES: "RedisTimeSeries 1.12",
}
SAME, DIFFERS, MISSING = "same", "differs", "absent"
#: (name, state, how or why)
type Row = tuple[str, str, str]


@cache
def server_table() -> CommandTable:
    """Every command of a server, with those of its modules."""
    for category in (each for built_in in BUILT_IN for each in built_in.categories):
        add_category(category)  # before their commands are looked at, which keep what they find
    modules = [importlib.import_module(built_in.path).module for built_in in BUILT_IN]
    return CommandTable([*COMMAND_GROUPS, *(group for module in modules for group in module.groups)])


def commands_there() -> dict[str, Command]:
    """Every command of a server and of a sentinel."""
    tables = [server_table(), CommandTable(sentinel_groups())]
    return {command.full_name.decode(): command for table in tables for command in table}


def command_shown(difference: Difference) -> str:
    """The command whose reply differs: the last one of the example, or the first one that the pattern names."""
    named = re.findall(rb"[A-Z][A-Z ]*", difference.command)
    written = difference.example[-1].encode() if difference.example else named[0]
    return server_table().find(written.lower().split()).full_name.decode()


def command_rows() -> list[Row]:
    """A row for each command of Valkey 9.1, of Redis 8 and of its modules."""
    there, different, absent = commands_there(), by_name(DIFFERENT), by_name(ABSENT)
    replies: dict[str, list[str]] = {}
    for difference in DIFFERENCES:
        shown = f"Compared with {SERVERS[difference.server]}: {difference.reason}"
        replies.setdefault(command_shown(difference), []).append(shown)
    rows = []
    for name in sorted({*VALKEY_COMMANDS.split(), *there}):
        texts = [*([different[name]] if name in different else []), *replies.get(name, [])]
        if name not in there:
            rows.append((name, MISSING, absent[name]))
        else:
            rows.append((name, DIFFERS if texts else SAME, "  ".join(texts)))
    return rows


def directive_rows() -> list[Row]:
    """A row for each directive of Valkey 9.1 and of Redis, their other names included."""
    named = directives_by_name(all_directives())
    without_effect = by_name(WITHOUT_EFFECT | NOT_IMPLEMENTED)
    different = by_name(DIFFERENT_DIRECTIVES)
    theirs = {*VALKEY_DIRECTIVES.split(), *REDIS_DIRECTIVES.split(), *FILE_DIRECTIVES.split()}
    theirs |= {name for name, directive in named.items() if directive.origin != "miniredis"}
    rows = []
    for name in sorted(theirs):
        directive = named.get(name)
        if directive is None:
            rows.append((name, MISSING, ""))
            continue
        texts = []
        if directive.name in without_effect:
            texts.append(f"Accepted without effect.  {without_effect[directive.name]}")
        if directive.name in different:
            texts.append(different[directive.name])
        if directive.name in DIFFERENT_DEFAULTS:
            default = directive.kind.render(directive.default).decode()
            texts.append(f"The default is ``{default}``.  {DIFFERENT_DEFAULTS[directive.name]}")
        if name != directive.name:
            texts.insert(0, f"Another name of ``{directive.name}``.")
        is_same = directive.name not in {*without_effect, *different, *DIFFERENT_DEFAULTS}
        rows.append((name, SAME if is_same else DIFFERS, "  ".join(texts)))
    return rows


def machine_diagrams() -> list[tuple[str, str, str]]:
    """(module, first line of its docstring, diagram) for every module whose docstring has a diagram."""
    found = []
    for path in sorted((ROOT / "miniredis").rglob("*.py")):
        text = ast.get_docstring(ast.parse(path.read_text())) or ""
        blocks = re.findall(r"(?:^    .*\n?|^\n)+", text, re.MULTILINE)
        drawn = [block for block in blocks if re.search(r"-->|──|◀|<--|─▶", block)]
        if drawn:
            diagram = "\n".join(textwrap.dedent(block).strip("\n") for block in drawn)
            found.append((str(path.relative_to(ROOT)), text.split("\n", 1)[0], diagram))
    return found


def machines_page() -> str:
    lines = heading("State machines", "=")
    lines += [
        "Each diagram is copied from the beginning of the file that it describes.",
        "",
    ]
    for module, summary, diagram in machine_diagrams():
        lines += heading(module, "-")
        lines += [summary.replace("*", "\\*"), "", ".. code-block:: text", ""]
        lines += [f"    {line}".rstrip() for line in diagram.split("\n")]
        lines.append("")
    return "\n".join(lines).rstrip() + "\n"


def public_objects() -> Iterator[tuple[str, str, object]]:
    """(module, name, value) for the whole public API."""
    for module in PUBLIC_MODULES:
        for name in module.names():
            yield module.name, name, getattr(importlib.import_module(module.name), name)


def home_of(value: object) -> str:
    """The full name under which a class or function of this package is defined; empty for anything else."""
    is_defined = inspect.isclass(value) or inspect.isfunction(value)
    home = f"{value.__module__}.{getattr(value, '__name__', '')}" if is_defined else ""
    return home if home.startswith("miniredis.") else ""


def api_page() -> str:
    lines = heading("The public API", "=")
    lines += [
        "Programs may import these names; a release changes one only if its changelog names the step to take.  All"
        " else is internal.  The :doc:`pages of all packages <../api/index>` have the details.  They show the"
        " descriptions of internal modules if you ask for them.",
        "",
    ]
    subjects = {module.name: module.subject for module in PUBLIC_MODULES}
    for module, objects in groupby(public_objects(), key=lambda each: each[0]):
        lines += [*heading(module, "-"), f"{subjects[module]}.", ""]
        plain = []
        for _, name, value in objects:
            if home_of(value) and value.__doc__:
                summary = value.__doc__.strip().split("\n\n")[0].replace("`", "``").replace("*", "\\*")
                lines += [f"``{name}``", f"    {' '.join(summary.split())}", ""]
            else:
                plain.append(f"``{name}``")
        lines += [", ".join(plain), ""] if plain else []
    return "\n".join(lines).rstrip() + "\n"


def problems_page() -> str:
    lines = heading("Standing problems", "=")
    lines += [
        "These are the values of ``kind`` in ``INFO problems`` and in the metric ``miniredis_problem``; see"
        " :doc:`../monitoring`.  Each has its usual remedy here.  An entry also names its cause, and often a remedy"
        " that fits that cause better.",
        "",
    ]
    for name, kinds in declared_kinds().items():
        sentences = [kind.remedy.replace("*", "\\*") for kind in kinds]
        if grace_ms := kinds[0].grace_ms:
            sentences.append(f"Listed after {grace_ms // 1000} seconds.")
        if expiry_ms := max(kind.expiry_ms for kind in kinds):
            sentences.append(f"Ends at most {expiry_ms // 1000} seconds after its last event.")
        lines += [f"``{name}``", f"    {'  '.join(sentences)}", ""]
    return "\n".join(lines).rstrip() + "\n"


def write_pages(folder: Path) -> None:
    """Write every page that has changed."""
    folder.mkdir(exist_ok=True)
    for name, text in pages():
        path = folder / name
        if not path.exists() or path.read_text() != text:
            path.write_text(text)


def pages() -> Iterable[tuple[str, str]]:
    yield "directives.rst", reference_text()
    yield "commands.rst", commands_page()
    yield "problems.rst", problems_page()
    yield "api.rst", api_page()
    yield "machines.rst", machines_page()
    yield "packages.svg", drawing(ROOT / "miniredis")


if __name__ == "__main__":
    write_pages(Path(sys.argv[1]))
