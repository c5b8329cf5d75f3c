/* typed.c - values that keep the type Lua gave them, with versions.
 * A row of type raw was written by a client that knows no types. Lua reads it as a number where its text is one in
 * canonical spelling, else as a string; CAS compares the same way, so that a script's compare-and-swap works on what a
 * plain SET stored. */
#include "store/text/number.h"
#include "store/coordination/session.h"
#include "store/context/session_keys.h"
#include "store/ops/cost.h"
#include <math.h>
#include <stdlib.h>
#include <string.h>

/* nums of VSET and CAS. */
enum { VSET_TYPE = 0, VSET_LEFT = 1, VSET_WALL = 2, VSET_IFVER = 3, VSET_SESSION = 4 };
enum { CAS_TOLD = 0, CAS_TNEW = 1, CAS_LEFT = 2, CAS_WALL = 3 };

/* NX XX IFEQ IFVER. */
static bool typed_vset_wanted(const struct row *row, const struct command *c)
{
    int64_t version = row == NULL ? 0 : (int64_t)row->version; /* So IFVER 0 is NX. */
    if ((c->flags & CMD_NX) != 0 && row != NULL)
        return false;
    if ((c->flags & CMD_XX) != 0 && row == NULL)
        return false;
    if ((c->flags & CMD_IFVER) != 0 && version != c->nums[VSET_IFVER])
        return false;
    return (c->flags & CMD_IFEQ) == 0 || (row != NULL && bytes_equal(row_bytes(row), c->args[2]));
}

/* What the write will do to the row; its version is known before it is done, so that the old row can be answered
 * first. */
enum typed_change { TYPED_NOTHING, TYPED_PUT, TYPED_DELETE };

static enum typed_change typed_vset_change(const struct row *row, const struct command *c)
{
    if ((c->flags & CMD_EXPIRE) == 0 || c->nums[VSET_LEFT] > 0)
        return TYPED_PUT;
    return row == NULL ? TYPED_NOTHING : TYPED_DELETE;
}

static void typed_vset_do(struct op_context *cx, const struct row *row, const struct command *c,
                          enum typed_change change, uint64_t owner)
{
    enum value_type type = (enum value_type)c->nums[VSET_TYPE];
    struct expiry expiry = EXPIRY_NEVER;
    if ((c->flags & CMD_EXPIRE) != 0)
        expiry = expiry_from_now(cx, c->nums[VSET_LEFT], c->nums[VSET_WALL]);
    else if ((c->flags & CMD_KEEPTTL) != 0 && row != NULL)
        expiry = expiry_of_row(row);
    if (change == TYPED_PUT && owner == 0 && (c->flags & CMD_KEEPTTL) != 0)
        key_put(cx, c->args[0], row, type, c->args[1], expiry);
    else if (change == TYPED_PUT)
        key_overwrite(cx, c->args[0], row, type, c->args[1], expiry, owner);
    else if (change == TYPED_DELETE)
        key_delete(cx, c->args[0], row);
}

static bool typed_is_stored(int64_t type)
{
    return type >= VALUE_RAW && type <= VALUE_STR;
}

