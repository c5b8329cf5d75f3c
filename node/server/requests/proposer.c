/* proposer.c - a dry run and the append of its entries happen in one call, so no other entry can come between them. By
 * Raft's log matching property, every log that has such an entry then also has the entries that its dry run has seen.
 * Batches are proposed in groups: one by one, the first would start an fsync, and the others wait for its end. */
#include "node/server/requests/requests_internal.h"
#include "store/codec/user.h"
#include "store/dry_run.h"
#include <assert.h>
#include <string.h>

#define SLOW_US 100000 /* A dry run is slow if it takes this long, */
#define SLOW_BUDGETS 2 /* or if its scripts take so many times the work budget of an entry. */

/* The entries for the first batches of the queue. Each has a reference. */
struct group {
    struct blob *entries[REPLICA_PROPOSALS_MAX];
    size_t n;
    uint64_t script_work;
};

static void dequeue(struct proposer *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        blob_unref(p->queue[i].batch);
    p->n -= n;
    memmove(p->queue, p->queue + n, p->n * sizeof *p->queue);
}

void proposer_release(struct proposer *p)
{
    dequeue(p, p->n);
}

static struct bytes bytes_of_blob(const struct blob *b)
{
    return bytes_at(b->bytes, b->len);
}

/* ---- Adding ---- */

/* The node that has admitted the command may not know of the removal yet. */
static bool is_of_former_member(const struct requests *q, const uint8_t *command)
{
    uint64_t id = user_stamp_node(command_stamp_at(command));
    return id != 0 && replica_tenure(q->replica, id) != TENURE_MEMBER;
}

/* Returns a new reference to the batch, or a copy with an OP_REJECT for each rejected command. NULL: out of memory. */
static struct blob *replace_rejected_commands(struct requests *q, struct blob *batch)
{
    struct quota_standing standing = {0};
    struct buf copy = {0};
    size_t copied = 0;
    char text[QUOTA_ERROR_BYTES];
    bool has_limits = quota_has_limits(q);
    for (size_t at = BATCH_HEADER_BYTES, len; at < batch->len; at += len) {
        uint8_t *command = batch->bytes + at;
        struct bytes error = {0};
        len = command_span(command, batch->len - at);
        if (is_of_former_member(q, command))
            error = bytes_of_text(REPLY_FORMER_MEMBER);
        else if (has_limits)
            error = quota_judge(q, &standing, command, len, text);
        if (error.len == 0)
            continue;
        buf_append(&copy, batch->bytes + copied, at - copied);
        command_add(&copy, OP_REJECT, 0, NULL, 0, &error, 1);
        copied = at + len;
    }
    if (copied == 0)
        return blob_ref(batch);
    buf_append(&copy, batch->bytes + copied, batch->len - copied);
    struct blob *changed = copy.failed ? NULL : blob_own(copy.base, copy.len);
    if (changed == NULL)
        buf_release(&copy);
    return changed;
}

bool proposer_add(struct requests *q, struct blob *batch, bool is_short)
{
    struct proposer *p = &q->proposer;
    if (p->n == PROPOSER_BATCHES_MAX || (batch = replace_rejected_commands(q, batch)) == NULL)
        return false;
    if (is_short)
        admission_restrict(batch->bytes, batch->len);
    p->queue[p->n++] = (struct proposal){batch, store_needs_dry_run(q->store, bytes_of_blob(batch))};
    return true;
}

/* ---- Rejecting whole batches ---- */

void proposer_reject(struct requests *q, const struct batch_header *h, const struct shortage *shortage)
{
    uint64_t numbers[6] = {h->start, h->seq, shortage != NULL ? PEER_NO_SPACE : PEER_NOT_LEADER};
    if (shortage != NULL) {
        numbers[3] = shortage->admits_scripts;
        numbers[4] = shortage->quota.data_bytes;
        numbers[5] = shortage->quota.quota_bytes;
    }
    route_send(q, h->node, PEER_REFUSED, numbers, shortage != NULL ? 6 : 3, NULL);
}

void proposer_reject_all(struct requests *q)
{
    struct proposer *p = &q->proposer;
    struct batch_header h;
    for (size_t i = 0; i < p->n; i++) {
        if (batch_header_decode(p->queue[i].batch->bytes, p->queue[i].batch->len, &h) != 0)
            continue;
        if (h.node == q->owner->id)
            route_retry_later(q);
        else
            proposer_reject(q, &h, NULL);
    }
    dequeue(p, p->n);
    p->slow_index = 0;
}

/* ---- Dry runs ---- */

/* The scripts that have queued up behind slow ones go into the log without a dry run, and their batches are cut short.
 * The origins then send cheap commands first, and one batch of scripts at a time (policy.c). */
static bool needs_dry_run(const struct requests *q, size_t i)
{
    return q->proposer.queue[i].has_scripts && store_applied(q->store) >= q->proposer.slow_index;
}

/* A dry run first replays the entries that are in the log but not yet applied. */
static bool may_dry_run(const struct requests *q)
{
    size_t bytes = 0, len;
    const uint8_t *payload;
    for (uint64_t i = store_applied(q->store) + 1; i <= replica_last(q->replica); i++)
        if (!replica_payload(q->replica, i, &payload, &len) || (bytes += len) > q->owner->budgets.replay_bytes ||
            !store_may_replay(q->store, bytes_at(payload, len)))
            return false;
    return true;
}

