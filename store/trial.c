/* trial.c - see trial.h. */
#include "store/trial.h"
#include "store/ops/op_table.h"
#include "store/script/script_internal.h"
#include "store/store_internal.h"
#include <xxhash.h>

static bool runs_script(enum command_op op)
{
    return op == OP_EVAL || op == OP_EVAL_RO;
}

static uint64_t add_script(uint64_t key, enum command_op op, struct bytes source_or_sha)
{
    return XXH3_64bits_withSeed(source_or_sha.base, source_or_sha.len, key + op) | 1;
}

uint64_t trial_key(const struct command *c)
{
    uint64_t key = 0;
    if (runs_script(c->op) && c->n_args > 0)
        return add_script(key, c->op, c->args[0]);
    if ((c->op != OP_EXEC && c->op != OP_EXEC_READ) || c->n_nums == 0)
        return 0;
    for (uint32_t i = 0; i < c->nums[0] && i < c->n_args; i++) {
        struct bytes first;
        enum command_op op = command_op_at(c->args[i].base, c->args[i].len);
        if (runs_script(op) && (first.base = command_first_arg(c->args[i].base, c->args[i].len, &first.len)) != NULL)
            key = add_script(key, op, first);
        else if (op_is_write(op))
            return 0;
    }
    return key;
}

bool trial_must_store(struct store *s, const struct command *c)
{
    char sha[SCRIPT_SHA_LEN + 1];
    if (s->fatal != 0 || c->op != OP_EVAL || (c->flags & CMD_BY_SHA) != 0 || c->args[0].len > SCRIPT_SOURCE_BYTES_MAX)
        return false;
    return script_sha1(c->args[0].base, c->args[0].len, sha) &&
           rows_get_in(s->rows, SPACE_SCRIPTS, sha, SCRIPT_SHA_LEN) == NULL;
}
