/* record.h - one key with its value, on its way from a source (sources.h) to JSON or a cluster. */
#pragma once
#include "node/resp/resp.h"
#include "node/resp/value.h"
#include "node/transfer/job.h"
#include "store/dump.h"
#include "store/language/stream_id.h"

/* For "%.*s": as much of a key as a sentence has room for. */
#define RECORD_SHOWN(key) (int)((key).len < 100 ? (key).len : 100), (const char *)(key).base

struct record {
    unsigned database;
    enum value_type type;
    int64_t ttl_ms;         /* 0: it stays. */
    struct resp_buf pieces; /* The key, then the parts and items that struct dump_calls describes. */
};

void record_begin(struct record *r, unsigned database, struct bytes key, enum value_type type, int64_t ttl_ms);
struct bytes record_key(const struct record *r);
/* The name that TYPE returns, or for a typed string the name that VSET takes; and back, -1 for any other name. */
const char *record_type_name(enum value_type type);
int record_type_from_name(const char *name);

/* Limits and breakers have no record. */
bool record_can_hold(int type);
/* Does the value alternate between fields and values, or between members and scores? */
bool record_has_pairs(enum value_type type);

/* Begins an item of a stream with two pieces: its letter and n_parts. The caller adds the parts. */
void record_add_item(struct record *r, enum stream_item item, size_t n_parts);
void record_add_int(struct record *r, int64_t n);
void record_add_id(struct record *r, struct stream_id id);
/* Adds every string of an array reply. */
void record_add_strings(struct record *r, const struct resp_value *array);
/* Adds the entries of a reply to XRANGE. False: the reply has another form. */
bool record_add_entries(struct record *r, const struct resp_value *entries);
/* Reads the beginning of the item at *at, and leaves *at at its first part. False at the end. */
bool record_next_item(const struct record *r, size_t *at, enum stream_item *ret, size_t *ret_n_parts);
/* Steps over pieces that one command must write together: a value, an element, a pair or an item. Returns their number,
 * which is 0 at the end. */
size_t record_next_unit(const struct record *r, size_t *at);

/* Pieces of bytes, one after another. Want of memory shows in pieces->failed. */
void pieces_add(struct resp_buf *pieces, struct bytes piece);
/* *at: 0 at first. */
bool pieces_next(const struct resp_buf *pieces, size_t *at, struct bytes *ret);

/* Where a source puts its records, and which it is to. */
struct sink {
    struct job *job;
    const char *prefix, *match; /* NULL: any key. */
    int database;               /* -1: any. */
    bool skips;                 /* What Holdfast cannot hold is left out, instead of failing. */
    bool (*put)(void *ctx, const struct record *r);
    bool (*put_script)(void *ctx, struct bytes source); /* NULL: they are not wanted. */
    bool (*put_item)(void *ctx, const struct job_item *item);
    void *ctx;

    struct record record; /* The source's to fill, the owner's to release. */
    uint64_t n, n_skipped;
    uint64_t n_heads; /* Queues, workflows and schedules; `n` counts only keys. */
};

bool sink_wants(const struct sink *s, unsigned database, struct bytes key);
/* Pass s->record on, if it is wanted, and is not an empty list, hash, set or sorted set. */
bool sink_put(struct sink *s);
/* Queues, workflows and schedules are selected by name like keys, but are in no database. */
bool sink_wants_job_name(const struct sink *s, struct bytes name);
/* Passes the item on if it is wanted. */
bool sink_put_item(struct sink *s, const struct job_item *item);
/* A key that is wanted and cannot be held. why: "is in database 20, ...". */
bool sink_skip(struct sink *s, struct bytes key, const char *why);
