/* Finds nodes in the text of a packed document; part of json_text.c.
 *
 * The text is read in blocks of 64 bytes, with a bit for each byte, as in simdjson (Langdale and Lemire, "Parsing
 * gigabytes of JSON per second", 2019).  Only the brackets and commas outside of strings are then looked at one by one:
 *
 *     text      {"a":"x,\"]","b":[1,2]}
 *     quotes     1 1 1     1 1 1            not the escaped one
 *     inside     11  111111  11             each bit is the sum, modulo 2, of the quotes up to it
 *     brackets  1                1   11
 *     commas                1      1
 *
 * In a text that is not packed JSON the results are wrong, but not beyond `end`.
 */

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#define BLOCK_BYTES 64

typedef char Lane __attribute__((vector_size(16)));

typedef struct {
    uint64_t quotes, backslashes, openings, closings, commas;
} Marks;

/* A bit for each byte of the result of a comparison. */
static inline uint64_t
bits_of(Lane equal)
{
#ifdef __SSE2__
    return (uint64_t)_mm_movemask_epi8((__m128i)equal);
#else
    const uint64_t ones = 0x0101010101010101;
    uint64_t halves[2];
    equal &= (Lane){1, 2, 4, 8, 16, 32, 64, (char)128, 1, 2, 4, 8, 16, 32, 64, (char)128};
    memcpy(halves, &equal, sizeof halves);
    return halves[0] * ones >> 56 | halves[1] * ones >> 56 << 8;
#endif
}

static inline Marks
marks_at(const char *at, const char *end)
{
    char last[BLOCK_BYTES];
    Marks marks = {0};
    assert(at < end);
    if (end - at < BLOCK_BYTES)
        at = memcpy(memset(last, 0, sizeof last), at, (size_t)(end - at));
    for (int first = 0; first < BLOCK_BYTES; first += (int)sizeof(Lane)) {
        Lane lane;
        memcpy(&lane, at + first, sizeof lane);
        marks.quotes |= bits_of((Lane)(lane == '"')) << first;
        marks.backslashes |= bits_of((Lane)(lane == '\\')) << first;
        marks.openings |= bits_of((Lane)((lane | 0x20) == '{')) << first; /* or '[' */
        marks.closings |= bits_of((Lane)((lane | 0x20) == '}')) << first;
        marks.commas |= bits_of((Lane)(lane == ',')) << first;
    }
    return marks;
}

/* What one block tells the next. */
typedef struct {
    uint64_t in_string;  /* all bits, or none */
    uint64_t is_escaped; /* 1 or 0, for the first byte */
} Carry;

/* The bytes of a block that are within strings. */
static inline uint64_t
string_bits(const Marks *marks, Carry *carry)
{
    uint64_t escaped = carry->is_escaped, left = marks->backslashes & ~escaped, inside;
    for (carry->is_escaped = 0; left != 0;) {
        const uint64_t backslash = left & -left;
        escaped |= backslash << 1;
        carry->is_escaped = backslash >> 63;
        left &= ~(backslash | backslash << 1);
    }
    inside = marks->quotes & ~escaped;
    for (int shift = 1; shift < BLOCK_BYTES; shift *= 2)
        inside ^= inside << shift;
    inside ^= carry->in_string;
    carry->in_string = -(inside >> 63);
    return inside;
}

/* The end of a string, from its opening quote or any other byte but the closing one. */
static inline const char *
after_string(const char *at, const char *end)
{
    while ((at = memchr(at + 1, '"', (size_t)(end - at - 1))) != NULL) {
        const char *before = at - 1;
        while (*before == '\\') /* it stops at the opening quote */
            before--;
        if ((at - before) % 2 == 1)
            return at + 1;
    }
    return end;
}

/* Whether the name that `scratch` has, in quotes, is at `at`. */
static inline int
is_name_at(const char *at, const char *end)
{
    const size_t size = output_size(&scratch);
    return (size_t)(end - at) > size && at[size - 2] == scratch.start[size - 2] && memcmp(at, scratch.start, size) == 0;
}

/* Pass over the children of a container, from the start of one on.  Stops at the comma that makes `*count` equal to
 * `most`; if `by_name`, at the comma before the name in `scratch`; else at the closing bracket. */
static inline const char *
skip_children(const char *at, const char *end, Py_ssize_t most, int by_name, Py_ssize_t *count)
{
    Carry carry = {0, 0};
    int depth = 0;
    for (*count = 0; at < end;) {
        const Marks marks = marks_at(at, end);
        const uint64_t outside = ~string_bits(&marks, &carry);
        uint64_t brackets = (marks.openings | marks.closings) & outside, commas = marks.commas & outside;
        for (;;) {
            const uint64_t bracket = brackets & -brackets; /* 0 after the last, so that all bits are before it */
            for (uint64_t own = depth == 0 ? commas & (bracket - 1) : 0; own != 0; own &= own - 1) {
                const char *comma = at + __builtin_ctzll(own);
                if (++*count == most || (by_name && is_name_at(comma + 1, end)))
                    return comma;
            }
            if (bracket == 0)
                break;
            depth += marks.openings & bracket ? 1 : -1;
            if (depth < 0)
                return at + __builtin_ctzll(bracket);
            commas &= ~(bracket - 1);
            brackets ^= bracket;
        }
        at += Py_MIN(BLOCK_BYTES, end - at);
        if (outside == 0) { /* a long string */
            at = after_string(at - 1, end);
            carry = (Carry){0, 0};
        }
    }
    return end;
}

static const char *
after_value(const char *at, const char *end)
{
    Py_ssize_t count;
    return skip_children(at, end, 1, 0, &count);
}

/* The start of the value with a name, which `scratch` has in quotes, or NULL. */
static const char *
find_member(const char *at, const char *end)
{
    Py_ssize_t count;
    if (*at != '{' || (!is_name_at(at + 1, end) && *(at = skip_children(at + 1, end, PY_SSIZE_T_MAX, 1, &count)) != ','))
        return NULL;
    return at + 1 + output_size(&scratch) + 1;
}

/* The number of elements of the array that begins at `*at`, which is moved to its closing bracket. */
static Py_ssize_t
count_elements(const char **at, const char *end)
{
    Py_ssize_t commas;
    if (*++*at == ']')
        return 0;
    *at = skip_children(*at, end, PY_SSIZE_T_MAX, 0, &commas);
    return commas + 1;
}

static const char *
find_element(const char *at, const char *end, Py_ssize_t index)
{
    const char *closing = at;
    Py_ssize_t count;
    if (*at != '[' || at[1] == ']')
        return NULL;
    if (index < 0)
        index = absolute(index, count_elements(&closing, end));
    if (index > 0 && *(at = skip_children(at + 1, end, index, 0, &count)) != ',')
        return NULL;
    return at + 1;
}

/* The start of the child with a name or index; NULL if there is none, or with an exception. */
static const char *
find_child(const char *at, const char *end, PyObject *key)
{
    if (PyLong_Check(key)) {
        Py_ssize_t index = PyLong_AsSsize_t(key);
        return index == -1 && PyErr_Occurred() ? NULL : find_element(at, end, index);
    }
    scratch.at = scratch.start;
    if (add_string(&scratch, key))
        return find_member(at, end);
    if (!PyErr_Occurred())
        PyErr_NoMemory();
    return NULL;
}
