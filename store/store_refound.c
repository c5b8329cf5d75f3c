/* store_refound.c - a copy may lack the last entries, in which a lock went to somebody else. Were that one's session to
 * live on, it would be renewed, and its client would go on believing in its lock. So none does. */
#include "store/store_internal.h"
#include "store/base/little.h"
#include "store/text/number.h"

struct farewell {
    struct buf batch;
    uint32_t n;
};

static bool add(struct farewell *f, enum command_op op, int64_t id)
{
    f->n++;
    return command_add(&f->batch, op, 0, &id, 1, NULL, 0) >= 0;
}

static bool end_wait(void *ctx, const struct row *row)
{
    bool is_waiter = row->key_len == 1 + sizeof(uint64_t) && row->key[0] == 't';
    return !is_waiter || add(ctx, OP_WAIT_LEAVE, (int64_t)little_u64(row->key + 1));
}

static bool end_session(void *ctx, const struct row *row)
{
    int64_t id;
    return !number_read_int(row->key, row->key_len, &id) || add(ctx, OP_SESSION_CLOSE, id);
}

static int end_clients(struct store *s)
{
    struct farewell f = {0};
    struct outcome_buf outcomes = {0};
    enum store_applied applied;
    batch_begin(&f.batch, 0, 0, 0);
    rows_walk_in(s->rows, SPACE_WAITS, 0, end_wait, &f);
    rows_walk_in(s->rows, SPACE_SESSIONS, 0, end_session, &f);
    int rc = f.batch.failed ? store_fail(s, STORE_ENOMEM, "out of memory") : 0;
    if (rc == 0) {
        batch_set_count(f.batch.base, f.n);
        rc = store_apply(s, s->applied + 1, s->applied_term + 1, f.batch.base, f.batch.len, &outcomes, &applied);
    }
    buf_release(&f.batch);
    outcome_buf_release(&outcomes);
    return rc;
}

int store_refound(struct store *s, uint64_t revision, uint64_t identity, const uint8_t *conf, size_t len)
{
    if (store_level(s) >= LEVEL_THIRD)
        s->identity = (struct cluster_identity){identity, s->applied + 1};
    s->revision = revision;
    s->is_recovering = true;
    int rc = end_clients(s);
    s->is_recovering = false;
    return rc != 0 ? rc : store_configure(s, s->applied + 1, s->applied_term, conf, len);
}

void store_forget_users(struct store *s)
{
    if (rows_total(s->rows, SPACE_USERS).count > 0)
        rows_clear_in(s->rows, SPACE_USERS);
}
