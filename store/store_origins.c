/* store_origins.c - a record has three numbers: node, start and seq. Two IDs that no node can have hold other state,
 * which is thereby flushed, sent in snapshots, compared and restored after a dry run. Only this file interprets
 * them. */
#include "store/store_origins.h"
#include "store/store_internal.h"

#define RECORD_PAUSE 0                /* seq: the end of the pause, in ms of the replicated clock. */
#define RECORD_SCRIPT_TIME UINT64_MAX /* start: offset_us; seq: last_us. */

/* NULL: there is no such record. There are only as many records as the cluster has had nodes, so the walk is short. */
static struct origin *find_record(const struct store *s, uint64_t node)
{
    for (size_t i = 0; i < s->n_origins; i++)
        if (s->origins[i].node == node)
            return &s->origins[i];
    return NULL;
}

int store_set_origin(struct store *s, const struct origin *record)
{
    struct origin *o = find_record(s, record->node);
    if (o == NULL && !vec_reserve(&s->origins, &s->origins_cap, s->n_origins + 1))
        return STORE_ENOMEM;
    if (o == NULL)
        o = &s->origins[s->n_origins++];
    *o = *record;
    return 0;
}

static int change_record(struct store *s, uint64_t node, uint64_t start, uint64_t seq)
{
    return store_set_origin(s, &(struct origin){.node = node, .start = start, .seq = seq, .changed = true});
}

/* ---- The order of batches ---- */

void store_origin(const struct store *s, uint64_t node, uint64_t *ret_start, uint64_t *ret_seq)
{
    const struct origin *o = find_record(s, node);
    *ret_start = o == NULL ? 0 : o->start;
    *ret_seq = o == NULL ? 0 : o->seq;
}

uint64_t store_origin_highest(const struct store *s)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < s->n_origins; i++)
        if (s->origins[i].node > highest && s->origins[i].node != RECORD_SCRIPT_TIME)
            highest = s->origins[i].node;
    return highest;
}

enum store_applied store_order_of_batch(const struct store *s, const struct batch_header *h)
{
    uint64_t start, seq;
    if (h->node == 0) /* The leader's own batches have no sequence numbers. */
        return STORE_APPLIED;
    store_origin(s, h->node, &start, &seq);
    if (h->start < start)
        return STORE_OUT_OF_ORDER;
    if (h->start > start)
        return h->seq == 1 ? STORE_APPLIED : STORE_OUT_OF_ORDER;
    if (h->seq <= seq)
        return STORE_DUPLICATE;
    return h->seq == seq + 1 ? STORE_APPLIED : STORE_OUT_OF_ORDER;
}

bool store_origin_has_restarted(const struct store *s, const struct batch_header *h)
{
    uint64_t start, seq;
    store_origin(s, h->node, &start, &seq);
    return start != 0 && h->start > start;
}

int store_advance_origin(struct store *s, const struct batch_header *h)
{
    return h->node == 0 ? 0 : change_record(s, h->node, h->start, h->seq);
}

void store_skip_batches_in_flight(struct store *s, uint64_t node)
{
    find_record(s, node)->seq += BATCH_CUT_SKIP;
}

/* ---- The pause ---- */

int store_begin_pause(struct store *s, uint64_t ms)
{
    return change_record(s, RECORD_PAUSE, 0, s->clock_ms + ms);
}

bool store_is_paused(const struct store *s)
{
    const struct origin *o = find_record(s, RECORD_PAUSE);
    return o != NULL && s->clock_ms < o->seq;
}

/* ---- The time of scripts ---- */

struct script_time *store_follow_script_time(const struct store *s, struct script_time *t)
{
    const struct origin *o = find_record(s, RECORD_SCRIPT_TIME);
    if (o != NULL)
        script_time_follow(t, &(struct script_time){.last_us = o->seq, .offset_us = (int64_t)o->start});
    return t;
}

int store_save_script_time(struct store *s, const struct script_time *t)
{
    return t->last_us == 0 ? 0 : change_record(s, RECORD_SCRIPT_TIME, (uint64_t)t->offset_us, t->last_us);
}
