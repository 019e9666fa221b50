"""Rearranges the C files of mypyc into translation units that compile quickly and seldom change.

mypyc writes one file for each module, and two headers that declare everything.  Compiling them as they are has five
costs, which the units avoid:

- Most functions run seldom, and optimising them takes three times as long as compiling them plainly.  The hot functions
  of a package are therefore moved to a unit of their own, and only that is optimised.
- Each file parses Python.h and both headers.  A unit joins several modules and has only the declarations that it uses.
- A quarter of the machine code prepares the arguments of tracebacks.  A unit has them in a table.
- Each import of a compiled module is 40 lines, which run once.  A unit calls one function instead.
- Literals and labels are numbered through all modules, so one new string changes every file.  A unit numbers its own.

This relies on the form of the generated code, so pyproject.toml fixes the version of mypyc, and the build fails if a
form is missing.  docs/benchmark.rst has the gain of each step.

Three defects of mypyc are corrected:

- It would write before the start of an instance of an `acyclic` class that is freed 50 levels deep in other objects.
  shortcuts.h prevents that, and tests/resp/test_replies.py fails otherwise.
- It computes `1 << bits` in 32 bits if `bits` is an `i64`.  units.py widens such literals; without that,
  tests/oracle/datatypes/test_geo.py fails for small areas.
- It leaks each integer of 63 bits or more that it formats.  shortcuts.h replaces those two functions.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

#: A larger unit shares the time for Python.h among more modules; a smaller one is compiled sooner after a change.
MODULES_PER_UNIT = 14

# The patterns for code begin with fixed letters where they can: `re` finds those ten times as fast.
_GENERATED_NAME = re.compile(r"CPy\w+|miniredis___\w+|tuple_T\w+")
#: The end of the only generated names without a fixed beginning.
_FREE_LIST = "_free_instance"
#: The struct of a tuple has an include guard, because mypyc's runtime declares some of them too.
_STRUCT = re.compile(
    r"^(?:#ifndef .*\n#define .*\n)?typedef struct.*\n(?:    .*\n)*\} (\w+);\n(?:#endif\n)?", re.MULTILINE
)
_DECLARATION = re.compile(r"^(?:extern |int )[^(\[;\n]*?(\w+)[(\[;][^\n]*\n", re.MULTILINE)
_INCLUDE = re.compile(r'^#include [<"](?!__native)[^\n]*\n', re.MULTILINE)
_OWN_INCLUDE = re.compile(r'^#include "__native[^\n]*\n', re.MULTILINE)
#: The first line of the translation of a Python function.
_FUNCTION = re.compile(r"^( *)\w+ \*?CPyDef_(\w+)\([^\n]*\) \{\n", re.MULTILINE)
_LITERAL = re.compile(r"CPyStatics\[(\d+)\]")
_LABEL = re.compile(r"__LL(\d+)")
_TRACEBACK = re.compile(r'CPy_AddTraceback\(("[^"]*", "[^"]*"), (\d+), (\w+)\);')
#: An error reply is no defect, and its traceback would take longer than most commands.
_REPLY_ERROR = re.compile(r"CPyType_(?:resp___)?errors___ReplyError")
#: How a function with two parameters, such as the code of a command, takes the arguments of a general call.
_TWO_ARGUMENTS = re.compile(r"CPyArg_ParseStackAndKeywordsSimple(\(args, nargs, kwnames, &parser, &\w+, &\w+\))")
#: mypyc writes `1 << bits` for an `i64` with a literal of C's type `int`, which loses all from the 32nd bit on.
_SHIFTED_LITERAL = re.compile(r" = (-?\d+) (<<|>>) (?=cpy_r_)")
#: How a function gets another compiled module, up to the test of the result.
_IMPORT = re.compile(
    r"""= \(void \*\)&CPyModule_(?P<module>\w+);
.*&CPyImportState_\w+;
.* = (?P<locks>CPyModuleLockAPI_\w+);
(?:.*\n){12}.*CPyInitOnly_\w+;
(?:.*\n){3}.* = (?P<library>\w+\[\d+\]);.*
(?:.*\n){12}.* = (?P<suffix>\w+\[\d+\]);.*
.* = (?P<name>\w+\[\d+\]);.*
(?P<result>.*) = CPyImport_ImportNative\(.*, 0\);
 +CPy_DECREF\(\w+\);
"""
)
_IMPORT_CALL = r"""= NULL;
\g<result> = import_compiled(\g<name>, CPyInitOnly_\g<module>, CPyExec_\g<module>, &CPyModule_\g<module>__internal,
        &CPyModule_\g<module>, &CPyImportState_\g<module>, \g<locks>, \g<library>, \g<suffix>);
