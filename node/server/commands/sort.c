/* sort.c - the encoder of SORT and SORT_RO. Below feature level 3, they succeed only for a key that does not exist.
 *
 * Unlike in Redis, the commands are not in the categories of the types that they sort: a rule such as +@list that an
 * earlier version stored must keep its meaning. */
#include "node/server/commands/commands_internal.h"
#include "node/settings/config.h"
#include "store/codec/sort_options.h"

static int encode_sort(struct encoding *e)
{
    struct sort_options o;
    enum sort_options_result result = sort_options_parse(e->argv + 2, e->argc - 2, &o);
    if (o.store != NULL && (e->row->flags & ROW_WRITE) == 0)
        return encode_refuse(e, REPLY_SYNTAX);
    if (o.store != NULL && !encoding_has_level(e, LEVEL_THIRD))
        return encode_refuse(e, REPLY_SORT_STORE);
    if (result != SORT_OPTIONS_OK)
        return encode_refuse(e, "%s", result == SORT_OPTIONS_BAD_INTEGER ? REPLY_NOT_INTEGER : REPLY_SYNTAX);
    if (!encoding_has_level(e, LEVEL_THIRD))
        return encode_key(e, OP_SORT);
    if (o.store != NULL && o.store->len > e->config->max_key_bytes)
        return encode_refuse(e, REPLY_KEY_TOO_LARGE, o.store->len, e->config->max_key_bytes);
    encode_num(e, e->wall_ms != 0);
    return encode_args(e, o.store != NULL ? OP_SORT_STORE : OP_SORT_READ, 1, e->argc - 1);
}

#define SORT_COMPLEXITY "O(N log N) in the number of elements"
#define SORT_SYNTAX "key [BY pattern] [LIMIT (offset:int count:int)] [GET pattern]... [ASC | DESC] [ALPHA]"

const struct command_row sort_commands[] = {
    {"sort", -2, WRITE | OOM | ROW_DANGEROUS, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_sort), "generic", "1.0.0",
     SORT_COMPLEXITY, "Sort a list, set or sorted set, and return or store the result",
     SORT_SYNTAX " [STORE destination]", .reach = REACH_SORT},
    {"sort_ro", -2, READ | ROW_DANGEROUS, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_sort), "generic", "7.0.0",
     SORT_COMPLEXITY, "Return the sorted elements of a list, set or sorted set", SORT_SYNTAX, .reach = REACH_SORT},
    {NULL},
};
