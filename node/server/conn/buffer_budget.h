/* buffer_budget.h - the limit on the input and output buffers and queued transactions of all clients. Loop thread.
 *
 * Each buffer counts in whole steps of 256 KiB, so clients with small requests and replies are never affected. A client
 * that is the only one with large buffers is bound only by max_request_bytes and max_output_bytes. Users share
 * the limit by share_allows(). */
#pragma once
#include <stddef.h>

struct conn;

struct buffer_budget {
    size_t limit_bytes;
    size_t used_bytes; /* The last count, plus all growth since. */
};

/* May a buffer of this client that holds len bytes take `more`? */
bool buffer_budget_admit(struct conn *c, size_t len, size_t more);
/* buffer_budget_admit() that disconnects the client if it may not. */
bool buffer_budget_require(struct conn *c, size_t len, size_t more);
/* May this client add subscriptions of this size? With several users, subscriptions have a limit of the same size. */
bool buffer_budget_admit_subscriptions(struct conn *c, size_t more);