"""
#: Faster versions of mypyc's most frequent calls, from native/common.
_SHORTCUTS = '#include "shortcuts.h"\n'
#: What the rewriting looks for in mypyc's code.  If one is not found, the build would be slower or wrong, unnoticed.
_EXPECTED = (
    _OWN_INCLUDE, _IMPORT, _FUNCTION, _LITERAL, _LABEL, _TRACEBACK, _REPLY_ERROR, _TWO_ARGUMENTS, _SHIFTED_LITERAL,
)  # fmt: skip


@dataclass(frozen=True)
class Unit:
    name: str
    text: str
    is_hot: bool


def _names_in(code: str) -> set[str]:
    free_lists = [re.split(r"\W", before[-300:])[-1] + _FREE_LIST for before in code.split(_FREE_LIST)[:-1]]
    return {*_GENERATED_NAME.findall(code), *free_lists}


class Declarations:
    """The declarations in mypyc's headers, by name."""

    def __init__(self, structs_header: str, functions_header: str) -> None:
        self._includes = "".join(_INCLUDE.findall(functions_header))
        found = [*_STRUCT.finditer(structs_header), *_DECLARATION.finditer(functions_header)]
        self._texts = {match[1]: match[0] for match in found}

    def find(self, pattern: re.Pattern[str]) -> str | None:
        """The first name that matches."""
        return next(filter(pattern.fullmatch, self._texts), None)

    def needed_by(self, code: str) -> str:
        """The declarations that `code` uses, each after those that it uses itself."""
        done: set[str] = set()
        texts: list[str] = []

        def add_names_in(text: str) -> None:
            for name in sorted(_names_in(text)):
                if name in self._texts and name not in done:
                    done.add(name)
                    add_names_in(self._texts[name])
                    texts.append(self._texts[name])

        add_names_in(code)
        # A hidden variable is addressed directly, and not through the global offset table.
        return f"{self._includes}#pragma GCC visibility push(hidden)\n{''.join(texts)}#pragma GCC visibility pop\n"


def missing_forms(code: str, shortcuts: str) -> list[str]:
    """The patterns of this module, and the calls that the header `shortcuts` replaces, which mypyc's code lacks."""
    calls = re.findall(r"^#define (\w+) \w+$", shortcuts, re.MULTILINE)
    return [each.pattern for each in _EXPECTED if not each.search(code)] + [
        name for name in calls if f"{name}(" not in code
    ]


def attributes_taken_for_none(code: str) -> list[str]:
    """After `self.x = None`, mypy ignores calls that set `x`, and compiled code raises TypeError when it reads `x`."""
    found = []
    for check in re.finditer(r'CPy_TypeError\("None", (\w+)\)', code):
        start = code.rfind(f" {check[1]} = ", 0, check.start())
        found += re.findall(r"\)->_(\w+);", code[start : code.find("\n", start)])
    return found


def split_hot(code: str, hot: Collection[str]) -> tuple[str, str]:
    """The code of a module without the functions that have these qualified names, and those functions."""
    # In C, `Engine.call` is `executor___Engine___call`, and the setter of a property has a prefix of its own.
    endings = tuple(
        "___" + name.replace(".", separator) for name in hot for separator in ("___", "_____mypyc_setter__")
    )
    kept, moved, position = [], [], 0
    for match in _FUNCTION.finditer(code) if hot else ():
        # The code of a generator calls a static function of its class.
        if match[2].endswith(endings) or (
            "*" in hot and not match[2].endswith(("__top_level__", "generator_helper__"))
        ):
            closing = f"\n{match[1]}}}\n"
            end = code.index(closing, match.start()) + len(closing)
            kept.append(code[position : match.start()])
            moved.append(code[match.start() : end])
            position = end
    return "".join([*kept, code[position:]]), "".join(moved)


def _renumber(pattern: re.Pattern[str], template: str, code: str) -> tuple[str, list[str]]:
    """Replace the numbers that `pattern` finds by 0, 1, 2 in the order of first use; also returns the old ones."""
    numbers: dict[str, int] = {}
    renumbered = pattern.sub(lambda match: template % numbers.setdefault(match[1], len(numbers)), code)
    return renumbered, list(numbers)


def shorten_tracebacks(code: str, untraced: str = "NULL") -> str:
    """Let each error path pass one number instead of a file, a function, a line and the globals.

    Exceptions of the class with the C name `untraced` get no traceback.
    """
    places: dict[str, int] = {}

    def call(match: re.Match[str]) -> str:
        place = places.setdefault(f"    {{{match[1]}, &{match[3]}}},\n", len(places))
        return f"add_traceback({place << 16 | int(match[2])});"

    code = _TRACEBACK.sub(call, code)
    return _ADD_TRACEBACK % ("".join(places), untraced) + code if places else code


