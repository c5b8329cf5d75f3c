/* debug_log.c - see debug_log.h. */
#include "raft/debug_log.h"
#include "raft/replica_internal.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define DEBUG_LOG_LEVEL 3
#define DEBUG_LOG_LINE_MAX 256

void debug_log(struct replica *r, const char *format, ...)
{
    if (r->logs_debug == NULL || !r->logs_debug())
        return;
    char text[DEBUG_LOG_LINE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    r->owner.log(r->owner.ctx, DEBUG_LOG_LEVEL, text);
}

static void log_message(struct replica *r, const struct raft_message *m, const char *verb, const char *preposition)
{
    uint64_t peer = m->server_id;
    if (m->type == RAFT_REQUEST_VOTE) {
        const struct raft_request_vote *v = &m->request_vote;
        debug_log(r,
                  "election: %s a %s request %s node %" PRIu64
                  " for term %llu (candidate's last entry: index %llu, term %llu)",
                  verb, v->pre_vote ? "pre-vote" : "vote", preposition, peer, v->term, v->last_log_index,
                  v->last_log_term);
    } else if (m->type == RAFT_REQUEST_VOTE_RESULT) {
        const struct raft_request_vote_result *v = &m->request_vote_result;
        debug_log(r, "election: %s a %s reply %s node %" PRIu64 " in term %llu: %s", verb,
                  v->pre_vote ? "pre-vote" : "vote", preposition, peer, v->term,
                  v->vote_granted ? "granted" : "rejected");
    } else if (m->type == RAFT_TIMEOUT_NOW) {
        debug_log(r, "election: %s a leadership transfer request %s node %" PRIu64 " in term %llu", verb, preposition,
                  peer, m->timeout_now.term);
    }
}

void debug_log_sent(struct replica *r, const struct raft_message *m)
{
    log_message(r, m, "sent", "to");
}

void debug_log_received(struct replica *r, const struct raft_message *m)
{
    log_message(r, m, "received", "from");
}
