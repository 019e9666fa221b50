/* Shortcuts for the calls that mypyc generates most often; included in each generated unit, after CPy.h.
 *
 * mypyc reaches an item of a list, a method of a built-in type and a function in C through the general calls of its
 * runtime or of Python, which cost more than the work itself.  Each function here handles the usual case in place and
 * leaves every other, and every error, to the call that it replaces.  tests/compiler/test_shortcuts.py compares them,
 * and docs/benchmark.rst has the gain of each.
 */

/* tools/compiler/units.py puts this into the code, since a macro cannot choose by the number of its arguments. */
int take_two_arguments(PyObject *const *args, Py_ssize_t count, PyObject *names, CPyArg_Parser *parser, PyObject **first,
                       PyObject **second);

/* units.py puts this in place of the code that mypyc writes for each import of a compiled module. */
PyObject *import_compiled(PyObject *name, PyObject *(*create)(void), int (*execute)(PyObject *), CPyModule **module,
                          CPyModuleCache *cache, CPyImportState *state, CPyModuleLockAPI *locks, PyObject *library,
                          PyObject *suffix);

/* Python delays the freeing of deeply nested objects, and links them through their headers for the garbage collector.
 * mypyc asks for that also for `acyclic` classes, which have no header, so the link would overwrite the block before.
 * A deallocator of NULL turns the delay off.  Such objects nest only by way of lists and dicts, which keep it. */
#undef CPy_TRASHCAN_BEGIN
#define CPy_TRASHCAN_BEGIN(op, dealloc) Py_TRASHCAN_BEGIN(op, (PyType_IS_GC(Py_TYPE(op)) ? (destructor)dealloc : NULL))

/* mypyc does not check this result, so a lack of memory would crash the process without a message. */
static inline PyObject *
box_float(double number)
{
    PyObject *boxed = PyFloat_FromDouble(number);
    if (unlikely(boxed == NULL))
        CPyError_OutOfMemory();
    return boxed;
}

#define PyFloat_FromDouble box_float

/* These are in shortcut_calls.h. */
bool is_less_if_long(CPyTagged left, CPyTagged right);
PyObject *box_int64(long long number);
PyObject *box_tagged(CPyTagged number);
PyObject *integer_string(CPyTagged number);
PyObject *integer_text(CPyTagged number);
PyObject *get_item(PyObject *container, PyObject *key);
int set_item(PyObject *container, PyObject *key, PyObject *value);
int delete_item(PyObject *container, PyObject *key);
PyObject *add_in_place(PyObject *left, PyObject *right);
int contains(PyObject *container, PyObject *item);
PyObject *join_bytes(PyObject *separator, PyObject *pieces);
PyObject *call_object(PyObject *callable, PyObject *const *args, size_t flagged_count, PyObject *names);
PyObject *call_method(PyObject *name, PyObject *const *args, size_t flagged_count, PyObject *names);

#define CPyTagged_IsLt_ is_less_if_long
#define PyLong_FromLongLong box_int64
#define CPyTagged_StealAsObject box_tagged
#define CPyTagged_Str integer_string
#define CPyTagged_AsciiBytes integer_text
#define PyObject_GetItem get_item
#define PyObject_SetItem set_item
#define PyObject_DelItem delete_item
#define PyNumber_InPlaceAdd add_in_place
#define PySequence_Contains contains
#define CPyBytes_Join join_bytes
#define PyObject_Vectorcall call_object
#define PyObject_VectorcallMethod call_method

/* Inline code gains only where it is optimised, and would make the other units slow to compile. */
#ifdef HOT_UNIT

/* -- integers */

/* mypyc leaves a factor that is negative or has over 30 bits, such as a Unix time, to Python. */
static inline CPyTagged
multiply(CPyTagged left, CPyTagged right)
{
    Py_ssize_t product;
    if (CPyTagged_CheckShort(left | right)
        && !__builtin_mul_overflow((Py_ssize_t)left, CPyTagged_ShortAsSsize_t(right), &product))
        return (CPyTagged)product;
    return CPyTagged_Multiply_(left, right);
}

#define CPyTagged_Multiply multiply

/* -- lists */

static inline int
has_item(PyObject *list, int64_t index)
{
    return (uint64_t)index < (uint64_t)PyList_GET_SIZE(list);
}

/* Whether a tagged integer is a short one that indexes an item from the start. */
static inline int
has_tagged_item(PyObject *list, CPyTagged index)
{
    return CPyTagged_CheckShort(index) && has_item(list, (int64_t)(index >> 1));
}

static inline PyObject *
item_by_tagged(PyObject *list, CPyTagged index)
{
    return likely(has_tagged_item(list, index)) ? Py_NewRef(PyList_GET_ITEM(list, index >> 1))
                                                : CPyList_GetItem(list, index);
}

static inline PyObject *
item_by_int64(PyObject *list, int64_t index)
{
    return likely(has_item(list, index)) ? Py_NewRef(PyList_GET_ITEM(list, index)) : CPyList_GetItemInt64(list, index);
}

static inline PyObject *
borrowed_by_tagged(PyObject *list, CPyTagged index)
{
    return likely(has_tagged_item(list, index)) ? PyList_GET_ITEM(list, index >> 1)
                                                : CPyList_GetItemBorrow(list, index);
}

static inline PyObject *
borrowed_by_int64(PyObject *list, int64_t index)
{
    return likely(has_item(list, index)) ? PyList_GET_ITEM(list, index) : CPyList_GetItemInt64Borrow(list, index);
}

/* mypyc calls this for lists only. */
static inline int
append_item(PyObject *list, PyObject *item)
{
    const Py_ssize_t size = PyList_GET_SIZE(list);
    if (size >= ((PyListObject *)list)->allocated)
        return PyList_Append(list, item);
    PyList_SET_ITEM(list, size, Py_NewRef(item));
    Py_SET_SIZE(list, size + 1);
    return 0;
}

#define CPyList_GetItem item_by_tagged
#define CPyList_GetItemShort item_by_tagged
#define CPyList_GetItemInt64 item_by_int64
#define CPyList_GetItemBorrow borrowed_by_tagged
#define CPyList_GetItemShortBorrow borrowed_by_tagged
#define CPyList_GetItemInt64Borrow borrowed_by_int64
#define PyList_Append append_item

#endif
