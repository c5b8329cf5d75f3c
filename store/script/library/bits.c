/* bits.c - `bit`: 32-bit integers, as the bit library of LuaJIT has them. */
#include "store/script/library/binary.h"
#include "store/script/library/lib.h"
#include "store/script/frozen/rates.h"
#include <math.h>
#include <stdcountof.h>

enum bit_operation { BIT_AND, BIT_OR, BIT_XOR, BIT_LEFT, BIT_RIGHT, BIT_ARITHMETIC, BIT_ROTATE, BIT_ROTATE_RIGHT };

static uint32_t check_bits(lua_State *L, int at)
{
    rates_charge(L, RATE_CALL);
    rates_charge_numeral(L, at);
    double d = lib_check_number(L, at);
    if (!script_is_frozen(
            L)) /* The sum has the rounded integer in its low bits. Redis is exact only below 2^51, too. */
        return (uint32_t)binary_from_float(d + 0x1.8p52, sizeof d);
    d = fmod(fabs(d) < 0x1p84 ? nearbyint(d) : 0, 4294967296.0); /* Larger numbers are multiples of 2^32. */
    return (uint32_t)(int64_t)d;
}

static uint32_t bit_combine(enum bit_operation op, uint32_t a, uint32_t b)
{
    switch (op) {
    case BIT_AND:
        return a & b;
    case BIT_OR:
        return a | b;
    case BIT_XOR:
        return a ^ b;
    case BIT_LEFT:
        return a << (b & 31);
    case BIT_RIGHT:
        return a >> (b & 31);
    case BIT_ARITHMETIC:
        return (uint32_t)((int64_t)(int32_t)a >> (b & 31));
    case BIT_ROTATE:
        return a << (b & 31) | a >> ((32 - (b & 31)) & 31);
    case BIT_ROTATE_RIGHT:
        return a >> (b & 31) | a << ((32 - (b & 31)) & 31);
    }
    return 0;
}

static int push_bits(lua_State *L, uint32_t bits)
{
    lua_pushnumber(L, (int32_t)bits);
    return 1;
}

static int lib_bits(lua_State *L)
{
    enum bit_operation op = (enum bit_operation)lua_tointeger(L, lua_upvalueindex(1));
    uint32_t bits = check_bits(L, 1);
    int last = op >= BIT_LEFT && !script_is_frozen(L) ? 2 : lua_gettop(L);
    for (int i = 2; i <= last; i++)
        bits = bit_combine(op, bits, check_bits(L, i));
    return push_bits(L, bits);
}

static int lib_bit_not(lua_State *L)
{
    return push_bits(L, ~check_bits(L, 1));
}

static int lib_bit_tobit(lua_State *L)
{
    return push_bits(L, check_bits(L, 1));
}

static int lib_bit_swap(lua_State *L)
{
    return push_bits(L, __builtin_bswap32(check_bits(L, 1)));
}

static int lib_bit_hex(lua_State *L)
{
    char text[16];
    uint32_t bits = check_bits(L, 1);
    lua_Integer n = script_is_frozen(L) || lua_isnone(L, 2) ? lib_check_integer(L, 2, 8) : (int32_t)check_bits(L, 2);
    rates_charge(L, RATE_PRINTF);
    bool upper = n < 0;
    int digits = (int)(n < -8 || n > 8 ? 8 : n < 0 ? -n : n);
    if (digits < 8)
        bits &= ((uint32_t)1 << (4 * digits)) - 1;
    int len = snprintf(text, sizeof text, upper ? "%0*X" : "%0*x", digits, bits);
    lua_pushlstring(L, text, (size_t)(script_is_frozen(L) ? len : digits));
    return 1;
}

void lib_open_bits(lua_State *L)
{
    static const struct {
        const char *name;
        enum bit_operation op;
    } all[] = {{"band", BIT_AND},    {"bor", BIT_OR},          {"bxor", BIT_XOR},
               {"lshift", BIT_LEFT}, {"rshift", BIT_RIGHT},    {"arshift", BIT_ARITHMETIC},
               {"rol", BIT_ROTATE},  {"ror", BIT_ROTATE_RIGHT}};
    size_t n = countof(all) - script_is_frozen(L); /* ror is new in level 4. */
    static const luaL_Reg more[] = {
        {"bnot", lib_bit_not}, {"tobit", lib_bit_tobit}, {"bswap", lib_bit_swap}, {"tohex", lib_bit_hex}, {NULL, NULL}};
    lua_createtable(L, 0, 12);
    for (size_t i = 0; i < n; i++) {
        lua_pushinteger(L, all[i].op);
        lua_pushcclosure(L, lib_bits, 1);
        lua_setfield(L, -2, all[i].name);
    }
    luaL_setfuncs(L, more, 0);
    lua_setfield(L, -2, "bit");
}
