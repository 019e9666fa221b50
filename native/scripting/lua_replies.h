/* Converts between replies and Lua's tables; part of lua_bridge.c.
 *
 * The twins are `parse_encoded` in miniredis/scripting/conversion.py, and the encoder in miniredis/lua/replies.lua.
 */

/* Push a value of RESP2 as redis.call returns it; return the position after it, or NULL if it is none. */
static const char *
push_encoded(lua_State *L, const char *at, const char *end, int levels)
{
    const char *line = at + 1, *stop = at < end ? memchr(at, '\r', (size_t)(end - at)) : NULL, *digit;
    unsigned long long number = 0;
    int index;
    if (stop == NULL || stop == at || end - stop < 2 || levels == 0 || !lua_checkstack(L, 3))
        return NULL;
    if (*at == '+' || *at == '-') {
        lua_createtable(L, 0, 1);
        lua_pushlstring(L, *at == '+' ? "ok" : "err", *at == '+' ? 2 : 3);
        lua_pushlstring(L, line, (size_t)(stop - line));
        lua_rawset(L, -3);
        return stop + 2;
    }
    for (digit = line + (*line == '-'); digit < stop; digit++)
        number = number * 10 + (unsigned long long)(*digit - '0');
    if (*at == ':') {
        lua_pushnumber(L, *line == '-' ? -(double)number : (double)number);
        return stop + 2;
    }
    if (*line == '-') {
        lua_pushboolean(L, 0);
        return stop + 2;
    }
    if (number > (unsigned long long)(end - stop - 2))
        return NULL;
    if (*at == '$' && number + 2 <= (unsigned long long)(end - stop - 2)) {
        lua_pushlstring(L, stop + 2, (size_t)number);
        return stop + 4 + number;
    }
    if (*at != '*' || number >= INT_MAX)
        return NULL;
    lua_createtable(L, (int)number, 0);
    for (at = stop + 2, index = 1; index <= (int)number; index++) {
        if ((at = push_encoded(L, at, end, levels - 1)) == NULL)
            return NULL;
        lua_rawseti(L, -2, index);
    }
    return at;
}

/* -- the result of a script; each function returns 0 to leave it to the twin */

static int
add_header(Output *out, char kind, long long number)
{
    if (!reserve(out, INTEGER_TEXT + 3))
        return 0;
    *out->at++ = kind;
    out->at = put_signed(out->at, number);
    return ADD_TEXT(out, "\r\n");
}

/* The table on the stack has a field with a name.  It must be a status, {ok = text}. */
static int
add_status(lua_State *L, Output *out)
{
    const char *text;
    size_t size;
    lua_pushlstring(L, "err", 3);
    lua_rawget(L, -2);
    lua_pushlstring(L, "ok", 2);
    lua_rawget(L, -3);
    if (lua_type(L, -2) == LUA_TSTRING || lua_type(L, -1) != LUA_TSTRING)
        return 0;
    text = lua_tolstring(L, -1, &size);
    if (memchr(text, '\r', size) || memchr(text, '\n', size) || !add_byte(out, '+') || !add_bytes(out, text, size))
        return 0;
    lua_settop(L, -3);
    return ADD_TEXT(out, "\r\n");
}

static int add_reply(lua_State *L, Output *out, int resp, int levels);

static int
add_table_reply(lua_State *L, Output *out, int resp, int levels)
{
    int count = 0, index;
    for (lua_pushnil(L); lua_next(L, -2); lua_settop(L, -2)) {
        if (lua_type(L, -2) != LUA_TNUMBER) {
            lua_settop(L, -3);
            return add_status(L, out);
        }
        count += lua_tonumber(L, -2) == count + 1; /* mostly the keys come in their order */
    }
    for (lua_rawgeti(L, -1, count + 1); lua_type(L, -1) != LUA_TNIL; lua_rawgeti(L, -1, ++count + 1))
        lua_settop(L, -2);
    lua_settop(L, -2);
    if (!add_header(out, '*', count))
        return 0;
    for (index = 1; index <= count; index++, lua_settop(L, -2)) {
        lua_rawgeti(L, -1, index);
        if (!add_reply(L, out, resp, levels))
            return 0;
    }
    return 1;
}

/* Append the value on the stack for a client of version `resp`; the script has not called redis.setresp. */
static int
add_reply(lua_State *L, Output *out, int resp, int levels)
{
    const char *text;
    size_t size;
    double number;
    switch (lua_type(L, -1)) {
    case LUA_TSTRING:
        text = lua_tolstring(L, -1, &size);
        return add_header(out, '$', (long long)size) && add_bytes(out, text, size) && ADD_TEXT(out, "\r\n");
    case LUA_TNUMBER:
        number = lua_tonumber(L, -1);
        return add_header(out, ':', fabs(number) < 9223372036854775808.0 ? (long long)number : LLONG_MIN);
    case LUA_TTABLE:
        return levels > 0 && lua_checkstack(L, 3) && add_table_reply(L, out, resp, levels - 1);
    default:
        if (lua_type(L, -1) == LUA_TBOOLEAN && lua_toboolean(L, -1))
            return ADD_TEXT(out, ":1\r\n");
        return resp == 3 ? ADD_TEXT(out, "_\r\n") : ADD_TEXT(out, "$-1\r\n");
    }
}
