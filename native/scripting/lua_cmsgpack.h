/* cmsgpack.pack and cmsgpack.unpack (msgpack.org) for the usual values; part of lua_bridge.c.
 *
 * The twins are in miniredis/lua/msgpack.lua.  They are called if a function here returns nothing: for errors,
 * deep nesting, long results and NaN.
 */

#define MSGPACK_LEVELS 16 /* a deeper table is packed as nil */

static uint32_t
bits_of_float(float value)
{
    uint32_t bits;
    memcpy(&bits, &value, sizeof(bits));
    return bits;
}

/* `size` is 4 or 8. */
static double
float_of_bits(uint64_t bits, int size)
{
    uint32_t single_bits = (uint32_t)bits;
    float single;
    double value;
    memcpy(&single, &single_bits, sizeof(single));
    memcpy(&value, &bits, sizeof(value));
    return size == 4 ? single : value;
}

static double
signed_of_bits(uint64_t bits, int size)
{
    uint64_t sign = (uint64_t)1 << (8 * size - 1);
    return bits & sign ? -(double)((~bits & (sign - 1)) + 1) : (double)bits;
}

/* Append a code and the last `size` bytes of a number, the highest first. */
static int
add_coded(Output *out, int code, uint64_t number, int size)
{
    if (!reserve(out, 9))
        return 0;
    *out->at++ = (char)code;
    while (size-- > 0)
        *out->at++ = (char)(number >> 8 * size);
    return 1;
}

/* `wide` is the code for a size of two bytes; that for four follows it. */
static int
add_size(Output *out, uint64_t size, int fixed, uint64_t most_fixed, int wide)
{
    if (size <= most_fixed)
        return add_byte(out, fixed + (int)size);
    if (size <= 0xFF && wide == 0xDA)
        return add_coded(out, 0xD9, size, 1);
    return size <= 0xFFFF ? add_coded(out, wide, size, 2) : add_coded(out, wide + 1, size, 4);
}

static int
add_packed_number(Output *out, double value)
{
    uint64_t bits;
    if (is_whole(value)) {
        long long number = (long long)value;
        int width = number >= 0 ? (number > UINT8_MAX) + (number > UINT16_MAX) + (number > UINT32_MAX)
                                : (number < INT8_MIN) + (number < INT16_MIN) + (number < INT32_MIN);
        if (number >= -32 && number <= 127)
            return add_byte(out, (int)number);
        return add_coded(out, (number >= 0 ? 0xCC : 0xD0) + width, (uint64_t)number, 1 << width);
    }
    if (isinf(value) || (fabs(value) <= FLT_MAX && (float)value == value))
        return add_coded(out, 0xCA, bits_of_float((float)value), 4);
    memcpy(&bits, &value, sizeof(bits));
    return !isnan(value) && add_coded(out, 0xCB, bits, 8);
}

static int add_packed(lua_State *L, Output *out, int levels);

static int
add_packed_table(lua_State *L, Output *out, int levels)
{
    double length;
    int count = 0;
    if (count_elements(L, &length) == length) {
        if (!add_size(out, (uint64_t)length, 0x90, 15, 0xDC))
            return 0;
        for (count = 1; count <= length; count++, lua_settop(L, -2)) {
            lua_rawgeti(L, -1, count);
            if (!add_packed(L, out, levels))
                return 0;
        }
        return 1;
    }
    for (lua_pushnil(L); lua_next(L, -2); lua_settop(L, -2))
        count++;
    if (!add_size(out, (uint64_t)count, 0x80, 15, 0xDE))
        return 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_settop(L, -2)) {
        lua_pushvalue(L, -2);
        if (!add_packed(L, out, levels))
            return 0;
        lua_settop(L, -2);
        if (!add_packed(L, out, levels))
            return 0;
    }
    return 1;
}

/* Append the value on the stack. */
static int
add_packed(lua_State *L, Output *out, int levels)
{
    size_t size;
    const char *text;
    switch (lua_type(L, -1)) {
    case LUA_TSTRING:
        text = lua_tolstring(L, -1, &size);
        return add_size(out, size, 0xA0, 31, 0xDA) && add_bytes(out, text, size);
    case LUA_TNUMBER:
        return add_packed_number(out, lua_tonumber(L, -1));
    case LUA_TBOOLEAN:
        return add_byte(out, lua_toboolean(L, -1) ? 0xC3 : 0xC2);
    case LUA_TTABLE:
        return levels == 0 ? add_byte(out, 0xC0) : lua_checkstack(L, 4) && add_packed_table(L, out, levels - 1);
    default:
        return add_byte(out, 0xC0);
    }
}

