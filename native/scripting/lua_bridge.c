/* Calls between Python and Lua in C: a faster replacement for lupa's calls in miniredis/scripting/sandbox.py, which
 * uses lupa if this file was not compiled.  The tests of scripts run with both.
 *
 * The Lua functions are those of lupa's own library, looked up by name.  Python makes `attach_bridge` a global of Lua,
 * which calls it with its state.  A lupa that was built from source has no package.loadlib to load it with.
 *
 * A script runs while Python's lock is held.  A Lua function that fails leaves its callers with longjmp.  Therefore no
 * function here owns a reference to a Python object while it calls a Lua function that may fail; `reply` owns the
 * object that is being pushed.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#ifndef _WIN32
#include <dlfcn.h>
#endif
#include <float.h>
#include <math.h>
#include <stddef.h>
#include <string.h>
#include <structmember.h>

#include "../common/double_text.h"
#include "../common/json_tokens.h"

/* -- declarations from lua.h of Lua 5.1 */

typedef struct lua_State lua_State;
typedef int (*lua_CFunction)(lua_State *);
typedef void *(*lua_Alloc)(void *, void *, size_t, size_t);

#define LUA_REGISTRYINDEX (-10000)
#define LUA_GLOBALSINDEX (-10002)
#define UPVALUE(number) (LUA_GLOBALSINDEX - (number))
#define LUA_MULTRET (-1)
#define LUA_ERRMEM 4
#define LUA_GCCOUNT 3
enum { LUA_TNIL, LUA_TBOOLEAN, LUA_TLIGHTUSERDATA, LUA_TNUMBER, LUA_TSTRING, LUA_TTABLE };

#define FUNCTIONS(X)                                                                                                   \
    X(int, lua_gettop, (lua_State *))                                                                                  \
    X(void, lua_settop, (lua_State *, int))                                                                            \
    X(void, lua_pushvalue, (lua_State *, int))                                                                         \
    X(int, lua_checkstack, (lua_State *, int))                                                                         \
    X(int, lua_type, (lua_State *, int))                                                                               \
    X(double, lua_tonumber, (lua_State *, int))                                                                        \
    X(int, lua_toboolean, (lua_State *, int))                                                                          \
    X(const char *, lua_tolstring, (lua_State *, int, size_t *))                                                       \
    X(void *, lua_touserdata, (lua_State *, int))                                                                      \
    X(void, lua_pushnil, (lua_State *))                                                                                \
    X(void, lua_pushnumber, (lua_State *, double))                                                                     \
    X(void, lua_pushlstring, (lua_State *, const char *, size_t))                                                      \
    X(void, lua_pushcclosure, (lua_State *, lua_CFunction, int))                                                       \
    X(void, lua_pushboolean, (lua_State *, int))                                                                       \
    X(void, lua_pushlightuserdata, (lua_State *, void *))                                                              \
    X(void, lua_createtable, (lua_State *, int, int))                                                                  \
    X(void, lua_rawget, (lua_State *, int))                                                                            \
    X(void, lua_rawgeti, (lua_State *, int, int))                                                                      \
    X(void, lua_rawseti, (lua_State *, int, int))                                                                      \
    X(void, lua_rawset, (lua_State *, int))                                                                            \
    X(void, lua_setfield, (lua_State *, int, const char *))                                                            \
    X(int, lua_next, (lua_State *, int))                                                                               \
    X(int, lua_rawequal, (lua_State *, int, int))                                                                      \
    X(void, lua_insert, (lua_State *, int))                                                                            \
    X(int, lua_getmetatable, (lua_State *, int))                                                                       \
    X(size_t, lua_objlen, (lua_State *, int))                                                                          \
    X(lua_CFunction, lua_tocfunction, (lua_State *, int))                                                              \
    X(void, lua_call, (lua_State *, int, int))                                                                         \
    X(int, lua_pcall, (lua_State *, int, int, int))                                                                    \
    X(int, lua_error, (lua_State *))                                                                                   \
    X(int, lua_gc, (lua_State *, int, int))                                                                            \
    X(lua_Alloc, lua_getallocf, (lua_State *, void **))                                                                \
    X(void, lua_setallocf, (lua_State *, lua_Alloc, void *))                                                           \
    X(int, luaL_ref, (lua_State *, int))

#define DECLARED(result, name, arguments) static result(*name) arguments;
FUNCTIONS(DECLARED)

