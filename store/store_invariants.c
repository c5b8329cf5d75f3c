/* store_invariants.c - checks a whole store. It copies the rows, passes each to the checker of its structure, compares
 * the facts that are stored twice, and finally searches for rows that no structure owns. */
#include "store/context/parts.h"
#include "store/coordination/lock.h"
#include "store/coordination/session.h"
#include "store/jobs/job_dispatch.h"
#include "store/rows/rows_copy.h"
#include "store/store_internal.h"
#include "store/types/value_invariants.h"
#include "store/versions/version_invariants.h"

static void check_job_row(struct invariants *c, const struct row *row)
{
    jobs_check_invariants(c, row);
    versions_check_invariants(c, row);
}

static void (*const checkers[SPACE_N])(struct invariants *c,
                                       const struct row *row) = {[SPACE_SESSIONS] = session_check_invariants,
                                                                 [SPACE_LOCKS] = lock_check_invariants,
                                                                 [SPACE_TRASH] = parts_check_trash,
                                                                 [SPACE_WAITS] = wait_check_invariants,
                                                                 [SPACE_JOBS] = check_job_row};

static const char *const balance_names[BALANCES] = {
    [BALANCE_SESSION_LOCKS] = "session: it lists exactly the locks that it holds or waits for",
    [BALANCE_SESSION_KEYS] = "session: every ephemeral key has one owner",
    [BALANCE_SESSION_WAITS] = "session: it lists exactly its waiters",
    [BALANCE_WAIT_QUEUES] = "wait queue: it lists exactly the waiters of its key",
    [BALANCE_HOLDINGS] = "holdings: they match the users in the index of names",
    [BALANCE_JOB_NAMES] = "jobs: the index of names matches the records",
    [BALANCE_JOB_HOLDS] = "jobs: sessions hold exactly the active jobs and the running workflows",
    [BALANCE_WORKFLOW_CHANGES] = "workflow: each run is indexed under its latest change",
    [BALANCE_WORKFLOW_TIES] = "workflow: exactly the tied runs are indexed under their jobs",
};

static bool check_row(void *ctx, const struct row *row)
{
    struct invariants *c = ctx;
    if (space_has_keys(row->space))
        value_check_invariants(c, row);
    else if (checkers[row->space] != NULL)
        checkers[row->space](c, row);
    return invariant(c, row->version <= *c->cx->revision, "store: no row is newer than the revision");
}

static bool check_owned(void *ctx, const struct row *row)
{
    return invariant(ctx, rows_copy_was_read(row),
                     row->space == SPACE_WAITS ? "store: every queue and index row has an owner"
                                               : "store: every part has an owner");
}

static bool has_same_bytes(const struct account *a, const struct account *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

static void check_ledger(struct invariants *c, const struct store *s)
{
    const struct ledger *kept = s->usage.ledger;
    const struct teams *t = &s->usage.teams;
    if (!ledger_has_prefixes(kept, t->prefixes, t->n_prefixes))
        return;
    struct ledger *found = ledger_open(c->cx->rows, t->prefixes, t->n_prefixes);
    if (!invariant(c, found != NULL, "store: the check has enough memory"))
        return;
    ledger_advance(found, SIZE_MAX);
    bool is_same = memcmp(kept->space_bytes, found->space_bytes, sizeof kept->space_bytes) == 0 &&
                   has_same_bytes(&kept->all, &found->all) && has_same_bytes(&kept->rest, &found->rest);
    for (size_t i = 0; i < kept->n_accounts; i++)
        is_same &= has_same_bytes(&kept->accounts[i], &found->accounts[i]);
    invariant(c, is_same, "store: the data size matches the rows");
    ledger_close(found);
}

static void check_copy(struct invariants *c, const struct store *s)
{
    struct rows *copy = c->cx->rows;
    for (enum space space = 0; space < SPACE_N; space++) {
        struct rows_total kept = rows_total(s->rows, space), found = rows_total(copy, space);
        bool is_same = kept.count == found.count && kept.expiring == found.expiring && kept.hash == found.hash;
        if (invariant(c, is_same, "store: the counts and the hash match the rows"))
            rows_walk_in(copy, space, 0, check_row, c);
    }
    for (size_t i = 0; i < BALANCES; i++)
        invariant(c, c->balances[i] == 0, balance_names[i]);
    rows_walk_in(copy, SPACE_PARTS, 0, check_owned, c);
    rows_walk_in(copy, SPACE_WAITS, 0, check_owned, c);
    rows_walk_in(copy, SPACE_JOBS, 0, check_owned, c);
}

const char *store_check_invariants(struct store *s)
{
    struct outcome_buf out = {0};
    struct op_context cx = store_context(s, &out, s->clock_ms);
    struct invariants c = {.cx = &cx};
    if (s->fatal != 0)
        return NULL;
    cx.work.observer.progress = NULL;
    invariant(&c, s->durable <= s->merged && s->merged <= s->flushed && s->flushed <= s->applied,
              "store: durable <= merged <= flushed <= applied");
    invariant(&c, !wait_has_ready(&s->ready), "store: waiters are served before a command ends");
    if (rows_copy(s->rows, s->db, &cx.rows) != 0)
        return "store: all rows can be read";
    check_copy(&c, s);
    check_ledger(&c, s);
    rows_close(cx.rows);
    return out.failed ? "store: the check has enough memory" : c.violated;
}
