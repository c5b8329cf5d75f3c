/* record.h - one key with its value, on its way from a source (sources.h) to JSON or a cluster. */
#pragma once
#include "node/resp/resp.h"
#include "node/resp/value.h"
#include "node/cli/transfer/job.h"
#include "store/dump/dump.h"
#include "store/text/stream_id.h"

/* For "%.*s": as much of a key as a sentence has room for. */
#define RECORD_SHOWN(key) (int)((key).len < 100 ? (key).len : 100), (const char *)(key).base

struct record {
    unsigned database;
    enum value_type type;
    int64_t ttl_ms;    /* 0: it stays. */
    int64_t since_ms;  /* The channel_now_ms() from which the TTL counts; 0: from the write. */
    struct buf pieces; /* The key, then the parts and items that struct dump_calls describes. */
};

struct key_version {
    unsigned database;
    struct bytes key;
    struct version version;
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
void pieces_add(struct buf *pieces, struct bytes piece);
void pieces_add_int(struct buf *pieces, int64_t n);
/* *at: 0 at first. */
bool pieces_next(const struct buf *pieces, size_t *at, struct bytes *ret);
