/* pipeline.h - the requests of one connection, in the order of their arrival. Loop thread.
 *
 * Each submitted request gets exactly one call of reply(), and the calls come in that order. A request may end at any
 * time and for any reason: its result then waits here for the earlier requests. The requests also take effect in order,
 * because those that are in flight together travel the same way (policy_queue()). */
#pragma once
#include "node/server/requests/long_reads.h"
#include "node/server/requests/phases.h"
#include "node/server/requests/policy.h"
#include "node/server/requests/request.h"

struct pipeline_calls {
    /* The request has left the pipeline, and is freed afterward. The callee may call any function of this header. */
    void (*reply)(struct pipeline *p, const struct request *r, const struct request_result *result);
    /* Would the client still read a reply that comes much later? */
    bool (*has_client)(struct pipeline *p);
    /* The pipeline's memory must stay valid from ref(), before its first request, until unref(), after the last. */
    void (*ref)(struct pipeline *p);
    void (*unref)(struct pipeline *p);
};

/* Zero-initialize, and set the first three fields. */
struct pipeline {
    struct requests *requests;
    const struct pipeline_calls *calls; /* NULL for the node's own writes. */
    /* A request expires this long after its arrival, or after the pipeline's last outcome if that is later. So a long
     * pipeline goes on at the pace of the cluster, and still fails in time when the cluster stops. */
    uint64_t timeout_ms;
    unsigned user_slot, lock_grace_ms; /* The connection keeps both up to date. */

    struct request *first, *last, *first_queued;
    size_t n, n_pending, n_sent;
    uint64_t n_submitted;
    uint64_t answered_ms;        /* When a request last got an outcome; 0: never. */
    enum request_path sent_path; /* That of all SENT requests: PATH_LOG, PATH_READ or PATH_STALE_READ. */
    bool is_deferred;            /* No QUEUED request is urgent (deferral.h). */
    bool is_slow;                /* A command of this pipeline has recently used up the budget of a batch. */
    bool is_replying;
    struct long_read long_read;
    uint64_t headroom_bytes, headroom_index; /* Its user's distance from a quota, as of this applied index. */

    enum ready_queue queue; /* Its place in the scheduler. */
    TAILQ_ENTRY(pipeline) queue_link;
    bool is_busy; /* It is in the list of pipelines that have pending requests. */
    TAILQ_ENTRY(pipeline) busy_link;
};
TAILQ_HEAD(pipeline_list, pipeline);

/* Takes over the request, even if it could not be encoded. Never calls reply() before it returns. */
void pipeline_submit(struct pipeline *p, struct request *r);
/* May the pipeline take a command of about this size? If not, its client is to wait for the replies so far. */
bool pipeline_has_room(const struct pipeline *p, size_t len);
/* After pipeline_submit(): is its client to wait for the replies so far, so that it stays near its quota (quota.h)? */
bool pipeline_is_near_quota(struct pipeline *p);
/* Must the command take PATH_LOG? Some scripts are tried as reads first, and some read-only ones are not (trials.h). */
bool pipeline_needs_log(const struct pipeline *p, const struct command *c);
/* The client has gone, or must go: fails its blocked requests. */
void pipeline_abandon(struct pipeline *p);
/* Ends the wait of the first request, with an error or as if it had timed out. False: that request is not blocked. */
bool pipeline_unblock(struct pipeline *p, bool with_error);
/* Inside reply(): where the request's time went. */
struct phases pipeline_phases(const struct request *r, const struct request_result *result);

/* A blocking command counts from its arrival on, even before it is BLOCKED. */
static inline bool pipeline_is_blocked(const struct pipeline *p)
{
    return p->first != NULL && p->first->may_block;
}

/* ---- For this module. Each function also updates the pipeline's place in the scheduler. ---- */

/* Returns a request to the queue, ahead of the other pipelines. It must not have taken effect. */
void pipeline_requeue(struct request *r);
/* Returns the SENT reads after r to the queue. They must not see an older state than r will. */
void pipeline_requeue_after(struct request *r);
/* Passes an outcome to a SENT request or a LONG_READ. Some outcomes do not end the request. */
void pipeline_answer(struct request *r, const struct request_result *result);
/* These end the request, and may free it. */
void pipeline_finish(struct request *r, const struct request_result *result);
void pipeline_fail(struct request *r, enum request_failure why);
/* Replies to the DONE requests at the front. */
void pipeline_reply(struct pipeline *p);
void pipeline_check(const struct pipeline *p);
