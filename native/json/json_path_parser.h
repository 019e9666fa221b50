/* Parses the usual JSONPaths by recursive descent; part of json_paths.c.
 *
 * It accepts a part of the grammar of miniredis/modules/json/path_parser.py: no functions, arithmetic, patterns, sets
 * or escapes, and in a condition only constants and paths from @ to a single node.  For all else, and for errors, its
 * functions return NULL without an exception.
 */

#define MAX_STEPS 64
#define MAX_NESTED 16
#define INDEX_DIGITS 9
#define INTEGER_DIGITS 18
#define LONGEST_DECIMAL 40

typedef struct {
    const char *at; /* in a text that ends with a zero byte */
    int depth;
} Parser;

static int
is_digit(char letter)
{
    return letter >= '0' && letter <= '9';
}

static char
peek(Parser *parser)
{
    while (*parser->at == ' ')
        parser->at++;
    return *parser->at;
}

static int
takes(Parser *parser, const char *word)
{
    if (peek(parser) != *word || strncmp(parser->at, word, strlen(word)) != 0)
        return 0;
    parser->at += strlen(word);
    return 1;
}

/* Append an item and release it; if that fails or the item is NULL, release the list too and set it to NULL. */
static void
gather(PyObject **list, PyObject *item)
{
    if (item == NULL || (*list != NULL && PyList_Append(*list, item) < 0))
        Py_CLEAR(*list);
    Py_XDECREF(item);
}

/* (kind, first) or (kind, first, second); it takes over the references. */
static PyObject *
tagged(int kind, int count, PyObject *first, PyObject *second)
{
    PyObject *tag = first == NULL || (count == 2 && second == NULL) ? NULL : PyLong_FromLong(kind);
    PyObject *made = tag == NULL ? NULL : PyTuple_Pack(1 + count, tag, first, second);
    Py_XDECREF(tag);
    Py_XDECREF(first);
    Py_XDECREF(second);
    return made;
}

/* Read an integer without zeros before it; 0 if there is none or it has too many digits. */
static int
read_integer(Parser *parser, int most_digits, long long *number)
{
    int is_negative = peek(parser) == '-', count;
    const char *digits = parser->at + is_negative;
    long long value = 0;
    for (count = 0; is_digit(digits[count]); count++) {
        if (count == most_digits)
            return 0;
        value = value * 10 + (digits[count] - '0');
    }
    if (count == 0 || (count > 1 && *digits == '0'))
        return 0;
    parser->at = digits + count;
    *number = is_negative ? -value : value;
    return 1;
}

static PyObject *
parse_name(Parser *parser)
{
    const char *first = parser->at, *at = first;
    while (is_digit(*at) || ((*at | 0x20) >= 'a' && (*at | 0x20) <= 'z') || (*at && strchr("_-`+#%$^/:", *at)))
        at++;
    parser->at = at;
    return at == first ? NULL : PyUnicode_FromStringAndSize(first, at - first);
}

static PyObject *
parse_string(Parser *parser)
{
    const char *first = parser->at + 1, *at = first;
    PyObject *string;
    for (; *at != *parser->at; at++)
        if (*at == '\0' || *at == '\\')
            return NULL;
    parser->at = at + 1;
    string = PyUnicode_FromStringAndSize(first, at - first);
    if (string == NULL && PyErr_ExceptionMatches(PyExc_UnicodeDecodeError))
        PyErr_Clear();
    return string;
}

static int
is_at_string(Parser *parser)
{
    return peek(parser) == '"' || *parser->at == '\'';
}

/* A name in quotes or an index. */
static PyObject *
parse_key(Parser *parser)
{
    long long index;
    if (is_at_string(parser))
        return parse_string(parser);
    return read_integer(parser, INDEX_DIGITS, &index) ? PyLong_FromLongLong(index) : NULL;
}

/* -- conditions */

static PyObject *
parse_number(Parser *parser)
{
    const char *first = parser->at;
    char text[LONGEST_DECIMAL + 1];
    long long whole;
    double value;
    if (!read_integer(parser, INTEGER_DIGITS, &whole))
        return NULL;
    if (*parser->at != '.' || !is_digit(parser->at[1]))
        return PyLong_FromLongLong(whole);
    do
        parser->at++;
    while (is_digit(*parser->at));
    if (parser->at - first > LONGEST_DECIMAL)
        return NULL;
    memcpy(text, first, (size_t)(parser->at - first));
    text[parser->at - first] = '\0';
    value = PyOS_string_to_double(text, NULL, NULL);
    return PyErr_Occurred() ? NULL : PyFloat_FromDouble(value);
}

