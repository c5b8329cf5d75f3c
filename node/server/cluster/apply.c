/* apply.c - applies each committed entry to the store. The results go to the waiting connections (requests.c), or to
 * the node that sent the batch. */
#include "node/server/cluster/cluster_internal.h"
#include "store/base/buf.h"
#include "store/dry_run.h"
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVENT_BYTES 16
#define BUFFER_KEPT_BYTES (4u << 20) /* A larger buffer is freed after its entry. */

/* ---- Events: those who wait here are told at once, and those who wait elsewhere by a frame ---- */

/* Without memory the others find out with their next entry. */
static void note_event(struct cluster *c, uint64_t kind, uint64_t number)
{
    if (replica_leader(c->replica) != c->id)
        return;
    if (!vec_reserve(&c->events, &c->events_cap, c->events_len + EVENT_BYTES))
        return;
    uint64_t event[2] = {htole64(kind), htole64(number)};
    memcpy(c->events + c->events_len, event, sizeof event);
    c->events_len += sizeof event;
}

void apply_event(void *ctx, const struct store_event *e)
{
    struct cluster *c = ctx;
    char text[640];
    if (e->kind != STORE_LOCK_BROKEN) {
        listeners_event(&c->listeners, e);
        if (e->kind == STORE_LOCK_GRANTED)
            note_event(c, EVENTS_CLOCK, e->clock_ms);
        if (e->kind <= STORE_WAIT_ENDED)
            note_event(c, e->kind, e->token);
        return;
    }
    snprintf(text, sizeof text, "lock %.*s was force-released by %.*s%s%.*s",
             (int)(e->name.len < 128 ? e->name.len : 128), (const char *)e->name.base,
             (int)(e->who.len < 128 ? e->who.len : 128), (const char *)e->who.base, e->reason.len > 0 ? ": " : "",
             (int)(e->reason.len < 200 ? e->reason.len : 200), (const char *)e->reason.base);
    c->owner.log(c->owner.ctx, 1, text);
}

/* ---- Applying ---- */

static void log_level_risen(struct cluster *c)
{
    char text[128];
    snprintf(text, sizeof text, "the feature level is now %u: nodes that run an older version can no longer be members",
             store_level(c->store));
    c->owner.log(c->owner.ctx, 2, text);
}

static void log_mismatch(struct cluster *c, uint64_t index)
{
    char text[160];
    snprintf(text, sizeof text,
             "the leader ran a script of log entry %llu on another state than this node has; run 'holdfast check'",
             (unsigned long long)index);
    c->owner.log(c->owner.ctx, 0, text);
}

static void apply_batch(struct cluster *c, uint64_t index, uint64_t term, const uint8_t *payload, size_t len)
{
    struct applied_entry e = {.index = index, .result = STORE_APPLIED};
    const struct batch_header *h = &e.header;
    c->outcomes.len = 0;
    c->outcomes.failed = false;
    c->events_len = 0;
    if (batch_header_decode(payload, len, &e.header) != 0) {
        c->owner.die(c->owner.ctx, NODE_EXIT_DATA_DIR,
                     "cannot decode a committed log entry: the entry is corrupt, or a newer version wrote it");
        return;
    }
    outages_before_entry(c, term, h->clock_ms);
    listeners_begin(&c->listeners);
    uint64_t mismatches = store_script_mismatches(c->store);
    e.begun_us = cluster_now_us(c);
    struct bytes original = requests_before_apply(c->requests, &e);
    listeners_begin_count(&c->listeners, original.len > 0 || replica_leader(c->replica) == c->id);
    store_use_original(c->store, original);
    int rc = store_apply(c->store, index, term, payload, len, &c->outcomes, &e.result);
    store_use_original(c->store, (struct bytes){0});
    e.done_us = cluster_now_us(c);
    if (rc != 0 || c->outcomes.failed) {
        cluster_store_failed(c, rc != 0 ? rc : STORE_ENOMEM);
        return;
    }
    if (h->level != 0)
        log_level_risen(c);
    if (h->identity != 0)
        replica_set_identity(c->replica, store_identity(c->store));
    if (store_script_mismatches(c->store) != mismatches)
        log_mismatch(c, index);
    e.outcomes = bytes_at(c->outcomes.base, c->outcomes.len);
    e.events = bytes_at(c->events, c->events_len);
    requests_after_apply(c->requests, &e);
    c->listeners.pubsub.deliveries.slice = requests_slice(c->requests);
    listeners_end(&c->listeners, h->node == c->id && h->start == c->start && e.result == STORE_APPLIED ? h->seq : 0);
    if (c->outcomes.cap > BUFFER_KEPT_BYTES)
        outcome_buf_release(&c->outcomes);
    if (c->listeners.feed.cap > BUFFER_KEPT_BYTES)
        feed_release(&c->listeners.feed);
}

void apply_committed_entry(void *ctx, uint64_t index, uint64_t term, enum log_type type, const uint8_t *payload,
                           size_t len)
{
    struct cluster *c = ctx;
    if (type == LOG_COMMAND)
        apply_batch(c, index, term, payload, len);
    else if (type == LOG_BARRIER)
        store_skip(c->store, index, term);
    else if (store_configure(c->store, index, term, payload, len) != 0)
        cluster_store_failed(c, STORE_ENOMEM);
    if (c->damaged)
        return;
    compare_applied(&c->compare, index, store_fingerprint(c->store));
    marks_note(&c->marks, index, store_hash(c->store));
    if (type == LOG_COMMAND)
        clock_applied(&c->clock, store_clock_ms(c->store), term, timekeeping_now_ms(c));
}
