/* lock_view.c - shows the holders and waiters of locks: LOCK INFO, LOCK LIST and the web UI's panel. */
#include "store/coordination/lock_view.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include <string.h>

static bool first_party(struct family *f, const struct lock *l, bool holders, struct lock_record *ret)
{
    return holders ? lock_first_holder(f, l, ret) : lock_first_waiter(f, l, ret);
}

static void view_parties(struct family *f, const struct lock *l, bool holders, struct lock_party *ret)
{
    struct lock_record r;
    bool more = first_party(f, l, holders, &r);
    for (size_t i = 0; more && i < LOCK_VIEW_PARTIES; i++, more = lock_next(f, l, &r)) {
        ret[i] = (struct lock_party){r.session, r.token, r.since_ms, (r.flags & RECORD_SHARED) != 0, r.owner_len};
        memcpy(ret[i].owner, r.owner, r.owner_len);
    }
}

bool lock_view(struct family *f, struct bytes name, struct lock_view *ret)
{
    struct lock l;
    if (!lock_load(f, name, &l))
        return false;
    *ret = (struct lock_view){name, l.n_holders, l.n_waiters, l.permits};
    view_parties(f, &l, true, ret->holders);
    view_parties(f, &l, false, ret->waiters);
    return true;
}

static void put_text(struct outcome_buf *out, const char *name, const char *value)
{
    outcome_bulk_text(out, name);
    outcome_bulk_text(out, value);
}

static void put_record(struct family *f, const struct lock_record *r)
{
    int64_t left = r->until_ms == ROW_NO_EXPIRY ? -1 : r->until_ms - (int64_t)f->now_ms;
    family_charge_from_sixth(f, WORK_ROW_WALKED);
    outcome_map(f->out, r->owner_len > 0 ? 9 : 8);
    outcome_int_field(f->out, "session", (int64_t)r->session);
    outcome_bulk(f->out, "name", 4);
    if (r->session == 0)
        outcome_bulk(f->out, r->owner, r->owner_len);
    else
        session_put_name(f, r->session);
    outcome_int_field(f->out, "token", (int64_t)r->token);
    outcome_int_field(f->out, r->holds ? "held" : "waiting",
                      f->now_ms > r->since_ms ? (int64_t)(f->now_ms - r->since_ms) : 0);
    outcome_int_field(f->out, "left", r->until_ms != ROW_NO_EXPIRY && left < 0 ? 0 : left);
    put_text(f->out, "mode", (r->flags & RECORD_SHARED) != 0 ? "shared" : "exclusive");
    outcome_int_field(f->out, "permits", r->permits);
    outcome_int_field(f->out, "depth", r->depth);
    if (r->owner_len > 0) {
        outcome_bulk(f->out, "owner", 5);
        outcome_bulk(f->out, r->owner, r->owner_len);
    }
}

static void put_records(struct family *f, const struct lock *l, const char *name, bool holders)
{
    struct lock_record r;
    outcome_bulk_text(f->out, name);
    outcome_array(f->out, holders ? l->n_holders : l->n_waiters);
    for (bool more = first_party(f, l, holders, &r); more; more = lock_next(f, l, &r))
        put_record(f, &r);
}

static void lock_info(struct family *f, const struct command *c)
{
    struct lock l;
    if (!lock_load(f, c->args[0], &l))
        return;
    if (lock_n_records(&l) == 0) {
        outcome_nil(f->out);
    } else {
        outcome_map(f->out, 4);
        outcome_bulk(f->out, "name", 4);
        outcome_bulk(f->out, l.name.base, l.name.len);
        outcome_int_field(f->out, "permits", l.permits);
        put_records(f, &l, "holders", true);
        put_records(f, &l, "waiters", false);
    }
}

struct listing {
    struct family *f;
    struct bytes glob;
    bool sees_all, shows_owners, has_owners;
    uint32_t n;
};

static bool list_one(void *ctx, const struct row *row)
{
    struct listing *list = ctx;
    struct outcome_buf *out = list->f->out;
    struct lock l = {0};
    struct lock_record first = {0};
    uint64_t rights_work = list->sees_all ? 0 : list->f->caller.rights.len;
    if (!family_step(list->f, WORK_ROW_WALKED + rights_work))
        return false;
    if (!family_matches(list->f, list->glob, bytes_at(row->key, row->key_len)) ||
        (!list->sees_all && !users_caller_sees(list->f, bytes_at(row->key, row->key_len))))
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
static void lock_list(struct family *f, const struct command *c)
{
    struct listing list = {.f = f, .glob = c->args[0], .sees_all = users_caller_sees_all(f)};
    size_t at = f->out->len;
    do {
        list.shows_owners = list.has_owners;
        list.n = 0;
        f->out->len = at;
        outcome_array(f->out, 0);
        rows_walk_in(f->rows, SPACE_LOCKS, 0, list_one, &list);
    } while (list.has_owners && !list.shows_owners);
    outcome_array_recount(f->out, at, list.n);
}

const struct op_row lock_view_ops[] = {
    {OP_LOCK_INFO, lock_info, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {OP_LOCK_LIST, lock_list, 1, 1, 0, ANY_KIND, TRAIT_READS},
    {0},
};
