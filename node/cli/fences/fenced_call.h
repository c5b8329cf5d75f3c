/* fenced_call.h - sends a write so that it takes effect only while the locks of fences.h are held. Every write of the
 * CLI to keys, queues, workflows and schedules passes here, most of them through ctl_call(). Main thread only. */
#pragma once
#include "node/client/client.h"

/* Extends enum client_err: a lock was lost, and nothing was written. */
constexpr int FENCED_CALL_ELOST = -100;

/* client_call_wait() inside one GUARD for each fence of the client's cluster. Commands that manage locks or sessions,
 * that record a worker's progress, or that administer the cluster are sent as they are. */
int fenced_call(struct client *c, bool is_write, unsigned wait_ms, const struct client_request *request,
                struct resp_value **ret);
/* After FENCED_CALL_ELOST, the message. After CLIENT_EDENIED, advice if the fences may be the cause. Otherwise "". */
const char *fenced_call_message(void);
/* The most that the fences add to a request. */
void fenced_call_overhead(int64_t *ret_args, int64_t *ret_bytes);