_ADD_TRACEBACK = """static const struct { const char *file, *function; PyObject **globals; } places[] = {
%s};

static CPy_NOINLINE CPy_COLD void
add_traceback(int number)
{
    if (PyErr_ExceptionMatches((PyObject *)%s))
        return;
    CPy_AddTraceback(places[number >> 16].file, places[number >> 16].function, number & 65535,
                     *places[number >> 16].globals);
}

"""


def _group(modules: Mapping[str, str], hot: Mapping[str, set[str]]) -> Iterable[Unit]:
    """Units without declarations.  No unit has code of two top-level packages, or of two built-in modules."""
    packages: defaultdict[str, list[tuple[str, str]]] = defaultdict(list)
    for module, code in sorted(modules.items()):
        package = module.removeprefix("miniredis.").removeprefix("modules.").partition(".")[0]
        packages[package].append(split_hot(_OWN_INCLUDE.sub("", code), hot.get(module, ())))
    for package, parts in packages.items():
        for number, first in enumerate(range(0, len(parts), MODULES_PER_UNIT)):
            code = "".join(rest for rest, _ in parts[first : first + MODULES_PER_UNIT])
            yield Unit(f"{package}_{number}", code, is_hot=False)
        if code := "".join(functions for _, functions in parts):
            yield Unit(f"{package}_hot", code, is_hot=True)


def arrange(
    modules: Mapping[str, str], shared: str, declarations: Declarations, hot: Mapping[str, set[str]]
) -> list[Unit]:
    """The units for the code of these modules and for `shared`, mypyc's file with the literals and the entry point."""
    units: list[Unit] = []
    tables, copies = [], []
    untraced = declarations.find(_REPLY_ERROR) or "NULL"
    for unit in _group(modules, hot):
        table = f"literals_of_{unit.name}"
        code, literals = _renumber(_LITERAL, table + "[%d]", _IMPORT.sub(_IMPORT_CALL, unit.text))
        code, _ = _renumber(_LABEL, "__LL%d", code)
        code = _SHIFTED_LITERAL.sub(r" = \1LL \2 ", code)
        code = shorten_tracebacks(_TWO_ARGUMENTS.sub(r"take_two_arguments\1", code), untraced)
        definition = f"PyObject *{table}[{len(literals) or 1}];\n"
        shortcuts = ("#define HOT_UNIT\n" if unit.is_hot else "") + _SHORTCUTS
        units.append(Unit(unit.name, declarations.needed_by(code) + shortcuts + definition + code, unit.is_hot))
        tables.append(f"extern PyObject *{table}[];\n")
        if literals:
            copies.append(f"    COPY({table}, {', '.join(literals)});\n")
    shared = _OWN_INCLUDE.sub("", shared)
    copying = _COPYING % ("".join(tables), "".join(copies))
    return [*units, Unit("shared", declarations.needed_by(shared) + copying + shared, is_hot=False)]


#: Fills the table of each unit, as soon as mypyc's code has created the literals.
_COPYING = r"""%s
#define COPY(table, ...) do { \
    static const int numbers[] = {__VA_ARGS__}; \
    for (size_t at = 0; at < sizeof(numbers) / sizeof(*numbers); at++) \
        table[at] = CPyStatics[numbers[at]]; \
} while (0)

static int
copy_literals(void)
{
%s    return 0;
}

#define CPyStatics_Initialize(...) (CPyStatics_Initialize(__VA_ARGS__) < 0 ? -1 : copy_literals())
"""


def importer(library: str, modules: Iterable[str]) -> str:
    """The code of a small library that Python can import as any of these modules of one package.

    All compiled code is in `library`, which offers the function that creates a module as a capsule.  mypyc would build
    one such importer for each module; one for a package, copied under each name, takes a twentieth of the time.
    """
    entries = [
        f'PyMODINIT_FUNC PyInit_{name.rpartition(".")[2]}(void) {{ return create("{name.replace(".", "___")}"); }}\n'
        for name in modules
    ]
    return _IMPORTER.replace("LIBRARY", library) + "".join(entries)


_IMPORTER = """#include <Python.h>

static PyObject *
create(const char *module)
{
    char capsule[256];
    void *function;
    PyOS_snprintf(capsule, sizeof(capsule), "LIBRARY.init_%s", module);
    function = PyCapsule_Import(capsule, 0);
    return function == NULL ? NULL : ((PyObject *(*)(void))function)();
}

"""
