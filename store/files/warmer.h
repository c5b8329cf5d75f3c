/* warmer.h - reads rows of the state file before anybody asks for them. After a start memory is empty, and whoever
 * comes to a row first waits for the file; in the order of the table, and on a thread of its own, that costs little. */
#pragma once
#include "store/rows/rows_internal.h"

struct warmer;

/* Some rows, in the order of the table. The maker fills the first part and keeps its hands off until warmer_take(). */
struct piece {
    enum space space;
    uint64_t from; /* The hash to begin at. */

    /* The result. */
    struct item *items; /* For rows_add_read(). */
    uint64_t next;      /* The hash to go on from. */
    bool end;           /* There is no more, or the file cannot be read: whoever needs a row will find out why. */
};

/* notify is called on the thread after each piece. Not threaded: pieces are read inside warmer_start(), are small, and
 * nobody is notified. Errors: STORE_ENOMEM. */
int warmer_open(const char *path, bool threaded, void (*notify)(void *ctx), void *ctx, struct warmer **ret);
/* Waits for the piece under way, whose items are the caller's. NULL is fine. */
void warmer_close(struct warmer *w);
/* None may be under way or waiting to be taken. */
void warmer_start(struct warmer *w, struct piece *piece);
/* The finished piece, once; NULL when there is none. */
struct piece *warmer_take(struct warmer *w);
