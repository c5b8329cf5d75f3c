/* quota.h - rejects the writes of a user who has reached its quota, or its share of data_quota_bytes (share.h).
 *
 * The leader decides, because a follower may reply to writes before it has applied and counted them.
 * The proposer asks about each command of a batch (proposer.h).
 *
 * Only applied writes count. To keep the excess small, the client's node shortens a user's pipelines as the user
 * approaches its limit, down to one write per connection. Loop thread. */
#pragma once
#include "node/server/requests/request.h"
#include "store/codec/user.h"
#include "store/store_usage.h"

#define QUOTA_ERROR_BYTES (USER_NAME_BYTES_MAX + 256)

/* A user's usage, compared with the limits. Only quota.c reads the fields. */
struct quota_standing {
    struct requests *requests;
    struct store_usage usage;
    enum { EXCESS_NONE, EXCESS_OF_QUOTA, EXCESS_OF_SHARE } excess;
    struct bytes stamp; /* Of the command that quota_judge() has judged last. */
};

struct quota {
    uint64_t growth_bytes[REQUEST_USER_SLOTS]; /* The sum of request.growth_bytes over each user's pending requests. */
};

/* ---- On the client's node ---- */

/* A generous estimate of what a new request may add to the data. 0 if no quota applies. */
size_t quota_estimate_growth(struct requests *q, const struct request *r);
/* Ends a request whose script was undone for its user's quota. False: the user has not reached a quota. */
bool quota_reject_script(struct requests *q, struct request *r, const struct request_result *result);

/* ---- On the leader ---- */

/* False: quota_judge() need not be called, because no user is limited now. */
bool quota_has_limits(const struct requests *q);
/* Returns the error for a command, stored in `text`, or an empty text if the command is allowed. May restrict a script in
 * place. Zero *s before each batch: it saves the lookup for consecutive commands with the same stamp. */
struct bytes quota_judge(struct requests *q, struct quota_standing *s, uint8_t *command, size_t len,
                         char text[QUOTA_ERROR_BYTES]);
