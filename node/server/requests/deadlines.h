/* deadlines.h - fails the pending requests that have waited too long, or that the node can no longer serve. The error
 * tells the client whether the request may have taken effect. Loop thread. */
#pragma once
#include "node/server/requests/request.h"

struct deadlines {
    uint64_t next_ms;          /* When the deadlines are checked next. */
    uint64_t excused_until_ms; /* requests_excuse() */
    bool is_stuck;             /* requests_stuck() */
};

void deadlines_set(struct requests *q, struct request *r, uint64_t deadline_ms);
void deadlines_expire(struct requests *q);
/* May a request or a barrier keep waiting although its deadline has passed? */
bool deadlines_are_excused(const struct requests *q, uint64_t deadline_ms, uint64_t now_ms);
/* Fails the requests of clients that have not left this node, or all pending requests. */
void deadlines_fail_unsent(struct requests *q);
void deadlines_fail_all(struct requests *q);
