/* work_pubsub.h - the simulator's subscribers. */
#pragma once
#include "node/server/events/conn_calls.h"
#include "tests/sim/workloads/workload.h"

extern const struct workload work_pubsub;

/* For conn_calls. */
void subscriber_message(struct conn *c, enum topic_kind kind, struct bytes topic, struct bytes channel,
                        struct bytes message);
void subscriber_missed_messages(struct conn *c);
/* Call before the node's cluster is closed. */
void subscribers_leave(int node);
