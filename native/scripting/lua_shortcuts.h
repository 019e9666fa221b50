/* Shortcuts around the wrappers of Lua's own functions; part of lua_bridge.c.
 *
 * miniredis/lua/base.lua and libraries.lua wrap functions that could change a frozen table or crash Lua.  A
 * shortcut runs the original in its own frame if the arguments are plainly harmless, and otherwise calls the wrapper.
 * Frozen tables always have a metatable.
 */

enum { ORIGINAL = 1, WRAPPER }; /* upvalues; no original may have any of its own */

#define LONGEST_PATTERN 2000
#define MAX_UNPACKED_ELEMENTS 7000

static int
call_original(lua_State *L)
{
    return lua_tocfunction(L, UPVALUE(ORIGINAL))(L);
}

static int
call_either(lua_State *L, int is_harmless)
{
    if (is_harmless)
        return call_original(L);
    lua_pushvalue(L, UPVALUE(WRAPPER));
    lua_insert(L, 1);
    lua_call(L, lua_gettop(L) - 1, LUA_MULTRET);
    return lua_gettop(L);
}

static int
has_plain_table(lua_State *L)
{
    if (lua_type(L, 1) != LUA_TTABLE)
        return 0;
    if (!lua_getmetatable(L, 1))
        return 1;
    lua_settop(L, -2);
    return 0;
}

/* The original is `next`. */
static int
short_pairs(lua_State *L)
{
    if (!has_plain_table(L))
        return call_either(L, 0);
    lua_pushvalue(L, UPVALUE(ORIGINAL));
    lua_pushvalue(L, 1);
    lua_pushnil(L);
    return 3;
}

static int
short_next(lua_State *L)
{
    return call_either(L, has_plain_table(L) && (lua_gettop(L) == 1 || lua_type(L, 2) == LUA_TNIL));
}

static int
short_insert(lua_State *L)
{
    return call_either(L, lua_gettop(L) == 2 && has_plain_table(L));
}

static int
is_small_index(lua_State *L, int index)
{
    return lua_type(L, index) == LUA_TNUMBER && fabs(lua_tonumber(L, index)) <= MAX_UNPACKED_ELEMENTS / 2;
}

static int
short_unpack(lua_State *L)
{
    if (lua_type(L, 1) != LUA_TTABLE)
        return call_either(L, 0);
    if (lua_gettop(L) == 1)
        return call_either(L, lua_objlen(L, 1) <= MAX_UNPACKED_ELEMENTS);
    return call_either(L, lua_gettop(L) == 3 && is_small_index(L, 2) && is_small_index(L, 3));
}

static int
short_match(lua_State *L)
{
    return call_either(L, lua_type(L, 1) == LUA_TSTRING && lua_type(L, 2) == LUA_TSTRING
                              && lua_objlen(L, 2) <= LONGEST_PATTERN);
}

/* These two have no wrapper; they spare the C library's slow conversions. */
static int
short_tonumber(lua_State *L)
{
    if (lua_gettop(L) == 1 && lua_type(L, 1) == LUA_TSTRING) {
        size_t size;
        const char *text = lua_tolstring(L, 1, &size);
        Number number;
        double value;
        if (read_number(text, &number) == text + size && double_of(&number, &value)) {
            lua_pushnumber(L, value);
            return 1;
        }
    }
    return call_original(L);
}

static int
short_tostring(lua_State *L)
{
    char text[NUMBER_TEXT];
    if (lua_type(L, 1) != LUA_TNUMBER)
        return call_original(L);
    lua_pushlstring(L, text, (size_t)(put_general(text, lua_tonumber(L, 1), 14) - text));
    return 1;
}

/* Lua: shortcut(kind, original, wrapper) -> function */
static int
make_shortcut(lua_State *L)
{
    static const struct {
        const char *kind;
        lua_CFunction function;
    } shortcuts[] = {
        {"pairs", short_pairs}, {"next", short_next},         {"insert", short_insert},     {"unpack", short_unpack},
        {"match", short_match}, {"tonumber", short_tonumber}, {"tostring", short_tostring},
    };
    size_t index;
    lua_settop(L, 3);
    for (index = 0; index < sizeof(shortcuts) / sizeof(*shortcuts); index++)
        if (strcmp(lua_tolstring(L, 1, NULL), shortcuts[index].kind) == 0) {
            lua_pushcclosure(L, shortcuts[index].function, WRAPPER);
            return 1;
        }
    return 0;
}
