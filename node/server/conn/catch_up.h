/* catch_up.h - orders the commands that work on this node's own state with the writes that the cluster has
 * acknowledged. A follower applies a write a moment after its acknowledgment, so SUBSCRIBE, UNSUBSCRIBE, AUTH and
 * similar commands first wait for a barrier (node/server/requests/barriers.h). Loop thread. */
#pragma once
#include "node/server/conn/conn.h"
#include "node/server/requests/barriers.h"

/* Zero-initialize. */
struct catch_up {
    struct barrier before; /* The next request waits for it. */
    struct barrier after;  /* The output waits for it, until the leader counts the changed subscriptions, or until
                              this node has applied the writes of a tracking client. */
    size_t covered_bytes;  /* The input that had arrived when `before` began, and has not been run. */
    bool has_failed;       /* After a timeout or a gap. The connection gets no more messages, and ends. */
};

enum catch_up_verdict { CATCH_UP_RUN, CATCH_UP_WAIT, CATCH_UP_FAIL };

/* Call before the parsed request, a local command, is run. Nothing may be unanswered. */
enum catch_up_verdict catch_up_request(struct conn *c, const struct command_row *row);
/* Call after requests have run, before the output is written. True: it has begun a barrier. */
bool catch_up_finish(struct conn *c);
/* For conn_calls. */
void catch_up_missed_messages(struct conn *c);
void catch_up_cancel(struct conn *c);
/* Is it subscribed to anything but the channel on which the node itself announces leaders? */
bool conn_subscribes_to_log(const struct conn *c);
