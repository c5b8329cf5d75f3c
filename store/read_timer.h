/* read_timer.h - stops a read by the clock, so that a slow disk does not keep the loop from serving other clients.
 *
 * A read is atomic, so it cannot pause. It is stopped and later run again from its start. The rows that it has loaded
 * stay in the cache meanwhile, so each attempt gets further, and the last one needs only memory. Loop thread. */
#pragma once
#include "store/base/slice.h"
#include "store/base/work.h"

enum read_mode {
    READ_SHORT,    /* The read stops at the end of the slice. */
    READ_REPEATED, /* It stops when it has loaded rows for a slice. The cache grows by those rows. */
    READ_WHOLE,    /* It does not stop. */
    READ_IN_PAGES, /* It does not stop, but ends its page with the slice. */
};

/* Set the first two fields for each attempt. In any mode, a command with a cursor ends its page after a while. */
struct read_timer {
    struct slice slice;
    enum read_mode mode;

    bool has_stopped; /* Discard the read's outcome. */
    bool has_used_disk;
    size_t held_bytes; /* The cache has grown by this much, until store_release_held(). */

    struct store *store;
    struct work *work;
};

/* Reads and key scans use this timer until it is set to NULL. */
void store_use_timer(struct store *s, struct read_timer *t);
void store_release_held(struct store *s, size_t bytes);
/* Calls `waited` after each row that has come from the disk. It must not call the store. */
void store_on_disk_read(struct store *s, void (*waited)(void *ctx), void *ctx);

/* For the store: the timer, if there is one, is to watch this meter; and the disk reads of newly opened rows. */
void read_timer_watch_work(struct store *s, struct work *w);
void read_timer_watch_rows(struct store *s);
