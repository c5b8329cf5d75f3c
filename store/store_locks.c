/* store_locks.c - the cursor is a hash of names, as SCAN's is; a step never ends between two rows of one hash. */
#include "store/store_locks.h"
#include "store/coordination/session.h"
#include "store/store_internal.h"

static_assert(SESSION_NAME_BYTES_MAX <= STORE_SESSION_NAME_MAX, "each name fits");

struct step {
    struct store_locks_walk *walk;
    size_t left;
    uint64_t last_hash;
    struct outcome_buf names; /* The locks found, as bulk strings. */
};

static int check_rows(struct store *s)
{
    int rc = rows_error(s->rows);
    return rc == 0 ? 0 : store_fail(s, rc, "the rows of locks and sessions cannot be read");
}

static bool collect(void *ctx, const struct row *row)
{
    struct step *step = ctx;
    if (step->left == 0 && row->key_hash != step->last_hash) {
        step->walk->cursor = row->key_hash;
        return false;
    }
    step->left -= step->left > 0;
    step->last_hash = row->key_hash;
    outcome_bulk(&step->names, row->key, row->key_len);
    return !step->names.failed;
}

/* Without memory, some locks are left out. */
static void show(struct store *s, const struct step *step)
{
    struct outcome_buf none = {0};
    struct op_context cx = {.rows = s->rows, .scratch = &s->scratch, .out = &none};
    struct outcome name;
    struct lock_view view;
    for (size_t at = 0; !step->names.failed && at < step->names.len;) {
        at += outcome_next(step->names.base + at, step->names.len - at, &name);
        if (lock_view(&cx, bytes_at(name.bytes, name.len), &view))
            step->walk->each(step->walk->ctx, &view);
    }
}

int store_locks_step(struct store *s, struct store_locks_walk *walk, size_t n)
{
    struct step step = {.walk = walk, .left = n};
    uint64_t from = walk->cursor;
    walk->cursor = STORE_LOCKS_END;
    if (s->fatal != 0 || store_locks(s) == 0)
        return s->fatal;
    rows_walk_in(s->rows, SPACE_LOCKS, from, collect, &step);
    show(s, &step);
    outcome_buf_release(&step.names);
    return check_rows(s);
}

int store_session_name(struct store *s, uint64_t session, char ret[STORE_SESSION_NAME_MAX], size_t *ret_len)
{
    struct outcome_buf out = {0};
    struct outcome name = {0};
    if (s->fatal != 0)
        return s->fatal;
    session_put_name(&(struct op_context){.rows = s->rows, .out = &out}, session);
    if (!out.failed && outcome_next(out.base, out.len, &name) > 0)
        memcpy(ret, name.bytes, name.len);
    *ret_len = name.len;
    outcome_buf_release(&out);
    return check_rows(s);
}
