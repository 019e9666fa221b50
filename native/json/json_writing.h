/* Writes Python objects as JSON without blanks, in the form of RedisJSON; part of json_text.c.
 *
 * The functions that append return 0 after a failure: with an exception, or without one if memory is lacking.
 */

#define NUMBER_TEXT 32
#define MIN_PLAIN_POINT (-4) /* 0.00001 */
#define MAX_PLAIN_POINT 16

/* Write digits without zeros at their end as a double: 1.0, 1e20, 0.00001, 1e-6. */
static char *
put_decimal(char *to, Decimal number)
{
    char text[DECIMAL_DIGITS];
    const char *digits = digits_before(text + DECIMAL_DIGITS, number.digits);
    int count = (int)(text + DECIMAL_DIGITS - digits), point = count + number.exponent;
    if (point < MIN_PLAIN_POINT || point > MAX_PLAIN_POINT) {
        to = put_positional(to, digits, count, 1);
        *to++ = 'e';
        return put_signed(to, point - 1);
    }
    to = put_positional(to, digits, count, point);
    if (point >= count) {
        *to++ = '.';
        *to++ = '0';
    }
    return to;
}

static int
add_double(Output *out, double value)
{
    if (!isfinite(value)) {
        PyErr_SetString(PyExc_ValueError, "number out of range");
        return 0;
    }
    if (!reserve(out, NUMBER_TEXT))
        return 0;
    if (signbit(value))
        *out->at++ = '-';
    out->at = put_decimal(out->at, value == 0 ? (Decimal){0, 0} : shortest_decimal(value));
    return 1;
}

static int
add_integer(Output *out, PyObject *number)
{
    int overflow, done;
    long long value = PyLong_AsLongLongAndOverflow(number, &overflow);
    PyObject *text;
    if (!overflow) {
        if (!reserve(out, NUMBER_TEXT))
            return 0;
        out->at = put_signed(out->at, value);
        return 1;
    }
    text = PyObject_Repr(number);
    done = text != NULL && add_bytes(out, PyUnicode_1BYTE_DATA(text), (size_t)PyUnicode_GET_LENGTH(text));
    Py_XDECREF(text);
    return done;
}

static inline int
add_character(Output *out, uint32_t code)
{
    if (!reserve(out, LONGEST_CHARACTER))
        return 0;
    out->at = code < ' ' || code == '"' || code == '\\' ? put_escape(out->at, code) : put_utf8(out->at, code);
    return 1;
}

static int
add_ascii(Output *out, const char *at, const char *end)
{
    for (;;) {
        const char *stop = plain_end(at, end);
        if (!add_bytes(out, at, (size_t)(stop - at)))
            return 0;
        if (stop == end)
            return 1;
        if (!add_character(out, (uint32_t)*stop))
            return 0;
        at = stop + 1;
    }
}

/* PyUnicode_AsUTF8 would leave a copy of the text in the string. */
static int
add_unicode(Output *out, PyObject *string)
{
    const void *data = PyUnicode_DATA(string);
    int kind = PyUnicode_KIND(string);
    Py_ssize_t at, length = PyUnicode_GET_LENGTH(string);
    for (at = 0; at < length; at++) {
        uint32_t code = PyUnicode_READ(kind, data, at);
        if (code >= 0xD800 && code < 0xE000) {
            Py_XDECREF(PyUnicode_AsUTF8String(string)); /* raises Python's own error */
            return 0;
        }
        if (!add_character(out, code))
            return 0;
    }
    return 1;
}

static int
add_string(Output *out, PyObject *string)
{
    const char *data;
    if (!PyUnicode_Check(string)) {
        PyErr_Format(PyExc_TypeError, "a document cannot contain a %s here", Py_TYPE(string)->tp_name);
        return 0;
    }
    data = PyUnicode_DATA(string);
    return add_byte(out, '"')
           && (PyUnicode_IS_ASCII(string) ? add_ascii(out, data, data + PyUnicode_GET_LENGTH(string))
                                          : add_unicode(out, string))
           && add_byte(out, '"');
}

static int
add_node(Output *out, PyObject *node, int depth)
{
    PyObject *name, *child;
    Py_ssize_t at = 0, count = 0;
    if (PyFloat_CheckExact(node))
        return add_double(out, PyFloat_AS_DOUBLE(node));
    if (PyLong_CheckExact(node))
        return add_integer(out, node);
    if (node == Py_None)
        return ADD_TEXT(out, "null");
    if (PyBool_Check(node))
        return node == Py_True ? ADD_TEXT(out, "true") : ADD_TEXT(out, "false");
    if (!PyList_Check(node) && !PyDict_Check(node))
        return add_string(out, node);
    if (is_too_deep(depth) || !add_byte(out, PyList_Check(node) ? '[' : '{'))
        return 0;
    while (next_child(node, &at, &name, &child)) {
        if (count++ > 0 && !add_byte(out, ','))
            return 0;
        if (name != NULL && !(add_string(out, name) && add_byte(out, ':')))
            return 0;
        if (!add_node(out, child, depth + 1))
            return 0;
    }
    return add_byte(out, PyList_Check(node) ? ']' : '}');
}
