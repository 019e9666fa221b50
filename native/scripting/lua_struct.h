/* struct.pack and struct.unpack for formats without alignment and with integers of up to 8 bytes; part of lua_bridge.c.
 * The twin is miniredis/scripting/structs.py, which is called if a function here returns nothing.
 */

#define MAX_UNPACKED 100

typedef struct {
    const char *at, *end;
    int is_little;
    char option;
    size_t size;
} Format;

static int
start_format(lua_State *L, Format *format)
{
    size_t size;
    if (lua_type(L, 1) != LUA_TSTRING)
        return 0;
    format->at = lua_tolstring(L, 1, &size);
    format->end = format->at + size;
    format->is_little = 1;
    return 1;
}

/* Read the next option for a value: 1, 0 at the end, or -1 to give up. */
static int
next_option(Format *format)
{
    static const char options[] = "bBhHlLTfdiIcs", sizes[] = {1, 1, 2, 2, 8, 8, 8, 4, 8, 4, 4, 1, 0};
    const char *found;
    for (; *format->at == '<' || *format->at == '>' || *format->at == ' '; format->at++)
        if (*format->at != ' ')
            format->is_little = *format->at == '<';
    if (format->at == format->end)
        return 0;
    format->option = *format->at++;
    if ((found = memchr(options, format->option, sizeof(sizes))) == NULL)
        return -1;
    format->size = (size_t)sizes[found - options];
    if (strchr("iIc", format->option) != NULL && is_digit(*format->at))
        for (format->size = 0; is_digit(*format->at) && format->size < MAX_OUTPUT; format->at++)
            format->size = format->size * 10 + (size_t)(*format->at - '0');
    if (format->option == 'c' || format->option == 's')
        return format->size < MAX_OUTPUT ? 1 : -1;
    return format->size >= 1 && format->size <= 8 ? 1 : -1;
}

static int
add_struct_number(Output *out, const Format *format, double value)
{
    uint64_t bits;
    size_t index;
    if (!(fabs(value) < 9223372036854775808.0) || !reserve(out, 8))
        return 0;
    bits = (uint64_t)(long long)value;
    if (format->option == 'd')
        memcpy(&bits, &value, sizeof(bits));
    else if (format->option == 'f')
        bits = bits_of_float((float)value);
    for (index = 0; index < format->size; index++)
        *out->at++ = (char)(bits >> 8 * (format->is_little ? index : format->size - 1 - index));
    return 1;
}

static int
add_struct_value(lua_State *L, Output *out, const Format *format, int index)
{
    const char *text;
    size_t size;
    if (format->option != 'c' && format->option != 's')
        return lua_type(L, index) == LUA_TNUMBER && add_struct_number(out, format, lua_tonumber(L, index));
    if (lua_type(L, index) != LUA_TSTRING)
        return 0;
    text = lua_tolstring(L, index, &size);
    return size >= format->size && add_bytes(out, text, format->size ? format->size : size + (format->option == 's'));
}

static int
struct_pack(lua_State *L)
{
    Bridge *self = lua_touserdata(L, UPVALUE(1));
    Format format;
    int index = 2, state;
    if (!start_format(L, &format))
        return 0;
    clear_output(&self->out);
    while ((state = next_option(&format)) > 0 && index <= lua_gettop(L)
           && add_struct_value(L, &self->out, &format, index))
        index++;
    return give_output(L, self, state == 0 && index > 2);
}

static int
push_struct_number(lua_State *L, const Format *format, Packed *data)
{
    uint64_t bits = 0;
    size_t index;
    double value;
    for (index = 0; index < format->size; index++)
        bits |= (uint64_t)*data->at++ << 8 * (format->is_little ? index : format->size - 1 - index);
    if (format->option == 'd' || format->option == 'f')
        value = float_of_bits(bits, (int)format->size);
    else
        value = format->option >= 'a' ? signed_of_bits(bits, (int)format->size) : (double)bits;
    lua_pushnumber(L, value);
    return !isnan(value);
}

/* `has_value`: the value before this one is on the stack. */
static int
push_struct_value(lua_State *L, const Format *format, Packed *data, int has_value)
{
    const unsigned char *zero;
    double size;
    if (format->size > (size_t)(data->end - data->at))
        return 0;
    if (format->option == 's') {
        zero = memchr(data->at, 0, (size_t)(data->end - data->at));
        return zero != NULL && push_packed_string(L, data, (uint64_t)(zero - data->at)) && data->at++;
    }
    if (format->option != 'c')
        return push_struct_number(L, format, data);
    if (format->size > 0)
        return push_packed_string(L, data, format->size);
    size = has_value && lua_type(L, -1) == LUA_TNUMBER ? lua_tonumber(L, -1) : -1;
    lua_settop(L, -2);
    return size >= 0 && size < MAX_OUTPUT && push_packed_string(L, data, (uint64_t)size);
}

static int
struct_unpack(lua_State *L)
{
    int given = lua_gettop(L), state;
    double position = given < 3 ? 1 : lua_type(L, 3) == LUA_TNUMBER ? lua_tonumber(L, 3) : 0;
    const unsigned char *text;
    size_t size;
    Format format;
    Packed data;
    if (!start_format(L, &format) || lua_type(L, 2) != LUA_TSTRING)
        return 0;
    text = (const unsigned char *)lua_tolstring(L, 2, &size);
    if (!(position >= 1 && position <= (double)size) || size > BYTES_PER_CHECK)
        return 0;
    data = (Packed){text + (size_t)position - 1, text + size};
    while ((state = next_option(&format)) > 0)
        if (lua_gettop(L) > MAX_UNPACKED || !lua_checkstack(L, 2)
            || !push_struct_value(L, &format, &data, lua_gettop(L) > given))
            return 0;
    if (state < 0)
        return 0;
    lua_pushnumber(L, (double)(data.at - text + 1));
    return lua_gettop(L) - given;
}
