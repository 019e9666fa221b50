"""The translation units, from code in the form that mypyc generates."""

from tools.compiler.units import Declarations, arrange, attributes_taken_for_none, missing_forms, shorten_tracebacks

STRUCTS = """#include <CPy.h>
#ifndef MYPYC_DECLARED_tuple_T2IO
#define MYPYC_DECLARED_tuple_T2IO
typedef struct tuple_T2IO {
    CPyTagged f0;
} tuple_T2IO;
#endif

typedef struct {
    PyObject_HEAD
    tuple_T2IO _pair;
} miniredis___store___table___TableObject;
"""
FUNCTIONS = """#include <CPy.h>
#include "__native_miniredis.h"
extern PyObject *CPyStatics[%d];
extern PyObject *CPyDef_table___Table___get(PyObject *cpy_r_self);
extern char CPyDef_table___forget(void);
extern char CPyDef_log___write(void);
"""
#: The lines of an import that the build reads, with as many others between them as mypyc writes.
IMPORT = (
    "r0 = (void *)&CPyModule_log;\nr1 = (void *)&CPyImportState_log;\nr2 = CPyModuleLockAPI_all;\n"
    + ";\n" * 12
    + "r3 = CPyInitOnly_log;\n;\n;\n;\nr4 = CPyStatics[1];\n"
    + ";\n" * 12
    + "r5 = CPyStatics[2];\nr6 = CPyStatics[3];\nr7 = CPyImport_ImportNative(r6, 0);\n CPy_DECREF(r4);\n"
)
TABLE = """#include "__native_miniredis.h"
PyObject *CPyDef_table___Table___get(PyObject *cpy_r_self) {
    if (((miniredis___store___table___TableObject *)cpy_r_self)->_pair.f0) {
        goto __LL%d;
    }
    return CPyStatics[%d]; /* '}' */
}

char CPyDef_table___forget(void) {
    return CPyDef_log___write();
}
"""
LOG = "char CPyDef_log___write(void) {\n    return %s != NULL;\n}\n"


def units_of(*, hot=(), log="CPyStatics[0]", first_number=1):
    modules = {"miniredis.disk.log": LOG % log, "miniredis.store.table": TABLE % (first_number, first_number)}
    declarations = Declarations(STRUCTS, FUNCTIONS % (first_number + 1))
    units = arrange(modules, "PyObject *CPyStatics[2];\n", declarations, {"miniredis.store.table": set(hot)})
    return {unit.name: unit for unit in units}


def test_only_a_hot_function_moves_to_the_optimised_unit():
    units = units_of(hot=["Table.get", "get_missing"])
    assert [name for name, unit in units.items() if unit.is_hot] == ["store_hot"]
    assert "Table___get(PyObject *cpy_r_self) {" in units["store_hot"].text
    assert units["store_hot"].text.endswith("/* '}' */\n}\n")
    assert "forget" not in units["store_hot"].text
    assert "Table___get" not in units["store_0"].text
    assert "forget(void) {" in units["store_0"].text


def test_a_unit_has_the_declarations_that_it_needs_in_order():
    units = units_of()
    text = units["store_0"].text
    assert text.index("} tuple_T2IO;\n#endif") < text.index("} miniredis___store___table___TableObject;")
    assert "extern char CPyDef_log___write(void);" in text
    assert "table" not in units["disk_0"].text


def test_a_new_literal_in_one_module_does_not_change_the_unit_of_another():
    before, after = units_of(), units_of(log="CPyStatics[0] + CPyStatics[1]", first_number=2)
    assert before["disk_0"] != after["disk_0"]
    assert before["store_0"] == after["store_0"]
    assert "COPY(literals_of_store_0, 1);" in before["shared"].text
    assert "COPY(literals_of_store_0, 2);" in after["shared"].text


def test_a_literal_that_is_shifted_has_64_bits():
    text = units_of(log="(cpy_r_a = 1 << cpy_r_bits, cpy_r_b = -5 >> cpy_r_bits)")["disk_0"].text
    assert "cpy_r_a = 1LL << cpy_r_bits, cpy_r_b = -5LL >> cpy_r_bits" in text


def test_forms_and_calls_that_mypyc_no_longer_generates_are_named():
    code = TABLE % (1, 1) + 'CPy_AddTraceback("log.py", "write", 7, globals); CPyType_errors___ReplyError; Kept(1);'
    code += "CPyArg_ParseStackAndKeywordsSimple(args, nargs, kwnames, &parser, &obj_ctx, &obj_argv)"
    code += "cpy_r_r0 = 1 << cpy_r_bits;" + IMPORT
    shortcuts = "#define Kept faster\n#define Renamed quicker\n"
    assert missing_forms(code, shortcuts) == ["Renamed"]
    assert len(missing_forms(code.replace("1 << ", "(1) << "), "")) == 1
    assert missing_forms(code.replace("CPyStatics[", "literals["), "") == [r"CPyStatics\[(\d+)\]"]


def test_a_traceback_keeps_its_file_function_and_line():
    call = 'CPy_AddTraceback("log.py", "%s", %d, CPyStatic_log___globals);\n'
    code = shorten_tracebacks(call % ("write", 7) + call % ("read", 20) + call % ("write", 9))
    assert (
        '{"log.py", "write", &CPyStatic_log___globals},\n    {"log.py", "read", &CPyStatic_log___globals},\n};' in code
    )
    assert code.endswith(f"add_traceback(7);\nadd_traceback({65536 + 20});\nadd_traceback(9);\n")


def test_exceptions_of_the_named_class_get_no_traceback():
    code = shorten_tracebacks('CPy_AddTraceback("log.py", "write", 7, CPyStatic_log___globals);\n', "CPyType_Refusal")
    assert "if (PyErr_ExceptionMatches((PyObject *)CPyType_Refusal))\n        return;" in code


def test_an_attribute_that_must_be_none_is_found():
    check = 'if (unlikely(cpy_r_r1 != Py_None)) {\n CPy_TypeError("None", cpy_r_r1);\n'
    assert attributes_taken_for_none(f" cpy_r_r1 = ((View *)cpy_r_self)->_wanted;\n{check}") == ["wanted"]
    assert attributes_taken_for_none(f" cpy_r_r1 = PyIter_Next(cpy_r_r0);\n{check}") == []
