/* waitfor.c - WAITFOR key [VERSION n | EQ value | ABSENT | EXISTS] TIMEOUT ms. */
#include "node/server/commands/commands_internal.h"

#define WAITFOR_MS_MAX ((int64_t)1 << 40)

struct waitfor {
    int64_t mode, version, timeout_ms; /* mode -1: not given yet. */
    const struct bytes *value;
};

static int set_mode(struct encoding *e, struct waitfor *w, enum await_mode mode)
{
    if (w->mode >= 0)
        return encode_refuse(e, "ERR syntax error: WAITFOR waits for one of VERSION, EQ, ABSENT and EXISTS");
    w->mode = mode;
    return 0;
}

static int take_number(struct encoding *e, size_t i, int64_t max, const char *what, int64_t *ret)
{
    if (i >= e->argc || !arg_int(&e->argv[i], ret) || *ret < 0 || *ret > max)
        return encode_refuse(e, "ERR %s must be an integer from 0 to %lld", what, (long long)max);
    return 0;
}

/* One option at *i, which is moved to its last argument. */
static int take_option(struct encoding *e, struct waitfor *w, size_t *i)
{
    const struct bytes *arg = &e->argv[*i];
    if (arg_is(arg, "ABSENT"))
        return set_mode(e, w, AWAIT_ABSENT);
    if (arg_is(arg, "EXISTS"))
        return set_mode(e, w, AWAIT_EXISTS);
    if (++*i >= e->argc)
        return encode_refuse(e, "ERR syntax error");
    if (arg_is(arg, "TIMEOUT"))
        return take_number(e, *i, WAITFOR_MS_MAX, "TIMEOUT (ms)", &w->timeout_ms);
    if (arg_is(arg, "EQ")) {
        w->value = &e->argv[*i];
        return set_mode(e, w, AWAIT_EQ);
    }
    if (arg_is(arg, "VERSION"))
        return set_mode(e, w, AWAIT_VERSION) != 0 ? -1 : take_number(e, *i, INT64_MAX, "VERSION", &w->version);
    return encode_refuse(e, "ERR syntax error");
}

static int encode_waitfor(struct encoding *e)
{
    struct waitfor w = {.mode = -1, .timeout_ms = -1};
    for (size_t i = 2; i < e->argc; i++)
        if (take_option(e, &w, &i) != 0)
            return -1;
    if (w.timeout_ms < 0)
        return encode_refuse(e, "ERR syntax error: WAITFOR needs a TIMEOUT in ms");
    e->op = OP_AWAIT;
    e->nums[0] = w.mode < 0 ? AWAIT_EXISTS : w.mode;
    e->nums[1] = w.version;
    e->nums[2] = w.timeout_ms;
    e->n_nums = 3;
    e->few[0] = e->argv[1];
    if (w.value != NULL)
        e->few[1] = *w.value;
    e->args = e->few;
    e->n_args = w.value != NULL ? 2 : 1;
    e->blocks = w.timeout_ms > 0;
    return 0;
}

const struct command_row waitfor_commands[] = {
    {"waitfor", -4, READ | BLOCK, ONE_KEY(KEYS_RO_ACCESS), DATA(encode_waitfor), "generic", "7.2.0", "O(1)",
     "Wait until a key changes, has a value, exists or is absent",
     "key [VERSION version:int | EQ value | ABSENT | EXISTS] TIMEOUT milliseconds:int"},
    {NULL},
};
