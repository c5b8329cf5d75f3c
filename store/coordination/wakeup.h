/* wakeup.h - the queues of requests that are blocked on sorted sets, on consumer groups, or on a topic of jobs.h.
 * Feature level 3.
 *
 * Nothing is reserved for these waiters. When a key has elements, its first waiters are woken, as many as the elements
 * suffice for. The node of a woken waiter proposes OP_WAIT_TAKE, which runs the waiter's command again. Elements
 * therefore stay in their key until a connected client asks for them. If another client was faster, the waiter keeps
 * its place in the queue and its deadline. */
#pragma once
#include "store/coordination/waiter.h"

#define WAKEUP_WOKEN_MAX 64 /* At a time in one queue. It bounds the rows that a change of the key has to read. */
#define WAKEUP_EVERYBODY UINT64_MAX

enum sleep_state { ASLEEP, WOKEN, PASSED_OVER }; /* At AT_OFFERED. */

/* The key may have something new for its waiters. Invalidates the borrowed row. */
void wakeup_note(struct op_context *cx, struct bytes key);
/* The same for all keys of a database, or of all databases if it is DATABASES. */
void wakeup_note_all(struct op_context *cx, unsigned database);
/* The command is done: wakes the waiters of the keys that were noted. */
void wakeup_serve(struct op_context *cx);
/* The number of entries that a consumer group has not read. WAKEUP_EVERYBODY: the stream or the group is missing. */
uint64_t wakeup_group_supply(struct op_context *cx, struct bytes key, struct bytes group);
/* Calls `each` with the command of every waiter of the topic, in their order. */
void wakeup_each_of_topic(struct op_context *cx, struct bytes topic, void (*each)(void *ctx, const struct command *c),
                          void *ctx);

/* The rest is for wait.c. The current database is that of the waiter. */
bool wakeup_queue_full(struct op_context *cx, const struct wait *want, struct bytes key);
/* How many elements the key has for this waiter, or WAKEUP_EVERYBODY. */
uint64_t wakeup_supply(struct op_context *cx, const struct waiter *w, struct bytes key);
/* Stores a new waiter for the command that is running, and adds it to its queues. */
void wakeup_join(struct op_context *cx, const struct wait *want, uint64_t token, int64_t until_ms);
/* Appends the reply of the waiter's command and deletes the waiter; or appends LATER and returns false. */
bool wakeup_take(struct op_context *cx, const struct waiter *w);
void wakeup_leave(struct op_context *cx, const struct waiter *w);
/* A woken waiter of a session has not come. It loses its place, but its client may still return for it. */
void wakeup_pass_over(struct op_context *cx, const struct waiter *w);
