/* list_waiters.h - the queues of requests that are blocked on lists, and the elements that are offered to them. Only
 * for wait.c; wait.h describes the protocol. The current database is that of the waiter. */
#pragma once
#include "store/coordination/waiter.h"

bool list_waiters_full(struct op_context *cx, struct bytes key);
void list_waiters_join(struct op_context *cx, struct bytes key, uint64_t token);
void list_waiters_note_all(struct op_context *cx, unsigned database);
/* Offers the elements of the keys that were noted. */
void list_waiters_serve(struct op_context *cx);
/* Replies with the offer. The waiter's row has been deleted. */
void list_waiters_take(struct op_context *cx, const struct waiter *w);
/* Deletes the waiter, and returns its offer to the list. */
void list_waiters_leave(struct op_context *cx, const struct waiter *w);