/* Look up the functions in lupa's library, which Python has loaded; 0 with an exception if they are missing. */
static int
find_functions(const char *path)
{
#ifdef _WIN32
    PyErr_SetString(PyExc_ImportError, "Lua's library does not offer its functions on Windows");
    return 0;
#else
    void *library = dlopen(path, RTLD_NOW | RTLD_NOLOAD);
    if (library == NULL) {
        PyErr_SetString(PyExc_ImportError, "Lua's library is not loaded");
        return 0;
    }
#define FOUND(result, name, arguments)                                                                                 \
    *(void **)&name = dlsym(library, #name);                                                                           \
    if (name == NULL) {                                                                                                \
        dlclose(library);                                                                                              \
        PyErr_SetString(PyExc_ImportError, "Lua's library does not offer " #name);                                     \
        return 0;                                                                                                      \
    }
    FUNCTIONS(FOUND)
    dlclose(library); /* lupa keeps it open */
    return 1;
#endif
}

#include "lua_memory.h"

/* -- a bridge; each sandbox has one */

/* Kinds of values from the host; see miniredis/scripting/host.py. */
enum { STATUS = 1, TABLE, FAILURE, EXHAUSTED, ENCODED };

/* Deeper tables and longer results are left to code in Lua, which has a limit on its memory and can be interrupted. */
#define MAX_LEVELS 100
#define MAX_OUTPUT (8 << 20)
#define NAME_SLOTS 128
#define LONGEST_NAME 32
/* Libraries convert so many bytes in about a millisecond. */
#define BYTES_PER_CHECK (1 << 17)

typedef struct {
    PyObject_HEAD
    lua_State *L;
    int enter, stop;  /* references to functions in Lua's registry */
    int is_inside;    /* whether a script started by `run` is running */
    int is_touched;   /* whether `outcome` must be called after the script */
    int client_resp;  /* the value in `state`, if script_resp is 2; 0: unknown */
    int most_kb;      /* memory use from which `is_exhausted` is called */
    PyObject *call_words, *call, *is_exhausted, *is_over;
    PyObject *memory_error, *lua_error;
    PyObject *reply;
    PyObject *names[NAME_SLOTS]; /* of recent commands; reused because their hashes are cached */
    size_t work;    /* bytes that libraries have converted since they asked `is_over` */
    Output out;
} Bridge;

static int
Bridge_traverse(Bridge *self, visitproc visit, void *arg)
{
    Py_VISIT(self->call_words);
    Py_VISIT(self->call);
    Py_VISIT(self->is_exhausted);
    Py_VISIT(self->is_over);
    Py_VISIT(self->memory_error);
    Py_VISIT(self->lua_error);
    Py_VISIT(self->reply);
    return 0;
}

static int
Bridge_clear(Bridge *self)
{
    Py_CLEAR(self->call_words);
    Py_CLEAR(self->call);
    Py_CLEAR(self->is_exhausted);
    Py_CLEAR(self->is_over);
    Py_CLEAR(self->memory_error);
    Py_CLEAR(self->lua_error);
    Py_CLEAR(self->reply);
    for (int slot = 0; slot < NAME_SLOTS; slot++)
        Py_CLEAR(self->names[slot]);
    return 0;
}

static void
Bridge_dealloc(Bridge *self)
{
    PyObject_GC_UnTrack(self);
    Bridge_clear(self);
    free(self->out.start);
    Py_TYPE(self)->tp_free((PyObject *)self);
}

/* Bridge(lua_library, call_words, call, is_exhausted, is_over, memory_error, lua_error, most_bytes) */
static int
Bridge_init(Bridge *self, PyObject *args, PyObject *kwargs)
{
    const char *path;
    PyObject *call_words, *call, *is_exhausted, *is_over, *memory_error, *lua_error;
    Py_ssize_t most_bytes;
    if (self->call != NULL || (kwargs != NULL && PyDict_GET_SIZE(kwargs) > 0)) {
        PyErr_SetString(PyExc_TypeError, "a bridge must be created once, without keyword arguments");
        return -1;
    }
    if (!PyArg_ParseTuple(args, "sOOOOOOn", &path, &call_words, &call, &is_exhausted, &is_over, &memory_error,
                          &lua_error, &most_bytes)
        || !find_functions(path))
        return -1;
    self->call_words = Py_NewRef(call_words);
    self->call = Py_NewRef(call);
    self->is_exhausted = Py_NewRef(is_exhausted);
    self->is_over = Py_NewRef(is_over);
    self->memory_error = Py_NewRef(memory_error);
    self->lua_error = Py_NewRef(lua_error);
    self->most_kb = (int)(most_bytes >> 10);
    self->out.most = MAX_OUTPUT;
    return 0;
}

/* -- values */

/* Push bytes, numbers, booleans, None as nil, and lists and dicts of these; 0 for any other type. */
static int
push(lua_State *L, PyObject *item)
{
    if (PyBytes_CheckExact(item))
        lua_pushlstring(L, PyBytes_AS_STRING(item), (size_t)PyBytes_GET_SIZE(item));
    else if (item == Py_None)
        lua_pushnil(L);
    else if (PyBool_Check(item))
        lua_pushboolean(L, item == Py_True);
    else if (PyLong_CheckExact(item)) {
        double number = PyLong_AsDouble(item);
        if (number == -1.0 && PyErr_Occurred())
            return 0;
        lua_pushnumber(L, number);
    }
    else if (PyFloat_CheckExact(item))
        lua_pushnumber(L, PyFloat_AS_DOUBLE(item));
    else if (PyList_CheckExact(item)) {
        Py_ssize_t index, count = PyList_GET_SIZE(item);
        if (count > INT_MAX || !lua_checkstack(L, 4))
            return 0;
        /* The length of a table with nils depends on how it grew, and in Redis it grows item by item. */
        index = 0;
        while (index < count && PyList_GET_ITEM(item, index) != Py_None)
            index++;
        lua_createtable(L, index == count ? (int)count : 0, 0);
        for (index = 0; index < count; index++) {
            if (!push(L, PyList_GET_ITEM(item, index)))
                return 0;
            lua_rawseti(L, -2, (int)index + 1);
        }
    }
    else if (PyDict_CheckExact(item)) {
        PyObject *key, *value;
        Py_ssize_t position = 0;
        if (!lua_checkstack(L, 4))
            return 0;
        lua_createtable(L, 0, (int)PyDict_GET_SIZE(item));
        while (PyDict_Next(item, &position, &key, &value)) {
            if (!push(L, key) || !push(L, value))
                return 0;
            lua_rawset(L, -3);
        }
    }
    else
        return 0;
    return 1;
}

static int
is_whole(double number)
{
    return number >= -9223372036854775808.0 && number < 9223372036854775808.0 && number == (double)(long long)number;
}

/* Convert a Lua value that is not a table: a new reference, or NULL with an exception. */
static PyObject *
value_at(lua_State *L, int index)
{
    switch (lua_type(L, index)) {
    case LUA_TSTRING: {
        size_t size;
        const char *text = lua_tolstring(L, index, &size);
        return PyBytes_FromStringAndSize(text, (Py_ssize_t)size);
    }
    case LUA_TNUMBER: {
        double number = lua_tonumber(L, index);
        return is_whole(number) ? PyLong_FromLongLong((long long)number) : PyFloat_FromDouble(number);
    }
    case LUA_TBOOLEAN:
        return PyBool_FromLong(lua_toboolean(L, index));
    default:
        Py_RETURN_NONE;
    }
}

#include "lua_replies.h"
#include "lua_calls.h" /* uses the replies */

/* -- libraries */

/* Lua's hook counts only instructions, so a loop over large values would not be noticed for minutes. */
static void
count_work(lua_State *L, Bridge *self, size_t bytes)
{
    self->work += bytes;
    if (self->work < BYTES_PER_CHECK)
        return;
    self->work = 0;
    if (must_end(self) && lua_checkstack(L, 1)) {
        lua_rawgeti(L, LUA_REGISTRYINDEX, self->stop);
        lua_call(L, 0, 0); /* raises an error */
    }
}

/* Return the output as a string if it is complete, else nothing. */
static int
give_output(lua_State *L, Bridge *self, int is_complete)
{
    size_t size = output_size(&self->out);
    if (is_complete)
        lua_pushlstring(L, self->out.start, size);
    clear_output(&self->out);
    count_work(L, self, size);
    return is_complete;
}

#include "lua_bit.h"
#include "lua_cjson.h"
#include "lua_cmsgpack.h"
#include "lua_shortcuts.h"
#include "lua_struct.h"

/* -- from Python to Lua */

typedef struct {
    Bridge *bridge;
    PyObject *keys, *argv;
    int id, resp, is_function;
    int is_encoded; /* the reply is in the bridge's output */
} Visit;

enum { PREPARED = 1, FUNCTIONS_BY_ID, BASE, STATE, LOCATED, OUTCOME, KEYS_NAME, ARGV_NAME };

static void
set_number(lua_State *L, int table, const char *name, size_t size, int number)
{
    lua_pushlstring(L, name, size);
    lua_pushnumber(L, number);
    lua_rawset(L, table);
}

#define ENCODED_REPLY 3 /* REPLY in miniredis/scripting/sandbox.py */

/* Run a script or function in a protected call; return a plain value, nothing if it has encoded the
 * reply, or the result of `outcome`.
 */
static int
enter(lua_State *L)
{
    Visit *visit = lua_touserdata(L, 1);
    Bridge *self = visit->bridge;
    int failed, arguments = 0, type;
    if (self->client_resp != visit->resp) {
        set_number(L, UPVALUE(STATE), "client_resp", 11, visit->resp);
        set_number(L, UPVALUE(STATE), "script_resp", 11, 2);
        self->client_resp = visit->resp;
    }
    lua_pushvalue(L, UPVALUE(LOCATED));
    if (visit->is_function) {
        lua_rawgeti(L, UPVALUE(FUNCTIONS_BY_ID), visit->id);
        if (!push(L, visit->keys) || !push(L, visit->argv))
            return lua_error(L);
        arguments = 2;
    }
    else {
        lua_pushvalue(L, UPVALUE(KEYS_NAME));
        if (!push(L, visit->keys))
            return lua_error(L);
        lua_rawset(L, UPVALUE(BASE));
        lua_pushvalue(L, UPVALUE(ARGV_NAME));
        if (!push(L, visit->argv))
            return lua_error(L);
        lua_rawset(L, UPVALUE(BASE));
        lua_rawgeti(L, UPVALUE(PREPARED), visit->id);
    }
    failed = lua_pcall(L, arguments, 1, 2);
    type = lua_type(L, -1);
    if (!failed && !self->is_touched && type <= LUA_TSTRING && type != LUA_TLIGHTUSERDATA)
        return 1;
    if (!failed && !self->is_touched && type == LUA_TTABLE) {
        clear_output(&self->out);
        visit->is_encoded = add_reply(L, &self->out, visit->resp, MAX_LEVELS);
        if (visit->is_encoded)
            return 0;
        lua_settop(L, 3);
    }
    lua_pushvalue(L, UPVALUE(OUTCOME));
    lua_pushboolean(L, !failed);
    lua_pushvalue(L, -3);
    self->is_touched = 0;
    lua_call(L, 2, LUA_MULTRET);
    return lua_gettop(L) - 3;
}

/* run(id: int, resp: int, keys: list[bytes], argv: list[bytes], is_function: bool) -> object */
static PyObject *
Bridge_run(Bridge *self, PyObject *const *args, Py_ssize_t nargs)
{
    lua_State *L = self->L;
    Visit visit;
    PyObject *result = NULL;
    int before, failed, count, was_inside;
    if (nargs != 5 || !PyList_CheckExact(args[2]) || !PyList_CheckExact(args[3])) {
        PyErr_SetString(PyExc_TypeError, "run(id, resp, keys, argv, is_function)");
        return NULL;
    }
    if (L == NULL || self->enter == 0) {
        PyErr_SetString(PyExc_RuntimeError, "Lua has not attached the bridge");
        return NULL;
    }
    visit.bridge = self;
    visit.id = (int)PyLong_AsLong(args[0]);
    visit.resp = (int)PyLong_AsLong(args[1]);
    visit.keys = args[2];
    visit.argv = args[3];
    visit.is_function = args[4] == Py_True;
    visit.is_encoded = 0;
    if (PyErr_Occurred())
        return NULL;
    if (PyList_GET_SIZE(visit.keys) + PyList_GET_SIZE(visit.argv) > 0 && is_exhausted(L, self)) {
        PyErr_SetString(self->memory_error, "no room for the arguments");
        return NULL;
    }
    before = lua_gettop(L);
    lua_rawgeti(L, LUA_REGISTRYINDEX, self->enter);
    lua_pushlightuserdata(L, &visit);
    was_inside = self->is_inside;
    self->is_inside = 1;
    failed = lua_pcall(L, 1, LUA_MULTRET, 0);
    self->is_inside = was_inside;
    Py_CLEAR(self->reply);
    count = lua_gettop(L) - before;
    if (failed)
        PyErr_SetString(failed == LUA_ERRMEM ? self->memory_error : self->lua_error,
                        "the script did not end by itself");
    else if (visit.is_encoded)
        result = Py_BuildValue("(y#i)", self->out.start, (Py_ssize_t)output_size(&self->out), ENCODED_REPLY);
    else if (count == 1)
        result = value_at(L, before + 1);
    else {
        int index;
        result = PyTuple_New(count);
        for (index = 0; result != NULL && index < count; index++) {
            PyObject *item = value_at(L, before + 1 + index);
            if (item == NULL)
                Py_CLEAR(result);
            else
                PyTuple_SET_ITEM(result, index, item);
        }
    }
    lua_settop(L, before);
    clear_output(&self->out);
    return result;
}

/* -- connecting Lua and Python */

/* Lua: enter_by(prepared, functions, base, state, located, outcome, stop) */
static int
enter_by(lua_State *L)
{
    Bridge *self = lua_touserdata(L, UPVALUE(1));
    self->stop = luaL_ref(L, LUA_REGISTRYINDEX);
    lua_pushlstring(L, "KEYS", 4);
    lua_pushlstring(L, "ARGV", 4);
    lua_pushcclosure(L, enter, ARGV_NAME);
    self->enter = luaL_ref(L, LUA_REGISTRYINDEX);
    return 0;
}

/* Lua: attach_bridge() -> a table of functions */
static int
attach_bridge(lua_State *L)
{
    static const struct {
        const char *name;
        lua_CFunction function;
    } given[] = {
        {"call", redis_call},         {"pcall", redis_pcall},           {"is_over", is_over},
        {"touch", touch},             {"enter_by", enter_by},           {"shortcut", make_shortcut},
        {"json", json_functions},     {"pack", msgpack_pack},           {"unpack_at", msgpack_unpack_at},
        {"struct_pack", struct_pack}, {"struct_unpack", struct_unpack},
    };
    Bridge *self = lua_touserdata(L, UPVALUE(1));
    size_t index;
    self->L = L;
    keep_freed_blocks(L);
    lua_createtable(L, 0, 0);
    for (index = 0; index < sizeof(given) / sizeof(*given); index++) {
        lua_pushlightuserdata(L, self);
        lua_pushcclosure(L, given[index].function, 1);
        lua_setfield(L, -2, given[index].name);
    }
    add_bit_functions(L);
    return 1;
}

/* offer(address of a new coroutine).  Lua has used next to no memory yet, so nothing here fails. */
static PyObject *
Bridge_offer(Bridge *self, PyObject *address)
{
    lua_State *coroutine = PyLong_AsVoidPtr(address);
    if (coroutine == NULL)
        return PyErr_Occurred() ? NULL : PyErr_Format(PyExc_ValueError, "not the address of a coroutine");
    lua_pushlightuserdata(coroutine, self);
    lua_pushcclosure(coroutine, attach_bridge, 1);
    lua_setfield(coroutine, LUA_GLOBALSINDEX, "attach_bridge");
    Py_RETURN_NONE;
}

static PyObject *
Bridge_is_attached(Bridge *self, void *closure)
{
    return PyBool_FromLong(self->enter != 0);
}

static PyMethodDef bridge_methods[] = {
    {"run", (PyCFunction)(void (*)(void))Bridge_run, METH_FASTCALL, "Run a script or a function of a library."},
    {"offer", (PyCFunction)Bridge_offer, METH_O, "Make attach_bridge a global of Lua."},
    {NULL, NULL, 0, NULL},
};

static PyGetSetDef bridge_fields[] = {
    {"is_attached", (getter)Bridge_is_attached, NULL, "Whether Lua has attached it.", NULL},
    {NULL, NULL, NULL, NULL, NULL},
};

static PyTypeObject BridgeType = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "miniredis.native._lua_bridge.Bridge",
    .tp_doc = "Calls between one Lua state and Python.",
    .tp_basicsize = sizeof(Bridge),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC,
    .tp_new = PyType_GenericNew,
    .tp_init = (initproc)Bridge_init,
    .tp_dealloc = (destructor)Bridge_dealloc,
    .tp_traverse = (traverseproc)Bridge_traverse,
    .tp_clear = (inquiry)Bridge_clear,
    .tp_methods = bridge_methods,
    .tp_getset = bridge_fields,
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_lua_bridge", "Calls between Python and Lua in C; see miniredis/scripting/sandbox.py.",
    -1, NULL, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__lua_bridge(void)
{
    PyObject *made;
    prepare_decimals();
    if (PyType_Ready(&BridgeType) < 0)
        return NULL;
    made = PyModule_Create(&module);
    if (made != NULL && PyModule_AddObjectRef(made, "Bridge", (PyObject *)&BridgeType) < 0)
        Py_CLEAR(made);
    return made;
}
