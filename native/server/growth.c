/* Lets long lists grow without being copied; miniredis/app/reclaiming/free_pages.py says why.
 *
 * glibc copies a block that cannot grow in place, unless the block is mapped separately; then the kernel resizes it.
 * Its threshold for mapping only applies if no free memory fits.  So a growing block is first made larger than any free
 * memory, without using its pages, and then cut to size.  It remains an ordinary block of the C allocator.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#define MAPPED_FROM ((size_t)256 << 10)
#define HUGE_BYTES ((size_t)1 << 30)

#ifdef __GLIBC__
static void *(*reallocate)(void *, void *, size_t); /* Python's own function */
static volatile int is_on;

static void *
reallocate_mapped(void *context, void *block, size_t size)
{
    void *huge, *cut;
    if (!is_on || block == NULL || size < MAPPED_FROM || size >= HUGE_BYTES)
        return reallocate(context, block, size);
    huge = reallocate(context, block, HUGE_BYTES);
    if (huge == NULL)
        return reallocate(context, block, size);
    cut = reallocate(context, huge, size);
    return cut == NULL ? huge : cut;
}

static void
turn(int wanted)
{
    if (reallocate == NULL) {
        PyMemAllocatorEx allocator;
        PyMem_GetAllocator(PYMEM_DOMAIN_RAW, &allocator);
        if (allocator.ctx != NULL) /* it has a hook already; that for debugging would fill all pages of the huge block */
            return;
        reallocate = allocator.realloc;
        allocator.realloc = reallocate_mapped;
        PyMem_SetAllocator(PYMEM_DOMAIN_RAW, &allocator);
    }
    is_on = wanted;
}
#else
#define turn(wanted) ((void)(wanted))
#endif

/* map_growing(is_on: bool) -> None */
static PyObject *
map_growing(PyObject *module, PyObject *wanted)
{
    turn(wanted == Py_True);
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"map_growing", map_growing, METH_O, NULL},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef module = {
    PyModuleDef_HEAD_INIT, "_growth", "Lets long lists grow without being copied; see app/reclaiming/free_pages.py.", -1,
    methods, NULL, NULL, NULL, NULL,
};

PyMODINIT_FUNC
PyInit__growth(void)
{
    return PyModule_Create(&module);
}