/* A constant, or the list of keys that lead from @ to a node. */
static PyObject *
parse_operand(Parser *parser)
{
    PyObject *keys;
    if (is_at_string(parser))
        return parse_string(parser);
    if (takes(parser, "true"))
        Py_RETURN_TRUE;
    if (takes(parser, "false"))
        Py_RETURN_FALSE;
    if (takes(parser, "null"))
        Py_RETURN_NONE;
    if (!takes(parser, "@"))
        return parse_number(parser);
    keys = PyList_New(0);
    while (keys != NULL && (*parser->at == '.' || *parser->at == '[')) {
        int has_bracket = *parser->at++ == '[';
        gather(&keys, has_bracket ? parse_key(parser) : parse_name(parser));
        if (has_bracket && !takes(parser, "]"))
            Py_CLEAR(keys);
    }
    return keys;
}

static PyObject *
parse_comparison(Parser *parser)
{
    static const char *const symbols[] = {[Py_LT] = "<", [Py_LE] = "<=", [Py_EQ] = "==",
                                          [Py_NE] = "!=", [Py_GT] = ">", [Py_GE] = ">="};
    PyObject *left = parse_operand(parser);
    int relation;
    if (left == NULL)
        return NULL;
    for (relation = Py_GE; relation >= Py_LT; relation--) /* so <= comes before < */
        if (takes(parser, symbols[relation]))
            return tagged(relation, 2, left, parse_operand(parser));
    if (!PyList_Check(left))
        Py_CLEAR(left);
    return tagged(EXISTS, 1, left, NULL);
}

static PyObject *parse_joined(Parser *parser, int kind);

static PyObject *
parse_test(Parser *parser)
{
    PyObject *test;
    if (++parser->depth > MAX_NESTED)
        return NULL;
    if (takes(parser, "!"))
        test = tagged(NOT, 1, parse_test(parser), NULL);
    else if (!takes(parser, "("))
        test = parse_comparison(parser);
    else if ((test = parse_joined(parser, ANY)) != NULL && !takes(parser, ")"))
        Py_CLEAR(test);
    parser->depth--;
    return test;
}

/* Tests joined by || for ANY, by && for ALL. */
static PyObject *
parse_joined(Parser *parser, int kind)
{
    const char *symbol = kind == ANY ? "||" : "&&";
    PyObject *first = kind == ANY ? parse_joined(parser, ALL) : parse_test(parser), *tests;
    if (first == NULL || !takes(parser, symbol))
        return first;
    tests = PyList_New(0);
    gather(&tests, first);
    if (tests != NULL)
        do
            gather(&tests, kind == ANY ? parse_joined(parser, ALL) : parse_test(parser));
        while (tests != NULL && takes(parser, symbol));
    return tagged(kind, 1, tests, NULL);
}

/* -- steps */

/* The rest of a slice, after its first colon. */
static PyObject *
parse_slice(Parser *parser, long long start)
{
    long long end = PY_SSIZE_T_MAX, stride = 1;
    read_integer(parser, INDEX_DIGITS, &end);
    if (takes(parser, ":"))
        read_integer(parser, INDEX_DIGITS, &stride);
    return stride < 1 ? NULL : Py_BuildValue("(iLLL)", SLICE, start, end, stride);
}

static PyObject *
parse_selector(Parser *parser)
{
    PyObject *first, *keys;
    int are_names;
    if (takes(parser, "?"))
        return tagged(FILTER, 1, parse_joined(parser, ANY), NULL);
    if (takes(parser, "*"))
        return tagged(WILDCARD, 1, Py_NewRef(Py_None), NULL);
    if (takes(parser, ":"))
        return parse_slice(parser, 0);
    are_names = is_at_string(parser);
    first = parse_key(parser);
    if (first != NULL && !are_names && takes(parser, ":")) {
        Py_SETREF(first, parse_slice(parser, PyLong_AsLongLong(first)));
        return first;
    }
    if (first == NULL || peek(parser) != ',')
        return first;
    keys = PyList_New(0);
    gather(&keys, first);
    while (keys != NULL && takes(parser, ","))
        gather(&keys, is_at_string(parser) == are_names ? parse_key(parser) : NULL);
    return tagged(UNION, 1, keys, NULL);
}

/* A step, after its dots if it has any. */
static PyObject *
parse_step(Parser *parser)
{
    PyObject *step;
    if (*parser->at != '*' && *parser->at != '[')
        return parse_name(parser);
    if (*parser->at++ == '*')
        return tagged(WILDCARD, 1, Py_NewRef(Py_None), NULL);
    step = parse_selector(parser);
    if (step != NULL && !takes(parser, "]"))
        Py_CLEAR(step);
    return step;
}

static PyObject *
parse_steps(Parser *parser)
{
    PyObject *steps = *parser->at++ == '$' ? PyList_New(0) : NULL;
    while (steps != NULL && (*parser->at == '.' || *parser->at == '[') && PyList_GET_SIZE(steps) < MAX_STEPS) {
        if (parser->at[0] == '.' && parser->at[1] == '.') {
            parser->at++;
            gather(&steps, tagged(DESCENT, 1, Py_NewRef(Py_None), NULL));
        }
        parser->at += *parser->at == '.';
        if (steps != NULL)
            gather(&steps, parse_step(parser));
    }
    return steps;
}
