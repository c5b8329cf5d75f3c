/* stream_group.h - the consumer groups of a stream, their consumers, and their pending entries: those that were
 * delivered but not yet acknowledged. A pending entry may outlive the stream's entry.
 *
 * Groups and consumers are ranked by name, and pending entries by ID. Everything returned is a copy. Save a group
 * after changing it or its pending entries, before the stream is closed. */
#pragma once
#include "store/types/stream.h"

#define STREAM_COUNT_UNKNOWN (-1)
#define STREAM_INDEX_CHANGES_MAX 256

struct stream_name {
    size_t len;
    uint8_t data[STREAM_NAME_BYTES_MAX];
};

static inline struct bytes stream_name_bytes(const struct stream_name *name)
{
    return bytes_at(name->data, name->len);
}

struct stream_time {
    int64_t clock_ms; /* On the replicated clock, from which idle times are computed. May be negative. */
    int64_t wall_ms;  /* The Unix time, which is only reported. */
};

struct stream_index_change {
    uint64_t consumer;
    struct stream_id id;
    bool is_added;
    uint16_t order; /* Its position among the changes. */
};

struct stream_group {
    struct stream *stream;
    uint64_t number, consumers_created;
    struct stream_id last_id; /* Of the last entry that was delivered. */
    int64_t entries_read;     /* How many entries the stream had ever had at last_id, or STREAM_COUNT_UNKNOWN. */
    struct stream_name name;
    /* Changes to the consumers' index of pending entries. They are applied together, which saves writes. */
    size_t n_changes;
    struct stream_index_change changes[STREAM_INDEX_CHANGES_MAX];
};

struct stream_consumer {
    uint64_t number;         /* Unique in its group, and never 0. */
    struct stream_time seen; /* Its last attempt to read or claim. */
    bool was_active;
    struct stream_time active; /* Its last success, if was_active. */
    struct stream_name name;
};

struct stream_pending {
    struct stream_id id;
    uint64_t consumer; /* Its number. */
    struct stream_time delivered;
    uint64_t deliveries;
};

/* The ranks from `first` up to, but without, `end`. */
struct stream_span {
    uint64_t first, end;
};

static inline void stream_span_limit(struct stream_span *span, uint64_t n)
{
    if (span->end - span->first > n)
        span->end = span->first + n;
}

/* ---- Groups. The ranks are those of stream_groups(). ---- */

struct stream_span stream_groups(struct stream *s);
bool stream_group_at(struct stream *s, uint64_t rank, struct stream_group *ret);
bool stream_group_find(struct stream *s, struct bytes name, struct stream_group *ret);
/* The name must be new. The group exists once it is saved. */
void stream_group_create(struct stream *s, struct bytes name, struct stream_group *ret);
/* Writes nothing if nothing has changed. */
void stream_group_save(struct stream_group *g);
/* With its consumers and pending entries, in O(log n). */
void stream_group_destroy(struct stream_group *g);

/* ---- Consumers. The ranks are those of stream_consumers(). ---- */

struct stream_span stream_consumers(struct stream_group *g);
bool stream_consumer_at(struct stream_group *g, uint64_t rank, struct stream_consumer *ret);
bool stream_consumer_find(struct stream_group *g, struct bytes name, struct stream_consumer *ret);
/* Empty if there is no such consumer. */
void stream_consumer_name(struct stream_group *g, uint64_t number, struct stream_name *ret);
/* The name must be new. The consumer exists once it is saved. */
void stream_consumer_create(struct stream_group *g, struct bytes name, struct stream_consumer *ret);
void stream_consumer_save(struct stream_group *g, const struct stream_consumer *consumer);
/* With its pending entries, one by one. */
void stream_consumer_delete(struct stream_group *g, const struct stream_consumer *consumer);

/* ---- Pending entries. Ranks are valid until the next change in any group of the stream. ---- */

/* Those with IDs from `start` through `end`. consumer: its number, or 0 for the whole group. */
struct stream_span stream_pending_span(struct stream_group *g, uint64_t consumer, struct stream_id start,
                                       struct stream_id end);
uint64_t stream_pending_count(struct stream_group *g, uint64_t consumer);
/* Copies up to `max` entries from the front of a span of that consumer, and removes them from the span. Returns their
 * number, which is 0 only at the end. */
size_t stream_pending_read(struct stream_group *g, uint64_t consumer, struct stream_span *span, size_t max,
                           struct stream_pending *ret);
bool stream_pending_find(struct stream_group *g, struct stream_id id, struct stream_pending *ret);
/* Adds a pending entry, or replaces the one with that ID, which may have had another consumer. */
void stream_pending_put(struct stream_group *g, const struct stream_pending *pending);
/* False: there is none with that ID. */
bool stream_pending_delete(struct stream_group *g, struct stream_id id);
