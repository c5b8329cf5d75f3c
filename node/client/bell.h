/* bell.h - reports finished tasks to an event loop through one descriptor, however many tasks there are.
 * The descriptor is readable from a ring until the next bell_take(). Any thread may ring; the other functions are for one
 * thread at a time. A forked child gets a new descriptor, and so does a program that has closed the old one. */
#pragma once
#include <stddef.h>
#include <stdint.h>

struct bell;

/* Returns 0 or an errno value. */
int bell_open(struct bell **ret);
/* Another reference, to be closed too. NULL is fine for both functions. */
struct bell *bell_share(struct bell *b);
void bell_close(struct bell *b);

/* -1 if a new descriptor is needed and cannot be opened. */
int bell_fd(struct bell *b);
/* If memory runs out, the ID is lost, so the loop must also check its tasks from time to time. */
void bell_ring(struct bell *b, uint32_t id);
/* The IDs that have rung since the last call. They live until the next call. */
const uint32_t *bell_take(struct bell *b, size_t *ret_n);

/* As waker_listen() and waker_accept(). */
int bell_listen(struct bell *b, uint16_t *ret_port);
bool bell_accept(struct bell *b, const char *secret, size_t len);
