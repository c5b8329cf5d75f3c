/* admission.c - see admission.h */
#include "node/server/requests/requests_internal.h"
#include "store/ops/op_table.h"

#define SCRIPT_BYTES_MAX (64u << 10) /* With its arguments. A script takes space in the log even if it is undone. */
#define DIRTY_BYTES_MAX (1u << 20)
#define SMALL_MERGE_BYTES (4u << 20) /* Deleting spare log segments frees at least this much. */
#define STUCK_MS 2000

/* Has the state file been waiting for space for long? */
static bool is_stuck(const struct requests *q)
{
    return q->lacks_space_since_ms != 0 && q->now_ms(q->ctx) >= q->lacks_space_since_ms + STUCK_MS;
}

bool admission_is_short(const struct requests *q, struct shortage *ret)
{
    uint64_t data_bytes = q->quota_bytes == 0 ? 0 : store_data_bytes(q->store);
    *ret = (struct shortage){0};
    if (data_bytes > q->quota_bytes)
        ret->quota = (struct exceeded_quota){data_bytes, q->quota_bytes};
    else if (replica_has_reserve(q->replica))
        return false;
    /* While the state file cannot be written, the log cannot be compacted. Its last space is kept for sessions. */
    ret->admits_scripts = store_level(q->store) >= LEVEL_FOURTH && !is_stuck(q);
    return true;
}

bool admission_allows(const struct shortage *s, struct bytes command)
{
    enum command_op op = op_inside(command.base, command.len);
    if (op == OP_EVAL || op == OP_SCRIPT_LOAD)
        return s->admits_scripts && command.len <= SCRIPT_BYTES_MAX;
    return !op_encoded_adds_data(command);
}

void admission_restrict(uint8_t *command, size_t len)
{
    if (op_inside(command, len) != OP_EVAL)
        return;
    while (op_is(command_op_at(command, len), TRAIT_FRAME))
        command += command_first_arg(command, len, &len) - command;
    if (command_span(command, len) > 0)
        command_set_flag(command, CMD_NO_SPACE);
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

bool admission_must_pause(const struct requests *q)
{
    return q->is_log_full || awaits_merge(q);
}

void admission_tick(struct requests *q)
{
    if (!store_lacks_space(q->store))
        q->lacks_space_since_ms = 0;
    else if (q->lacks_space_since_ms == 0)
        q->lacks_space_since_ms = q->now_ms(q->ctx);
    if (awaits_merge(q))
        store_checkpoint_soon(q->store);
}

void admission_set_quota(struct requests *q, uint64_t bytes)
{
    q->quota_bytes = bytes;
    if (bytes != 0)
        store_want_size(q->store);
}

struct exceeded_quota requests_exceeded_quota(const struct requests *q)
{
    return q->shortage.quota;
}
