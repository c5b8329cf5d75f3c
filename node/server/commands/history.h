/* history.h - the command HISTORY apart from connections, so that the simulator can ask it, too. */
#pragma once
#include "node/server/events/history.h"
#include "node/resp/resp.h"

struct requests;
struct call;
struct history_query;

/* Replies and returns NULL, or returns a query that waits for *ret_block_ms (0: forever). */
struct history_query *history_query_begin(const struct call *call, struct history *h, struct requests *requests,
                                          uint64_t *ret_block_ms);
/* Answer if there is something to say, or it has to be said now. False: it goes on waiting. */
bool history_query_answer(struct history_query *w, struct history *h, struct buf *out, bool now);
/* Accepts NULL. */
void history_query_free(struct history_query *w);