/* Every entry needs the Unix time. */
static bool is_ready(const struct requests *q)
{
    return q->proposer.n > 0 && !q->owner->awaits_clocks && (!needs_dry_run(q, 0) || may_dry_run(q));
}

uint64_t proposer_collects_until_us(const struct requests *q)
{
    bool collects = q->route.kind == ROUTE_SELF && replica_uncommitted(q->replica) > 0;
    return collects ? q->proposer.proposed_us + POLICY_GATHER_US : 0;
}

uint64_t proposer_due_at_us(const struct requests *q)
{
    return is_ready(q) ? proposer_collects_until_us(q) : UINT64_MAX;
}

static int replay_log(struct requests *q)
{
    int rc = 0;
    size_t len;
    const uint8_t *payload;
    for (uint64_t i = store_applied(q->store) + 1; rc == 0 && i <= replica_last(q->replica); i++) {
        bool found = replica_payload(q->replica, i, &payload, &len);
        assert(found);
        rc = len > 0 ? store_dry_run_replay(q->store, bytes_at(payload, len)) : 0;
    }
    return rc;
}

/* Adds the entry for the next batch of the queue to the group. */
static int record_next(struct requests *q, struct group *g)
{
    const struct proposal *next = &q->proposer.queue[g->n];
    struct buf entry = {0};
    q->owner->stamp(q->owner->ctx, next->batch->bytes, next->batch->len);
    int rc = store_dry_run_record(q->store, bytes_of_blob(next->batch), LOG_ENTRY_BYTES_MAX, &entry);
    if (rc == 0 && (g->entries[g->n] = blob_own(entry.base, entry.len)) == NULL)
        rc = STORE_ENOMEM;
    if (rc != 0) {
        buf_release(&entry);
        return rc;
    }
    g->n++;
    g->script_work += store_script_work(q->store);
    return 0;
}

/* Builds the entries for at least one and at most n batches. */
static int dry_run(struct requests *q, size_t n, struct group *g)
{
    int rc = store_dry_run_begin(q->store);
    if (rc == 0)
        rc = replay_log(q);
    for (size_t bytes = 0; rc == 0 && g->n < n && g->script_work < q->owner->budgets.entry && bytes < BATCH_BYTES_MAX &&
                           store_dry_run_may_continue(q->store);)
        if ((rc = record_next(q, g)) == 0)
            bytes += g->entries[g->n - 1]->len;
    int end_rc = store_dry_run_end(q->store);
    return rc != 0 ? rc : end_rc;
}

/* ---- Proposing ---- */

static void release_group(struct group *g)
{
    for (size_t i = 0; i < g->n; i++)
        blob_unref(g->entries[i]);
}

/* False: the store has failed. */
static bool build_group(struct requests *q, struct group *g)
{
    struct proposer *p = &q->proposer;
    size_t n = p->n < REPLICA_PROPOSALS_MAX ? p->n : REPLICA_PROPOSALS_MAX, n_plain = 0, n_dry = n;
    while (n_plain < n && !needs_dry_run(q, n_plain))
        n_plain++;
    if (n_plain < n && may_dry_run(q)) {
        while (!needs_dry_run(q, n_dry - 1))
            n_dry--;
        int rc = dry_run(q, n_dry, g);
        if (rc != 0) {
            q->owner->store_failed(q->owner->ctx, rc);
            return false;
        }
        n_plain = g->n == n_dry ? n : 0;
    }
    for (; g->n < n_plain; g->n++) {
        q->owner->stamp(q->owner->ctx, p->queue[g->n].batch->bytes, p->queue[g->n].batch->len);
        g->entries[g->n] = blob_ref(p->queue[g->n].batch);
    }
    return true;
}

/* Returns whether more may be proposed in this turn of the loop. */
static bool propose_group(struct requests *q)
{
    struct proposer *p = &q->proposer;
    struct group g = {0};
    uint64_t begun_us = now_us(q);
    bool ok = replica_ready(q->replica) && requests_may_serve(q) && build_group(q, &g) && g.n > 0;
    uint64_t built_us = now_us(q);
    if (ok && q->owner->add_time != NULL)
        q->owner->add_time(q->owner->ctx, g.entries, g.n);
    ok = ok && replica_propose(q->replica, g.entries, g.n) == 0;
    if (ok) {
        trace_proposed(q, g.entries, g.n, built_us - begun_us);
        dequeue(p, g.n < p->n ? g.n : p->n);
        p->proposed_us = now_us(q);
        if (built_us - begun_us >= SLOW_US || g.script_work >= (uint64_t)SLOW_BUDGETS * q->owner->budgets.entry)
            p->slow_index = replica_last(q->replica);
    } else {
        proposer_reject_all(q);
    }
    release_group(&g);
    return ok && g.script_work < q->owner->budgets.entry;
}

void proposer_flush(struct requests *q)
{
    while (is_ready(q) && propose_group(q))
        ;
}
