/* Calls from Lua to Python: redis.call, redis.pcall and the question whether to end; part of lua_bridge.c. */

/* The name of a command as bytes: a new reference, or NULL with an exception. */
static PyObject *
name_at(lua_State *L, Bridge *self)
{
    size_t size;
    const char *text = lua_tolstring(L, 1, &size);
    /* Lua stores equal strings once, and those of a script's code stay where they are. */
    PyObject **name = &self->names[(uint32_t)((uintptr_t)text * 2654435761u) >> 16 & (NAME_SLOTS - 1)];
    if (size > LONGEST_NAME)
        return value_at(L, 1);
    if (*name == NULL || (size_t)PyBytes_GET_SIZE(*name) != size || memcmp(PyBytes_AS_STRING(*name), text, size) != 0)
        Py_XSETREF(*name, PyBytes_FromStringAndSize(text, (Py_ssize_t)size));
    return Py_XNewRef(*name);
}

/* The arguments of redis.call as a list of bytes: a new reference, or NULL with an exception.  Arguments that Python
 * must convert or reject are numbers or None in the list; `is_plain` is 0 if there are any.
 */
static PyObject *
words_of(lua_State *L, Bridge *self, int count, int *is_plain)
{
    int index;
    PyObject *words = PyList_New(count);
    *is_plain = count > 0;
    for (index = 0; words != NULL && index < count; index++) {
        PyObject *word;
        int type = lua_type(L, index + 1);
        if (type == LUA_TNUMBER) {
            double number = lua_tonumber(L, index + 1);
            if (is_whole(number) && fabs(number) < 1e17) {
                char digits[INTEGER_TEXT];
                word = PyBytes_FromStringAndSize(digits, put_signed(digits, (long long)number) - digits);
            }
            else if (isfinite(number)) {
                char digits[DOUBLE_TEXT];
                int size = double_text(number, digits);
                word = size < 0 ? NULL : PyBytes_FromStringAndSize(digits, size);
            }
            else {
                word = PyFloat_FromDouble(number);
                *is_plain = 0;
            }
        }
        else if (type == LUA_TSTRING)
            word = index == 0 ? name_at(L, self) : value_at(L, index + 1);
        else {
            word = Py_NewRef(Py_None);
            *is_plain = 0;
        }
        if (word == NULL)
            Py_CLEAR(words);
        else
            PyList_SET_ITEM(words, index, word);
    }
    return words;
}

/* Raise or return {err = ..., ignore_error_stats_update = true}. */
static int
fail(lua_State *L, const char *text, size_t size, int raises)
{
    lua_createtable(L, 0, 2);
    lua_pushlstring(L, "err", 3);
    lua_pushlstring(L, text, size);
    lua_rawset(L, -3);
    lua_pushlstring(L, "ignore_error_stats_update", 25);
    lua_pushboolean(L, 1);
    lua_rawset(L, -3);
    return raises ? lua_error(L) : 1;
}

#define INTERNAL_ERROR "ERR internal error"
#define MAX_ENCODED_LEVELS 1000

/* Push the reply of the host in `self->reply`. */
static int
give(lua_State *L, Bridge *self, int raises)
{
    PyObject *reply = self->reply;
    long kind = 0;
    if (reply == NULL) {
        PyErr_Clear();
        return fail(L, INTERNAL_ERROR, sizeof(INTERNAL_ERROR) - 1, raises);
    }
    if (PyTuple_CheckExact(reply) && PyTuple_GET_SIZE(reply) == 2) {
        kind = PyLong_AsLong(PyTuple_GET_ITEM(reply, 1));
        reply = PyTuple_GET_ITEM(reply, 0);
    }
    if (kind == FAILURE && PyBytes_CheckExact(reply))
        return fail(L, PyBytes_AS_STRING(reply), (size_t)PyBytes_GET_SIZE(reply), raises);
    if (kind == STATUS) {
        lua_createtable(L, 0, 1);
        lua_pushlstring(L, "ok", 2);
    }
    if (kind == ENCODED && PyBytes_CheckExact(reply)) {
        const char *data = PyBytes_AS_STRING(reply);
        if (push_encoded(L, data, data + PyBytes_GET_SIZE(reply), MAX_ENCODED_LEVELS) == NULL)
            return fail(L, INTERNAL_ERROR, sizeof(INTERNAL_ERROR) - 1, raises);
    }
    else if (!push(L, reply)) {
        PyErr_Clear();
        return fail(L, INTERNAL_ERROR, sizeof(INTERNAL_ERROR) - 1, raises);
    }
    if (kind == STATUS)
        lua_rawset(L, -3);
    Py_CLEAR(self->reply);
    return 1;
}

/* Whether so little memory is left that the script must end. */
static int
is_exhausted(lua_State *L, Bridge *self)
{
    int answer;
    PyObject *said;
    if (lua_gc(L, LUA_GCCOUNT, 0) < self->most_kb)
        return 0;
    said = PyObject_CallNoArgs(self->is_exhausted);
    answer = said != Py_False;
    if (said == NULL)
        PyErr_Clear();
    Py_XDECREF(said);
    return answer;
}

#define OUTSIDE "ERR redis.call can only be called inside a script invocation"

static int
answer(lua_State *L, int raises)
{
    Bridge *self = lua_touserdata(L, UPVALUE(1));
    PyObject *words, *reply;
    int is_plain;
    if (!self->is_inside)
        return fail(L, OUTSIDE, sizeof(OUTSIDE) - 1, raises);
    words = words_of(L, self, lua_gettop(L), &is_plain); /* first: a collection through lupa empties the stack */
    if (words != NULL && !is_plain)
        Py_SETREF(words, PyList_AsTuple(words));
    if (words != NULL && is_exhausted(L, self)) {
        Py_DECREF(words);
        lua_rawgeti(L, LUA_REGISTRYINDEX, self->stop);
        lua_call(L, 0, 0); /* raises an error */
    }
    reply = words == NULL ? NULL : PyObject_CallOneArg(is_plain ? self->call_words : self->call, words);
    Py_XDECREF(words);
    Py_XSETREF(self->reply, reply);
    return give(L, self, raises);
}

static int
redis_call(lua_State *L)
{
    return answer(L, 1);
}

static int
redis_pcall(lua_State *L)
{
    return answer(L, 0);
}

/* Whether the script must end.  Lets other Python threads run. */
static int
must_end(Bridge *self)
{
    PyGILState_STATE state = PyGILState_UNLOCKED;
    int is_inside = self->is_inside, over;
    PyObject *said;
    if (is_inside) {
        Py_BEGIN_ALLOW_THREADS
        Py_END_ALLOW_THREADS
    }
    else
        state = PyGILState_Ensure();
    said = PyObject_CallNoArgs(self->is_over);
    over = said != Py_False;
    if (said == NULL)
        PyErr_Clear();
    Py_XDECREF(said);
    if (!is_inside)
        PyGILState_Release(state);
    return over;
}

/* Called regularly by Lua's hook. */
static int
is_over(lua_State *L)
{
    lua_pushboolean(L, must_end(lua_touserdata(L, UPVALUE(1))));
    return 1;
}

/* Called when `outcome` must reset or report something after the script. */
static int
touch(lua_State *L)
{
    Bridge *self = lua_touserdata(L, UPVALUE(1));
    self->is_touched = 1;
    self->client_resp = 0;
    return 0;
}
