/* history.h - the last changes of keys at this node, by revision: what HISTORY answers from. Every node that applies an
 * entry notes the same changes under the same revisions, so a reader goes on at any of them where it stopped at
 * another. Kept in memory and bounded: it begins with what history_file.h kept, or with what the state held when the
 * node started, which is where the log's replay begins, too. In the state itself each write would cost a second row,
 * and its flush. Loop thread. */
#pragma once
#include "node/server/events/history_values.h"
#include "node/server/events/history_watchers.h"
#include "store/codec/feed.h"

#define HISTORY_COUNT_MAX 10000       /* Changes of one answer, */
#define HISTORY_PAGE_BYTES (4u << 20) /* the bytes of their keys and values, */
#define HISTORY_SCAN_MAX 100000       /* and changes looked at for one. */

struct history_chunk;

/* Zero: nothing is kept. The owner sets bytes_max, about as much as is kept, and calls history_reset(). */
struct history {
    struct history_chunk *first, *last;
    size_t bytes, bytes_max;
    uint64_t floor;    /* Changes up to this revision are not here, or not all of them. */
    uint64_t revision; /* Up to this one all that happened is told. */
    struct history_watchers watchers;
    struct history_values values; /* None are kept until the owner sets values.bytes_max. */
};

/* Where a reader is; good until the next change of the history. */
struct history_cursor {
    const struct history_chunk *chunk;
    size_t at;
    uint64_t revision; /* Of the previous record in this chunk, or 0. */
};

struct history_page {
    struct history_cursor start;
    size_t n;      /* Changes of keys that begin with the prefix. */
    uint64_t next; /* The revision to go on from. */
};

enum history_err { HISTORY_ECOMPACTED = -1 }; /* Changes from there on are not kept any more, or never were. */

void history_release(struct history *h);
bool history_on(const struct history *h);
/* FEED_CHANGE or FEED_CLEARED, in the order of the log; without memory the history begins anew behind it. */
void history_add(struct history *h, const struct feed_item *item);
/* The same for FEED_ACCESS. Does nothing if the history is off. */
void history_add_access(struct history *h, const struct feed_item *item);
/* All up to this revision has been added. */
void history_told(struct history *h, uint64_t revision);
/* The state has jumped to this revision, or changes were missed: begin anew. */
void history_reset(struct history *h, uint64_t revision);

/* Whose changes are wanted: those of keys of a database that begin with prefix. HISTORY_ALL: of all databases. */
#define HISTORY_ALL DATABASES
struct history_wish {
    unsigned database;
    struct bytes prefix;
    bool with_values; /* They count toward the size of a page. */
};

/* At most `count` changes from a revision on, or fewer; those of one revision are never parted. HISTORY_ECOMPACTED: see
 * there. */
int history_read(const struct history *h, const struct history_wish *w, uint64_t from, size_t count,
                 struct history_page *ret);
/* The next change that belongs to the page; a cleared database belongs to every page of its changes. */
bool history_next(struct history_cursor *c, const struct history_wish *w, struct feed_item *ret);

struct history_reader {
    struct bytes user;
    uint64_t changed; /* The user's access has not changed after this revision. */
    bool (*allows)(const void *ctx, struct bytes rights);
    const void *ctx;
};
/* A user may read only the changes since it has had access without a break. Returns 0 if that covers all wanted changes
 * from `from` on, and otherwise the revision at which the user got its access. */
uint64_t history_access_since(const struct history *h, const struct history_wish *w, uint64_t from,
                              const struct history_reader *reader);
