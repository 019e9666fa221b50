/* The library `bit` for arguments that are numbers; part of lua_bridge.c.  The twin is miniredis/scripting/bits.py,
 * which is called if a function here returns nothing.
 */

enum { TOBIT, BNOT, BSWAP, BAND, BOR, BXOR, LSHIFT, RSHIFT, ARSHIFT, ROL, ROR, BIT_FUNCTIONS };

/* Store the low 32 bits of an argument, rounded to even.  Adding 2^52 + 2^51 moves them to the end of the double. */
static int
bits_at(lua_State *L, int index, uint32_t *bits)
{
    double shifted;
    uint64_t all;
    if (lua_type(L, index) != LUA_TNUMBER)
        return 0;
    shifted = lua_tonumber(L, index) + 6755399441055744.0;
    memcpy(&all, &shifted, sizeof(all));
    *bits = (uint32_t)all;
    return 1;
}

static uint32_t
combine_bits(int function, uint32_t bits, uint32_t other)
{
    uint32_t shift = (function == ROR ? 0 - other : other) & 31;
    switch (function) {
    case BAND:
        return bits & other;
    case BOR:
        return bits | other;
    case BXOR:
        return bits ^ other;
    case LSHIFT:
        return bits << shift;
    case RSHIFT:
        return bits >> shift;
    case ARSHIFT:
        return bits >> 31 ? ~(~bits >> shift) : bits >> shift;
    default:
        return bits << shift | bits >> ((32 - shift) & 31);
    }
}

static int
compute_bits(lua_State *L)
{
    int function = (int)lua_tonumber(L, UPVALUE(1)), index;
    int count = function < BAND ? 1 : function < LSHIFT ? lua_gettop(L) : 2;
    uint32_t bits, other;
    if (!bits_at(L, 1, &bits))
        return 0;
    for (index = 2; index <= count; index++) {
        if (!bits_at(L, index, &other))
            return 0;
        bits = combine_bits(function, bits, other);
    }
    if (function == BNOT)
        bits = ~bits;
    else if (function == BSWAP)
        bits = bits << 24 | (bits & 0xFF00) << 8 | (bits >> 8 & 0xFF00) | bits >> 24;
    lua_pushnumber(L, bits >> 31 ? bits - 4294967296.0 : bits);
    return 1;
}

/* Add the functions to the table on the stack. */
static void
add_bit_functions(lua_State *L)
{
    static const char *const names[] = {"tobit",  "bnot",   "bswap",   "band", "bor", "bxor",
                                        "lshift", "rshift", "arshift", "rol",  "ror"};
    int function;
    for (function = 0; function < BIT_FUNCTIONS; function++) {
        lua_pushnumber(L, function);
        lua_pushcclosure(L, compute_bits, 1);
        lua_setfield(L, -2, names[function]);
    }
}
