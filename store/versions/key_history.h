/* key_history.h - the stored versions of one key of the current database.
 *
 * Versions are numbered in order. The newest ones are in the key's head row, so most writes change one further row.
 * When the head is full, its versions move to a page, a row that never changes. Rows are found by the hash of the key,
 * so the versions of other keys do not slow a read down. One tree lists the keys that have a head. */
#pragma once
#include "store/context/version_rules.h"
#include "store/jobs/job_tree.h"

#define HISTORY_TAIL_BYTES_MAX 1024
#define HISTORY_BYTES_MAX (32u << 20) /* Of the pages of one key. Its last two pages always stay. */
#define HISTORY_INDEX "versions"

/* In the order in which the head stores them. */
enum history_field {
    HISTORY_FIRST,      /* The number of the oldest version, */
    HISTORY_END,        /* and the one after the newest. */
    HISTORY_TAIL_FIRST, /* The first version in the head. */
    HISTORY_FIRST_PAGE,
    HISTORY_END_PAGE,
    HISTORY_SECOND_PAGE_FIRST, /* The first version after the first page. */
    HISTORY_PAGE_BYTES,
    HISTORY_NEWEST_MS,
    HISTORY_CLIENT_REVISION, /* Of the newest version, or 0 if no client has made it. */
    HISTORY_FIELDS
};

struct key_history {
    struct family *f;
    struct bytes key; /* Must not point into a row. */
    bool exists;      /* The head is stored. */
    int64_t timer_ms; /* When the oldest version may expire, or ROW_NO_EXPIRY. */
    int64_t stored_timer_ms;
    uint64_t fields[HISTORY_FIELDS];
    uint64_t last_page; /* The page that was read last. */
    size_t tail_len;
    uint8_t row[8 * HISTORY_FIELDS + HISTORY_TAIL_BYTES_MAX];
};

/* False: the key has no versions. Some can be appended nevertheless. */
bool key_history_open(struct family *f, struct bytes key, struct key_history *ret);
static inline uint64_t key_history_count(const struct key_history *h)
{
    return h->fields[HISTORY_END] - h->fields[HISTORY_FIRST];
}
/* The i-th oldest version. Its bytes are borrowed like a row's. False: a row cannot be read. */
bool key_history_at(struct key_history *h, uint64_t i, struct version *ret);
/* The same, but the bytes are copied into the buffer, which is emptied first. */
bool key_history_copy_at(struct key_history *h, uint64_t i, struct buf *copy, struct version *ret);
/* How many versions are not after that revision or time. */
uint64_t key_history_count_until(struct key_history *h, enum version_target target, int64_t n);

/* The version's bytes must not point into a row or into *h. */
void key_history_append(struct key_history *h, const struct version *version);
/* Removes the n oldest versions, and further ones beyond HISTORY_BYTES_MAX. */
void key_history_trim(struct key_history *h, uint64_t n);
/* Writes the changes. A history without versions is deleted. */
void key_history_store(struct key_history *h);

/* ---- The keys that have versions ---- */

struct history_walk {
    struct job_tree index;
    struct buf name; /* The database and the current key. */
    size_t prefix_len;
    uint64_t rank;
};
/* Walks the keys of the current database with a prefix, from the first that is not less than `from`. No key may gain
 * or lose its head during the walk. */
void history_walk_begin(struct family *f, struct bytes prefix, struct bytes from, struct history_walk *ret);
/* The key is valid until the next call. */
bool history_walk_next(struct history_walk *w, struct bytes *ret_key);
void history_walk_end(struct history_walk *w);
