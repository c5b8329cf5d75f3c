/* listing.h - OP_VLIST: one page of the keys with a prefix, in order.
 *
 * With the key index, a page costs what it returns. Without it, every key of the database is offered to a `struct
 * listing`, which keeps the smallest names. The page is then read from those. */
#pragma once
#include "store/context/op.h"

struct listing {
    const struct command *command; /* Borrowed. */
    struct bytes *names;           /* Each is allocated. */
    size_t n, bytes;
    struct bytes end; /* The least name that was left out. Allocated; `base` is NULL if there is none. */
    bool failed;      /* Out of memory. */
};

/* Has the command the arguments and numbers of OP_VLIST? */
bool listing_is_valid(const struct command *c);
/* A name may be offered twice, and its key may be deleted before the reply. Returns the work to charge. */
uint64_t listing_offer(struct listing *l, struct bytes name);
/* Every key that exists now must have been offered. */
void listing_reply(struct listing *l, struct op_context *cx);
void listing_release(struct listing *l);
