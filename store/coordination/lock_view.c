/* lock_view.c - shows the holders and waiters of locks: LOCK INFO, LOCK LIST and the web UI's panel. */
#include "store/coordination/lock_view.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include <string.h>

static bool first_party(struct op_context *cx, const struct lock *l, bool holders, struct lock_record *ret)
{
    return holders ? lock_first_holder(cx, l, ret) : lock_first_waiter(cx, l, ret);
}

static void view_parties(struct op_context *cx, const struct lock *l, bool holders, struct lock_party *ret)
{
    struct lock_record r;
    bool more = first_party(cx, l, holders, &r);
    for (size_t i = 0; more && i < LOCK_VIEW_PARTIES; i++, more = lock_next(cx, l, &r)) {
        ret[i] = (struct lock_party){r.session, r.token, r.since_ms, (r.flags & RECORD_SHARED) != 0, r.owner_len};
        memcpy(ret[i].owner, r.owner, r.owner_len);
    }
}

bool lock_view(struct op_context *cx, struct bytes name, struct lock_view *ret)
{
    struct lock l;
    if (!lock_load(cx, name, &l))
        return false;
    *ret = (struct lock_view){name, l.n_holders, l.n_waiters, l.permits};
    view_parties(cx, &l, true, ret->holders);
    view_parties(cx, &l, false, ret->waiters);
    return true;
}

static void put_text(struct outcome_buf *out, const char *name, const char *value)
{
    outcome_bulk_text(out, name);
    outcome_bulk_text(out, value);
}

static void put_record(struct op_context *cx, const struct lock_record *r)
{
    int64_t left = r->until_ms == ROW_NO_EXPIRY ? -1 : r->until_ms - (int64_t)cx->now_ms;
    op_charge_from_sixth(cx, WORK_ROW_WALKED);
    outcome_map(cx->out, r->owner_len > 0 ? 9 : 8);
    outcome_int_field(cx->out, "session", (int64_t)r->session);
    outcome_bulk(cx->out, "name", 4);
    if (r->session == 0)
        outcome_bulk(cx->out, r->owner, r->owner_len);
    else
        session_put_name(cx, r->session);
    outcome_int_field(cx->out, "token", (int64_t)r->token);
    outcome_int_field(cx->out, r->holds ? "held" : "waiting",
                      cx->now_ms > r->since_ms ? (int64_t)(cx->now_ms - r->since_ms) : 0);
    outcome_int_field(cx->out, "left", r->until_ms != ROW_NO_EXPIRY && left < 0 ? 0 : left);
    put_text(cx->out, "mode", (r->flags & RECORD_SHARED) != 0 ? "shared" : "exclusive");
    outcome_int_field(cx->out, "permits", r->permits);
    outcome_int_field(cx->out, "depth", r->depth);
    if (r->owner_len > 0) {
        outcome_bulk(cx->out, "owner", 5);
        outcome_bulk(cx->out, r->owner, r->owner_len);
    }
}

static void put_records(struct op_context *cx, const struct lock *l, const char *name, bool holders)
{
    struct lock_record r;
    outcome_bulk_text(cx->out, name);
    outcome_array(cx->out, holders ? l->n_holders : l->n_waiters);
    for (bool more = first_party(cx, l, holders, &r); more; more = lock_next(cx, l, &r))
        put_record(cx, &r);
}

static void lock_info(struct op_context *cx, const struct command *c)
{
    struct lock l;
    if (!lock_load(cx, c->args[0], &l))
        return;
    if (lock_n_records(&l) == 0) {
        outcome_nil(cx->out);
    } else {
        outcome_map(cx->out, 4);
        outcome_bulk(cx->out, "name", 4);
        outcome_bulk(cx->out, l.name.base, l.name.len);
        outcome_int_field(cx->out, "permits", l.permits);
        put_records(cx, &l, "holders", true);
        put_records(cx, &l, "waiters", false);
    }
}

struct listing {
    struct op_context *cx;
    struct bytes glob;
    bool sees_all, shows_owners, has_owners;
    uint32_t n;
};

static bool list_one(void *ctx, const struct row *row)
{
    struct listing *list = ctx;
    struct outcome_buf *out = list->cx->out;
    struct lock l = {0};
    struct lock_record first = {0};
    uint64_t rights_work = list->sees_all ? 0 : list->cx->caller.rights.len;
    if (!op_step(list->cx, WORK_ROW_WALKED + rights_work))
        return false;
    if (!op_matches(list->cx, list->glob, bytes_at(row->key, row->key_len)) ||
        (!list->sees_all && !users_caller_sees(list->cx, bytes_at(row->key, row->key_len))))
        return true;
    lock_summary(row, &l, &first);
    list->has_owners |= first.owner_len > 0;
    outcome_map(out, list->shows_owners ? 6 : 5);
    outcome_bulk(out, "name", 4);
    outcome_bulk(out, row->key, row->key_len);
    outcome_int_field(out, "session", (int64_t)first.session);
    outcome_int_field(out, "token", (int64_t)first.token);
    outcome_int_field(out, "holders", l.n_holders);
    outcome_int_field(out, "waiters", l.n_waiters);
    if (list->shows_owners) {
        outcome_bulk(out, "owner", 5);
        outcome_bulk(out, first.owner, first.owner_len);
    }
    list->n++;
    return !out->failed;
}

/* A reply without owners is that of 0.4. Older clients need the same fields in all rows, so one owner adds it to all. */
static void lock_list(struct op_context *cx, const struct command *c)
{
    struct listing list = {.cx = cx, .glob = c->args[0], .sees_all = users_caller_sees_all(cx)};
    size_t at = cx->out->len;
    do {
        list.shows_owners = list.has_owners;
        list.n = 0;
        cx->out->len = at;
        outcome_array(cx->out, 0);
        rows_walk_in(cx->rows, SPACE_LOCKS, 0, list_one, &list);
    } while (list.has_owners && !list.shows_owners);
    outcome_array_recount(cx->out, at, list.n);
}

const struct op_row lock_view_ops[] = {
    {OP_LOCK_INFO, lock_info, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {OP_LOCK_LIST, lock_list, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {0},
};
