/* bitmaps.c - the encoders of the bitmap commands. Arguments are checked even if the key does not exist, as in
 * Valkey 8. */
#include "node/server/commands/commands_internal.h"
#include "store/codec/bitfield.h"

static int encode_offset(struct encoding *e)
{
    int64_t offset;
    if (!arg_int(&e->argv[2], &offset) || offset < 0 || offset > BITFIELD_OFFSET_MAX)
        return encode_refuse(e, REPLY_BIT_OFFSET);
    encode_num(e, offset);
    return 0;
}

static int encode_getbit(struct encoding *e)
{
    return encode_offset(e) != 0 ? -1 : encode_key(e, OP_GETBIT);
}

static int encode_setbit(struct encoding *e)
{
    int64_t bit;
    if (encode_offset(e) != 0)
        return -1;
    if (!arg_int(&e->argv[3], &bit) || bit < 0 || bit > 1)
        return encode_refuse(e, REPLY_BIT_VALUE);
    encode_num(e, bit);
    return encode_key(e, OP_SETBIT);
}

/* [start [end [BYTE | BIT]]] from argument i on, as three numbers. */
static int encode_range(struct encoding *e, size_t i)
{
    int64_t start = 0, end = -1;
    bool has_unit = e->argc == i + 3, in_bits = has_unit && arg_is(&e->argv[i + 2], "bit");
    if (e->argc > i + 3)
        return encode_refuse(e, REPLY_SYNTAX);
    if ((e->argc > i && !arg_int(&e->argv[i], &start)) || (e->argc > i + 1 && !arg_int(&e->argv[i + 1], &end)))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (has_unit && !in_bits && !arg_is(&e->argv[i + 2], "byte"))
        return encode_refuse(e, REPLY_SYNTAX);
    encode_num(e, start);
    encode_num(e, end);
    encode_num(e, in_bits);
    return 0;
}

static int encode_bitcount(struct encoding *e)
{
    if (e->argc == 3)
        return encode_refuse(e, REPLY_SYNTAX);
    return encode_range(e, 2) != 0 ? -1 : encode_key(e, OP_BITCOUNT);
}

static int encode_bitpos(struct encoding *e)
{
    int64_t bit;
    if (!arg_int(&e->argv[2], &bit))
        return encode_refuse(e, REPLY_NOT_INTEGER);
    if (bit < 0 || bit > 1)
        return encode_refuse(e, REPLY_BITPOS_BIT);
    if (encode_range(e, 3) != 0)
        return -1;
    encode_num(e, bit);
    encode_num(e, e->argc > 4);
    return encode_key(e, OP_BITPOS);
}

static int encode_bitop(struct encoding *e)
{
    static const char *const names[] = {[BITS_AND] = "and", [BITS_OR] = "or", [BITS_XOR] = "xor", [BITS_NOT] = "not"};
    for (int operation = BITS_AND; operation <= BITS_NOT; operation++) {
        if (!arg_is(&e->argv[1], names[operation]))
            continue;
        if (operation == BITS_NOT && e->argc != 4)
            return encode_refuse(e, REPLY_BITOP_NOT);
        encode_num(e, operation);
        return encode_args(e, OP_BITOP, 2, e->argc - 2);
    }
    return encode_refuse(e, REPLY_SYNTAX);
}

static int encode_bitfield(struct encoding *e)
{
    static const char *const errors[] = {
        [BITFIELD_BAD_SYNTAX] = REPLY_SYNTAX,      [BITFIELD_BAD_OVERFLOW] = REPLY_BITFIELD_OVERFLOW,
        [BITFIELD_BAD_TYPE] = REPLY_BITFIELD_TYPE, [BITFIELD_BAD_OFFSET] = REPLY_BIT_OFFSET,
        [BITFIELD_BAD_VALUE] = REPLY_NOT_INTEGER,
    };
    struct bitfield_summary summary;
    bool may_write = (e->row->flags & ROW_WRITE) != 0;
    enum bitfield_result result = bitfield_check(e->argv + 2, e->argc - 2, &summary);
    if (result != BITFIELD_END)
        return encode_refuse(e, "%s", errors[result]);
    if (summary.written_len > 0 && !may_write)
        return encode_refuse(e, REPLY_BITFIELD_RO);
    return encode_args(e, may_write ? OP_BITFIELD : OP_BITFIELD_RO, 1, e->argc - 1);
}

const struct command_row bitmaps_commands[] = {
    {"getbit", 3, READ | FAST | BITMAP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_getbit), "bitmap", "2.2.0", "O(1)",
     "Return one bit of a string", "key offset:int", .level = LEVEL_DATABASES},
    {"setbit", 4, WRITE | OOM | BITMAP, ONE_KEY(KEYS_RW_ACCESS_UPDATE), DATA(encode_setbit), "bitmap", "2.2.0",
     "O(1), unless it copies the string", "Set or clear one bit of a string", "key offset:int bit:int",
     .level = LEVEL_THIRD},
    {"bitcount", -2, READ | BITMAP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_bitcount), "bitmap", "2.6.0",
     "O(N) in the length of the range", "Count the bits of a string that are set",
     "key [start:int end:int [BYTE | BIT]]", .level = LEVEL_THIRD},
    {"bitpos", -3, READ | BITMAP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_bitpos), "bitmap", "2.8.7",
     "O(N) in the length of the range", "Find the first set or clear bit of a string",
     "key bit:int [start:int [end:int [BYTE | BIT]]]", .level = LEVEL_THIRD},
    {"bitop", -4, WRITE | OOM | BITMAP, 2, -1, 1, KEYS_OW_UPDATE, DATA(encode_bitop), "bitmap", "2.6.0",
     "O(N*K) for K strings, the longest of which has N bytes", "Combine strings bit by bit and store the result",
     "(AND | OR | XOR | NOT) destination:key key...", .level = LEVEL_THIRD, .reach = REACH_STORE},
    {"bitfield", -2, WRITE | OOM | BITMAP, ONE_KEY(KEYS_RW_VARIABLE), DATA(encode_bitfield), "bitmap", "3.2.0",
     "O(1) for each subcommand, unless it copies the string",
     "Read, set and increment integers of any width in a string",
     "key [GET (type offset) | SET (type offset value:int) | INCRBY (type offset amount:int) | "
     "OVERFLOW (WRAP | SAT | FAIL)]...",
     .level = LEVEL_THIRD},
    {"bitfield_ro", -2, READ | FAST | BITMAP, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_bitfield), "bitmap", "6.0.0",
     "O(1) for each subcommand", "Read integers of any width from a string", "key [GET (type offset)]...",
     .level = LEVEL_THIRD},
    {NULL},
};
