/* Included before every file that mypyc generates.  Functions that are only called for errors are marked as rare, so
 * that the compiler moves the code that leads to them elsewhere.  The remaining code is half as long, which saves
 * instruction cache and resident memory.
 */

#include <Python.h>

void CPyError_OutOfMemory(void) __attribute__((cold));
void CPy_TypeError(const char *expected, PyObject *value) __attribute__((cold));
void CPy_AddTraceback(const char *filename, const char *funcname, int line, PyObject *globals) __attribute__((cold));

/* mypyc's name for an attribute `_argv` is a macro of stdlib.h on Windows. */
#undef __argv
#undef __argc
