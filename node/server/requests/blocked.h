/* blocked.h - requests that wait for a lock, for an element or for a key. Loop thread. */
#pragma once
#include "node/server/requests/request.h"

void blocked_init(struct requests *q);
/* The request's outcome is OUTCOME_LATER. The wait may also end during this call. */
void blocked_add(struct requests *q, struct request *r, struct bytes outcome, bool is_from_log);
/* A write has this outcome, but its request has already failed. Removes the waiter from its replicated queue. */
void blocked_withdraw(struct requests *q, struct bytes outcome);
/* PEER_EVENTS. */
void blocked_receive_events(struct requests *q, struct bytes frame);