static int
msgpack_pack(lua_State *L)
{
    Bridge *self = lua_touserdata(L, UPVALUE(1));
    int count = lua_gettop(L), index, is_done = count > 0;
    clear_output(&self->out);
    for (index = 1; is_done && index <= count; index++, lua_settop(L, count)) {
        lua_pushvalue(L, index);
        is_done = add_packed(L, &self->out, MSGPACK_LEVELS);
    }
    return give_output(L, self, is_done);
}

/* -- unpacking; each function returns 0 if it gives up */

typedef struct {
    const unsigned char *at, *end;
} Packed;

static int
read_unsigned(Packed *data, int size, uint64_t *number)
{
    if (data->end - data->at < size)
        return 0;
    for (*number = 0; size > 0; size--)
        *number = *number << 8 | *data->at++;
    return 1;
}

static int push_unpacked(lua_State *L, Packed *data, int levels);

static int
push_packed_string(lua_State *L, Packed *data, uint64_t size)
{
    if (size > (uint64_t)(data->end - data->at))
        return 0;
    lua_pushlstring(L, (const char *)data->at, (size_t)size);
    data->at += size;
    return 1;
}

static int
push_packed_table(lua_State *L, Packed *data, uint64_t count, int is_map, int levels)
{
    int index;
    if (count >= INT_MAX || levels == 0 || !lua_checkstack(L, 3))
        return 0;
    lua_createtable(L, 0, 0);
    for (index = 1; index <= (int)count; index++) {
        if (!push_unpacked(L, data, levels - 1))
            return 0;
        if (!is_map) {
            lua_rawseti(L, -2, index);
            continue;
        }
        if (lua_type(L, -1) == LUA_TNIL || !push_unpacked(L, data, levels - 1))
            return 0;
        lua_rawset(L, -3);
    }
    return 1;
}

/* A number with a code from 0xCA to 0xD3.  Unsigned integers of 64 bits are read as signed ones, as in Redis. */
static int
push_packed_number(lua_State *L, Packed *data, int code)
{
    int size = 1 << (code & 3);
    uint64_t bits;
    double value;
    if (!read_unsigned(data, size, &bits))
        return 0;
    value = code <= 0xCB ? float_of_bits(bits, size) : code >= 0xCF ? signed_of_bits(bits, size) : (double)bits;
    lua_pushnumber(L, value);
    return !isnan(value);
}

static int
push_unpacked(lua_State *L, Packed *data, int levels)
{
    uint64_t size;
    int code;
    if (data->at == data->end)
        return 0;
    code = *data->at++;
    if (code < 0x80 || code >= 0xE0)
        lua_pushnumber(L, code < 0x80 ? code : code - 256);
    else if (code < 0xA0)
        return push_packed_table(L, data, code & 15, code < 0x90, levels);
    else if (code < 0xC0)
        return push_packed_string(L, data, code & 31);
    else if (code == 0xC0)
        lua_pushnil(L);
    else if (code == 0xC2 || code == 0xC3)
        lua_pushboolean(L, code == 0xC3);
    else if (code >= 0xCA && code <= 0xD3)
        return push_packed_number(L, data, code);
    else if (code >= 0xD9 && code <= 0xDB)
        return read_unsigned(data, 1 << (code - 0xD9), &size) && push_packed_string(L, data, size);
    else
        return code >= 0xDC && read_unsigned(data, 2 << (code & 1), &size)
               && push_packed_table(L, data, size, code >= 0xDE, levels);
    return 1;
}

/* Lua: unpack_at(text, position) -> the value, and the position after it */
static int
msgpack_unpack_at(lua_State *L)
{
    size_t size;
    const unsigned char *text, *first;
    double position = lua_tonumber(L, 2);
    Packed data;
    int is_done;
    if (lua_type(L, 1) != LUA_TSTRING)
        return 0;
    text = (const unsigned char *)lua_tolstring(L, 1, &size);
    if (!(position >= 1 && position <= (double)size))
        return 0;
    first = text + (size_t)position - 1;
    data = (Packed){first, text + size};
    is_done = push_unpacked(L, &data, MAX_LEVELS);
    count_work(L, lua_touserdata(L, UPVALUE(1)), (size_t)(data.at - first));
    if (is_done)
        lua_pushnumber(L, (double)(data.at - text + 1));
    return is_done ? 2 : 0;
}
