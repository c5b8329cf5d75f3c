/* admission.c - see admission.h */
#include "node/server/requests/requests_internal.h"
#include "store/base/share.h"
#include "store/ops/op_table.h"
#include "store/store_usage.h"

#define SCRIPT_BYTES_MAX (64u << 10) /* With its arguments. A script takes space in the log even if it is undone. */
#define DIRTY_BYTES_MAX (1u << 20)
#define SMALL_MERGE_BYTES (4u << 20) /* Deleting spare log segments frees at least this much. */
#define STUCK_MS 2000
#define RENEWAL_BYTES (1u << 20) /* Renewals may exceed the limit of the queue, so that an overload ends no session. */
#define COMMAND_BYTES_MAX (LOG_ENTRY_BYTES_MAX - BATCH_BYTES_MAX) /* It must fit into an entry with a whole batch. */

static bool fits_queue(const struct requests *q, const struct request *r)
{
    size_t used = q->admission.pending_bytes + r->command_len, max = q->owner->queue_bytes_max;
    if (r->op == OP_SESSION_KEEPALIVE)
        return used <= max + RENEWAL_BYTES;
    return share_allows(q->admission.user_bytes[r->user_slot], used, max) ||
           (used <= max && !store_has_several_users(q->store));
}

enum request_failure admission_judge_node(const struct requests *q)
{
    if (replica_awaits_state(q->replica))
        return REQUEST_HEALING;
    return q->owner->is_diverged ? REQUEST_DIVERGED : REQUEST_OK;
}

void admission_restrict_command(uint8_t *command, size_t len)
{
    if (op_inside(command, len) != OP_EVAL)
        return;
    while (op_is(command_op_at(command, len), TRAIT_FRAME))
        command += command_first_arg(command, len, &len) - command;
    if (command_span(command, len) > 0)
        command_set_flag(command, CMD_NO_SPACE);
}

enum request_failure admission_judge(struct requests *q, struct request *r)
{
    struct shortage shortage;
    enum request_failure of_node = admission_judge_node(q);
    if (r->path == PATH_STALE_READ)
        return of_node;
    if (r->path == PATH_LOG && q->admission.was_short && q->route.kind == ROUTE_SELF &&
        admission_is_short(q, &shortage) && !admission_allows(&shortage, request_command(r))) {
        q->admission.shortage = shortage;
        return REQUEST_NO_SPACE;
    }
    if (q->is_stopping)
        return REQUEST_STOPPING;
    if (r->command_len > COMMAND_BYTES_MAX)
        return REQUEST_TOO_LARGE;
    return of_node == REQUEST_OK && !fits_queue(q, r) ? REQUEST_QUEUE_FULL : of_node;
}

bool admission_is_flooded(const struct requests *q)
{
    return store_dirty_bytes(q->store) > q->owner->dirty_bytes_max;
}

/* ---- Disk space ---- */

/* Has the state file been waiting for space for long? */
static bool is_stuck(const struct requests *q)
{
    return q->admission.lacks_space_since_ms != 0 && now_ms(q) >= q->admission.lacks_space_since_ms + STUCK_MS;
}

bool admission_is_short(const struct requests *q, struct shortage *ret)
{
    uint64_t data_bytes = q->owner->quota_bytes == 0 ? 0 : store_data_bytes(q->store);
    *ret = (struct shortage){0};
    if (data_bytes > q->owner->quota_bytes)
        ret->quota = (struct exceeded_quota){data_bytes, q->owner->quota_bytes};
    else if (replica_has_reserve(q->replica))
        return false;
    /* While the state file cannot be written, the log cannot be compacted. Its last space is kept for sessions. */
    ret->admits_scripts = !is_stuck(q);
    return true;
}

bool admission_allows(const struct shortage *s, struct bytes command)
{
    enum command_op op = op_inside(command.base, command.len);
    if (op == OP_EVAL || op == OP_SCRIPT_LOAD)
        return s->admits_scripts && command.len <= SCRIPT_BYTES_MAX;
    return !op_encoded_adds_data(command, NULL);
}

void admission_restrict(uint8_t *batch, size_t len)
{
    for (size_t at = BATCH_HEADER_BYTES, span; at < len; at += span) {
        span = command_span(batch + at, len - at);
        admission_restrict_command(batch + at, span);
    }
}

/* A pause cannot help a merge that is stuck. Deletes and sessions then continue in memory and in the log. */
static bool awaits_merge(const struct requests *q)
{
    if (replica_has_reserve(q->replica) || is_stuck(q))
        return false;
    uint64_t wanted = store_space_wanted(q->store);
    return store_dirty_bytes(q->store) > DIRTY_BYTES_MAX ||
           (wanted > SMALL_MERGE_BYTES && wanted > replica_free_bytes(q->replica) / 2);
}

bool requests_are_paused(const struct requests *q)
{
    return q->admission.is_log_full || awaits_merge(q);
}

bool requests_are_restricted(const struct requests *q)
{
    return admission_is_short(q, &(struct shortage){0}) || admission_is_flooded(q);
}

void admission_tick(struct requests *q)
{
    q->admission.was_short = admission_is_short(q, &(struct shortage){0});
    if (!store_lacks_space(q->store))
        q->admission.lacks_space_since_ms = 0;
    else if (q->admission.lacks_space_since_ms == 0)
        q->admission.lacks_space_since_ms = now_ms(q);
    if (awaits_merge(q))
        store_checkpoint_soon(q->store);
}

void requests_set_quota(struct requests *q, uint64_t bytes)
{
    q->owner->quota_bytes = bytes;
    store_set_quota(q->store, bytes);
}

struct exceeded_quota requests_exceeded_quota(const struct requests *q)
{
    return q->admission.shortage.quota;
}