/* owner: the session that is to own the key, or 0. */
static void typed_vset_for(struct op_context *cx, const struct command *c, uint64_t owner)
{
    if (!typed_is_stored(c->nums[VSET_TYPE]) || ((c->flags & CMD_IFEQ) != 0 && c->n_args < 3)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    const struct row *row = key_find_for_write(cx, c->args[0]);
    if ((c->flags & (CMD_GET | CMD_IFEQ)) != 0 && row != NULL && value_kind(row->type) != KIND_STRING) {
        op_refuse(cx, REFUSAL_WRONGTYPE);
        return;
    }
    bool wanted = typed_vset_wanted(row, c);
    enum typed_change change = wanted ? typed_vset_change(row, c) : TYPED_NOTHING;
    if (owner != 0 && change == TYPED_PUT) {
        if (!session_keys_make_room(cx, owner, c->args[0]))
            return;
        row = key_find(cx, c->args[0]); /* Other rows were looked up meanwhile. */
    }
    if ((c->flags & CMD_GET) != 0)
        outcome_array(cx->out, 2);
    if (wanted)
        outcome_int(cx->out, (int64_t)(*cx->revision + (change != TYPED_NOTHING)));
    else
        outcome_nil(cx->out);
    if ((c->flags & CMD_GET) != 0)
        op_reply_typed(cx, row);
    typed_vset_do(cx, row, c, change, owner);
}

static void typed_vset(struct op_context *cx, const struct command *c)
{
    typed_vset_for(cx, c, 0);
}

static void typed_vset_session(struct op_context *cx, const struct command *c)
{
    uint64_t session = (uint64_t)c->nums[VSET_SESSION];
    if (cx->level < LEVEL_THIRD)
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    else if (session_touch(cx, session))
        typed_vset_for(cx, c, session);
}

/* A canonical float: what number_write_double() writes for the number that the text is. */
static bool typed_is_float(struct bytes text)
{
    char written[NUMBER_DOUBLE_BYTES_MAX];
    double d;
    if (text.len > sizeof written || !number_read_double(text.base, text.len, &d) || !isfinite(d))
        return false;
    struct bytes canonical = {.base = (const uint8_t *)written, .len = number_write_double(written, d)};
    return bytes_equal(canonical, text);
}

/* The type Lua sees. */
static enum value_type typed_read_as(int64_t type, struct bytes text)
{
    int64_t n;
    if (type != VALUE_RAW)
        return (enum value_type)type;
    if (number_read_int(text.base, text.len, &n))
        return VALUE_INT;
    return typed_is_float(text) ? VALUE_FLOAT : VALUE_STR;
}

static bool typed_same_float(struct bytes a, struct bytes b)
{
    double x, y;
    return number_read_double(a.base, a.len, &x) && number_read_double(b.base, b.len, &y) && x == y;
}

static bool typed_equal(int64_t type_a, struct bytes a, int64_t type_b, struct bytes b)
{
    enum value_type as_a = typed_read_as(type_a, a), as_b = typed_read_as(type_b, b);
    if (as_a != as_b)
        return false;
    return bytes_equal(a, b) || (as_a == VALUE_FLOAT && typed_same_float(a, b));
}

static void typed_cas_do(struct op_context *cx, const struct row *row, const struct command *c)
{
    struct expiry expiry = row == NULL ? EXPIRY_NEVER : expiry_of_row(row);
    bool gone = c->nums[CAS_TNEW] == VALUE_NIL;
    if ((c->flags & CMD_EXPIRE) != 0) {
        expiry = expiry_from_now(cx, c->nums[CAS_LEFT], c->nums[CAS_WALL]);
        gone = gone || c->nums[CAS_LEFT] <= 0;
    }
    if (!gone)
        key_put(cx, c->args[0], row, (enum value_type)c->nums[CAS_TNEW], c->args[2], expiry);
    else if (row != NULL)
        key_delete(cx, c->args[0], row);
}

static void typed_cas(struct op_context *cx, const struct command *c)
{
    int64_t told = c->nums[CAS_TOLD], tnew = c->nums[CAS_TNEW];
    if ((told != VALUE_NIL && !typed_is_stored(told)) || (tnew != VALUE_NIL && !typed_is_stored(tnew))) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    const struct row *row = key_find_for_write(cx, c->args[0]);
    bool same =
        row == NULL ? told == VALUE_NIL : told != VALUE_NIL && typed_equal(row->type, row_bytes(row), told, c->args[1]);
    if (same)
        typed_cas_do(cx, row, c);
    outcome_int(cx->out, same);
}

/* The length after appending, or SIZE_MAX when it is past the limit. */
static size_t typed_append_len(const struct op_context *cx, size_t old_len, size_t separator_len, size_t tail_len)
{
    size_t max = cx->value_bytes_max;
    if (tail_len > max || separator_len > max - tail_len || old_len > max - tail_len - separator_len)
        return SIZE_MAX;
    return old_len + separator_len + tail_len;
}

static void typed_vappend(struct op_context *cx, const struct command *c)
{
    struct bytes tail = c->args[1], separator = c->args[2];
    const struct row *row = key_find_for_write(cx, c->args[0]);
    struct bytes old = row == NULL ? (struct bytes){0} : row_bytes(row);
    if (old.len == 0) /* Missing counts as "": nothing to separate from. */
        separator.len = 0;
    size_t len = typed_append_len(cx, old.len, separator.len, tail.len);
    if (len == SIZE_MAX) {
        op_refuse_too_long(cx, cx->value_bytes_max);
        return;
    }
    uint8_t *scratch = op_allocate(cx, len);
    if (scratch == NULL)
        return;
    if (old.len > 0)
        memcpy(scratch, old.base, old.len);
    memcpy(scratch + old.len, separator.base, separator.len);
    memcpy(scratch + old.len + separator.len, tail.base, tail.len);
    key_put(cx, c->args[0], row, VALUE_STR, (struct bytes){.base = scratch, .len = len},
            row == NULL ? EXPIRY_NEVER : expiry_of_row(row));
    outcome_int(cx->out, (int64_t)len);
    free(scratch);
}

static void typed_vget(struct op_context *cx, const struct command *c)
{
    op_reply_typed(cx, key_find(cx, c->args[0]));
}

static void typed_vmget(struct op_context *cx, const struct command *c)
{
    outcome_array(cx->out, c->n_args);
    for (uint32_t i = 0; i < c->n_args && op_step(cx, 0); i++) {
        const struct row *row = key_find(cx, c->args[i]);
        op_reply_typed(cx, row == NULL || value_kind(row->type) != KIND_STRING ? NULL : row);
    }
}

const struct op_row typed_ops[] = {
    {OP_VSET, typed_vset, 2, 3, 4, ANY_KIND, 0},
    {OP_CAS, typed_cas, 3, 3, 2, KIND_STRING, 0, .nums_expiring = 4},
    {OP_VAPPEND, typed_vappend, 3, 3, 0, KIND_STRING, TRAIT_REBUILDS, .cost = cost_rewrite, .event = "append"},
    {OP_VGET, typed_vget, 1, 1, 0, KIND_STRING, TRAIT_READS},
    {OP_VMGET, typed_vmget, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    {OP_VSET_SESSION, typed_vset_session, 2, 3, 5, ANY_KIND, 0},
    {0},
};
