#include "store/apply_mark.h"
#include "store/ops/op_table.h"
#include "store/store_internal.h"
#include <inttypes.h>
#include <stdio.h>

/* CMakeLists.txt defines OP_NAMES from enum command_op. */
#define OP_NAME(name) [OP_##name] = #name,
static const char *const op_names[OP_END + 1] = {OP_NAMES};

void store_use_mark(struct store *s, struct apply_mark *mark)
{
    s->mark = mark;
}

void store_on_mark(struct store *s, void (*changed)(void *ctx), void *ctx)
{
    s->on_mark = changed;
    s->on_mark_ctx = ctx;
}

void store_report_mark(const struct store *s)
{
    if (s->on_mark != NULL)
        s->on_mark(s->on_mark_ctx);
}

void apply_mark_entry(struct apply_mark *m, uint64_t index)
{
    if (m == NULL)
        return;
    atomic_store_explicit(&m->index, index, memory_order_release);
    atomic_store_explicit(&m->position, 0, memory_order_release);
}

void apply_mark_command(struct apply_mark *m, uint32_t position, uint64_t origin, const struct command *c)
{
    if (m == NULL)
        return;
    struct bytes user = origin != 0 ? bytes_of_text(USER_DEFAULT) : bytes_of_text("");
    static_assert(sizeof m->user >= AUTHOR_TEXT_BYTES_MAX, "the longest name fits");
    if (c->stamp.len > USER_STAMP_HEAD)
        user = user_stamp_name(c->stamp);
    bool is_frame = op_is(c->op, TRAIT_FRAME) && c->n_args > 0;
    m->op = (uint16_t)(is_frame ? op_inside(c->args[0].base, c->args[0].len) : c->op);
    m->user_len = (uint16_t)user.len;
    memcpy(m->user, user.base, user.len);
    atomic_store_explicit(&m->position, position, memory_order_release);
}

const char *apply_mark_text(const struct apply_mark *m, char ret[APPLY_MARK_TEXT_BYTES])
{
    char user[sizeof m->user + 1] = "";
    uint32_t position = m->position;
    const char *op = m->op < OP_END && op_names[m->op] != NULL ? op_names[m->op] : "an unknown op";
    for (size_t i = 0; i < m->user_len && i < sizeof m->user; i++)
        user[i] = (char)(m->user[i] >= ' ' && m->user[i] <= '~' ? m->user[i] : '?');
    size_t len = (size_t)snprintf(ret, APPLY_MARK_TEXT_BYTES, "log entry %" PRIu64, atomic_load(&m->index));
    if (position != 0 && user[0] != '\0')
        snprintf(ret + len, APPLY_MARK_TEXT_BYTES - len, ", command %" PRIu32 " (%s by user '%s')", position, op, user);
    else if (position != 0)
        snprintf(ret + len, APPLY_MARK_TEXT_BYTES - len, ", command %" PRIu32 " (%s by the leader)", position, op);
    return ret;
}
