/* jobs_invariants.c - passes each record of SPACE_JOBS to its checker, and checks the trees that all records share. */
#include "store/base/little.h"
#include "store/context/invariants.h"
#include "store/context/version_rules.h"
#include "store/coordination/session.h"
#include "store/jobs/job_dispatch.h"
#include "store/jobs/job_import.h"
#include "store/workflows/workflow_gaps.h"

static const char *const shared_trees[BALANCES] = {[BALANCE_JOB_NAMES] = "names",
                                                   [BALANCE_JOB_HOLDS] = "holds",
                                                   [BALANCE_WORKFLOW_CHANGES] = "workflow-changes",
                                                   [BALANCE_WORKFLOW_TIES] = "workflow-ties"};

static uint64_t holding_hash(enum holding kind, struct bytes user, struct bytes item)
{
    return fact_hash(kind, 0, user) * fact_hash(kind, 1, item);
}

static void check_holding(struct invariants *c, enum holding kind, struct bytes user, struct bytes item)
{
    if (kind != HOLDING_SESSIONS && kind != HOLDING_SCRIPTS) {
        c->balances[BALANCE_HOLDINGS] -= holding_hash(kind, user, item);
        return;
    }
    const struct row *row =
        rows_get_in(c->cx->rows, kind == HOLDING_SCRIPTS ? SPACE_SCRIPTS : SPACE_SESSIONS, item.base, item.len);
    invariant(c, row != NULL && (kind == HOLDING_SCRIPTS || session_belongs_to(row, user)),
              "holdings: a user's session or script exists");
}

/* A key is a kind and a name in the tree of names, and two numbers in the other trees. */
static void check_shared_tree(struct invariants *c, enum balance which)
{
    struct job_tree t;
    struct btree_entry entry;
    job_tree_open_shared(c->cx, shared_trees[which], false, &t);
    btree_check_invariants(c, &t.tree);
    for (uint64_t rank = 0; c->violated == NULL && btree_at(&t.tree, rank, &entry); rank++) {
        const uint8_t *at = entry.key.base;
        uint64_t first = job_key_take_number(&at, which == BALANCE_JOB_NAMES ? 1 : 8);
        if (which == BALANCE_JOB_NAMES && entry.value.len > 0)
            c->balances[BALANCE_HOLDINGS] +=
                holding_hash(job_names_holding((enum job_kind)first), entry.value, bytes_at(at, entry.key.len - 1));
        c->balances[which] -= which == BALANCE_JOB_NAMES ? fact_hash(first, 0, bytes_at(at, entry.key.len - 1))
                                                         : fact_hash(first, job_key_take_number(&at, 8), entry.value);
    }
}

static void check_gaps(struct invariants *c)
{
    struct job_tree t;
    job_tree_open_shared(c->cx, WORKFLOW_GAPS_TREE, false, &t);
    btree_check_invariants(c, &t.tree);
}

static void check_stage(struct invariants *c)
{
    struct job_stage stage;
    struct job_tree t;
    job_import_load_stage(c->cx, &stage);
    for (size_t i = 0; i < QUEUE_TREES; i++) {
        job_tree_open(c->cx, stage.refs[i], &t);
        btree_check_invariants(c, &t.tree);
    }
}

static void check_record(struct invariants *c, enum job_kind kind, struct bytes name)
{
    if (kind == JOB_KIND_QUEUE || kind == JOB_KIND_WORKFLOW || kind == JOB_KIND_SCHEDULE || kind == JOB_KIND_CLAIM)
        c->balances[BALANCE_JOB_NAMES] += fact_hash(kind, 0, name);
    if (kind == JOB_KIND_QUEUE)
        job_queue_check_invariants(c, name);
    else if (kind == JOB_KIND_WORKFLOW)
        workflow_check_invariants(c, name);
    else if (kind == JOB_KIND_SHARED && bytes_equal(name, bytes_of_text(HOLDINGS_RECORD)))
        holdings_check_invariants(c, check_holding);
    else if (kind == JOB_KIND_SHARED && bytes_equal(name, bytes_of_text(WORKFLOW_GAPS_TREE)))
        check_gaps(c);
    else if (kind == JOB_KIND_STAGE)
        check_stage(c);
    else if (kind == JOB_KIND_SCHEDULE_PAYLOAD)
        invariant(c, jobs_record(c->cx, JOB_KIND_SCHEDULE, name) != NULL, "jobs: a payload belongs to a schedule");
    for (enum balance which = BALANCE_JOB_NAMES; kind == JOB_KIND_SHARED && which < BALANCES; which++)
        if (bytes_equal(name, bytes_of_text(shared_trees[which])))
            check_shared_tree(c, which);
}

/* job_rows.c describes the three forms of keys. A part is checked with its tree. */
void jobs_check_invariants(struct invariants *c, const struct row *row)
{
    bool is_record = little_u64(row->key) == 0, is_trash = row->key_len == 8;
    if ((is_record && row->key[VERSION_ROW_KIND_AT] != VERSION_ROW_PAGE) || is_trash)
        rows_get_in(c->cx->rows, SPACE_JOBS, row->key, row->key_len); /* Marks the row as owned. */
    if (is_trash)
        parts_check_trash(c, row);
    else if (is_record)
        check_record(c, (enum job_kind)row->key[8], bytes_at(row->key + 9, row->key_len - 9));
}
