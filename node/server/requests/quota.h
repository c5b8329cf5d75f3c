/* quota.h - rejects the writes of a user who has reached its quota, or its share of data_quota_bytes (share.h).
 *
 * The leader decides, because a follower may reply to writes before it has applied and counted them. It puts an error in
 * the place of each rejected command, so the other commands of the batch are not affected. It rejects the commands of a
 * removed machine in the same way.
 *
 * Only applied writes count. To keep the excess small, the client's node shortens a user's pipelines as the user
 * approaches its limit, down to one write per connection. Loop thread. */
#pragma once
#include "node/server/requests/request.h"
#include "raft/io/blob.h"

struct quota {
    uint64_t growth_bytes[REQUEST_USER_SLOTS]; /* The sum of request.growth_bytes over each user's pending requests. */
};

/* ---- On the client's node ---- */

/* A generous estimate of what a new request may add to the data. 0 if no quota applies. */
size_t quota_estimate_growth(struct requests *q, const struct request *r);
/* Ends a request whose script was undone for its user's quota. False: the user has not reached a quota. */
bool quota_reject_script(struct requests *q, struct request *r, const struct request_result *result);

/* ---- On the leader ---- */

/* Returns a new reference to the batch, or a copy in which commands are rejected. NULL: out of memory. */
struct blob *quota_enforce(struct requests *q, struct blob *batch);
