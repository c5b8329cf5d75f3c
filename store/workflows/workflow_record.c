/* workflow_record.c - numbers are big-endian. The first byte says whether a record has the fields of feature levels 4
 * and 5, which precede its last text. */
#include "store/workflows/workflow_record.h"
#include <assert.h>

#define TIME_BYTES 6 /* Enough for a Unix time in ms, and for JOB_MS_MAX. */
#define EXTENDED 0x80u
#define HAS_LEVEL_5 0x40u

enum { IS_NAMED = 1, HAS_WRITES = 2, HAS_ITEMS = 4 }; /* The flags of a step. */
/* The flags of a run. With HAS_EDITION, edition follows the fields of level 5. */
enum { HAS_LOCKS = 1, HAS_BUG = 2, BEGAN_STRICT = 4, INSISTS_ON_KEEP = 8, HAS_EDITION = 16 };

const char *workflow_state_name(enum workflow_state state)
{
    static const char *const names[WORKFLOW_STATES] = {"pending", "running", "idle",    "stopped",
                                                       "done",    "failed",  "canceled"};
    return names[state];
}

const char *workflow_step_kind_name(enum workflow_step_kind kind)
{
    static const char *const names[STEP_KINDS] = {"step", "sleep", "wait", "map", "undo", "patch", "lock", "unlock"};
    return names[kind];
}

const char *workflow_step_state_name(enum workflow_step_state state)
{
    static const char *const names[STEP_STATES] = {"running",  "backoff",    "ready",   "interrupted", "sleeping",
                                                   "waiting",  "done",       "failed",  "skipped",     "expired",
                                                   "canceled", "registered", "loading", "mapping",     "locking"};
    return names[state];
}

static void encode_extension(const struct workflow_run *run, struct job_key *head)
{
    head->base[0] |= EXTENDED;
    job_key_add_number(head, (uint64_t)run->job_created_ms, TIME_BYTES);
    job_key_add_number(head, run->current, 4);
    job_key_add_number(head, run->next_undo, 4);
    job_key_add_number(head, run->ending, 1);
    job_key_add_number(head, run->input_type, 1);
    job_key_add_number(head, run->is_defined, 1);
    job_key_add_number(head, run->skips_undo, 1);
    job_key_add_number(head, run->is_overdue, 1);
}

static void decode_extension(const uint8_t **at, struct workflow_run *ret)
{
    ret->job_created_ms = (int64_t)job_key_take_number(at, TIME_BYTES);
    ret->current = (uint32_t)job_key_take_number(at, 4);
    ret->next_undo = (uint32_t)job_key_take_number(at, 4);
    ret->ending = (enum workflow_state)job_key_take_number(at, 1);
    ret->input_type = (enum value_type)job_key_take_number(at, 1);
    ret->is_defined = job_key_take_number(at, 1) != 0;
    ret->skips_undo = job_key_take_number(at, 1) != 0;
    ret->is_overdue = job_key_take_number(at, 1) != 0;
}

static unsigned flags_of(const struct workflow_run *run)
{
    return (run->has_locks ? HAS_LOCKS : 0) | (run->has_bug ? HAS_BUG : 0) | (run->began_strict ? BEGAN_STRICT : 0) |
           (run->insists_on_keep ? INSISTS_ON_KEEP : 0) | (run->edition != 0 ? HAS_EDITION : 0);
}

static void encode_level_5(const struct workflow_run *run, struct job_key *head)
{
    head->base[0] |= HAS_LEVEL_5;
    job_key_add_number(head, flags_of(run), 1);
    job_key_add_number(head, (uint64_t)run->time_limit_ms, TIME_BYTES);
    job_key_add_number(head, (uint64_t)run->deadline_ms, 8);
    if (run->edition != 0)
        job_key_add_number(head, run->edition, 8);
}

static void decode_level_5(const uint8_t **at, struct workflow_run *ret)
{
    uint64_t flags = job_key_take_number(at, 1);
    ret->has_locks = (flags & HAS_LOCKS) != 0;
    ret->has_bug = (flags & HAS_BUG) != 0;
    ret->began_strict = (flags & BEGAN_STRICT) != 0;
    ret->insists_on_keep = (flags & INSISTS_ON_KEEP) != 0;
    ret->time_limit_ms = (int64_t)job_key_take_number(at, TIME_BYTES);
    ret->deadline_ms = (int64_t)job_key_take_number(at, 8);
    ret->edition = (flags & HAS_EDITION) != 0 ? job_key_take_number(at, 8) : 0;
}

struct bytes workflow_record_encode(const struct workflow_run *run, unsigned level,
                                    uint8_t ret[WORKFLOW_RECORD_BYTES_MAX])
{
    struct job_key head;
    job_key_begin(&head, (uint8_t)run->state);
    job_key_add_number(&head, run->result_type, 1);
    job_key_add_number(&head, run->n_steps, 4);
    job_key_add_number(&head, run->n_signals, 4);
    job_key_add_number(&head, run->starts, 8);
    job_key_add_number(&head, run->token, 8);
    job_key_add_number(&head, run->session, 8);
    job_key_add_number(&head, run->job_token, 8);
    job_key_add_number(&head, run->revision, 8);
    job_key_add_number(&head, (uint64_t)run->keep_ms, TIME_BYTES);
    job_key_add_number(&head, (uint64_t)run->removal_ms, 8);
    job_key_add_number(&head, (uint64_t)run->created_ms, TIME_BYTES);
    job_key_add_number(&head, (uint64_t)run->changed_ms, TIME_BYTES);
    job_key_add_number(&head, (uint64_t)run->finished_ms, TIME_BYTES);
    job_key_add_counted(&head, job_name_bytes(&run->job_id));
    if (level >= LEVEL_FOURTH)
        encode_extension(run, &head);
    if (flags_of(run) != 0 || run->time_limit_ms != 0)
        encode_level_5(run, &head);
    size_t len = JOB_TREE_REF_BYTES + head.len;
    assert(len + run->queue_len <= WORKFLOW_RECORD_BYTES_MAX);
    memcpy(ret + JOB_TREE_REF_BYTES, head.base, head.len);
    memcpy(ret + len, run->queue, run->queue_len);
    return bytes_at(ret, len + run->queue_len);
}

void workflow_record_decode(struct bytes value, struct workflow_run *ret)
{
    const uint8_t *at = value.base + JOB_TREE_REF_BYTES;
    bool is_extended = (at[0] & EXTENDED) != 0, has_level_5 = (at[0] & HAS_LEVEL_5) != 0;
    ret->state = (enum workflow_state)(job_key_take_number(&at, 1) & ~(EXTENDED | HAS_LEVEL_5));
    ret->result_type = (enum value_type)job_key_take_number(&at, 1);
    ret->n_steps = (uint32_t)job_key_take_number(&at, 4);
    ret->n_signals = (uint32_t)job_key_take_number(&at, 4);
    ret->starts = job_key_take_number(&at, 8);
    ret->token = job_key_take_number(&at, 8);
    ret->session = job_key_take_number(&at, 8);
    ret->job_token = job_key_take_number(&at, 8);
    ret->revision = job_key_take_number(&at, 8);
    ret->keep_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->removal_ms = (int64_t)job_key_take_number(&at, 8);
    ret->created_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->changed_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->finished_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    job_name_set(&ret->job_id, bytes_at(at + 1, at[0]));
    at += 1 + ret->job_id.len;
    ret->current = ret->n_steps;
    ret->job_created_ms = ret->changed_ms; /* The job existed when the run last changed. */
    if (is_extended)
        decode_extension(&at, ret);
    if (has_level_5)
        decode_level_5(&at, ret);
    size_t queue_len = (size_t)(value.base + value.len - at);
    assert(queue_len <= sizeof ret->queue);
    ret->queue_len = (uint16_t)queue_len;
    memcpy(ret->queue, at, queue_len);
}

struct bytes workflow_record_encode_step(const struct workflow_step *step, struct job_key *ret)
{
    job_key_begin(ret, (uint8_t)step->kind);
    job_key_add_number(ret, step->state, 1);
    job_key_add_number(ret, step->result_type, 1);
    job_key_add_number(ret, step->checkpoint_type, 1);
    job_key_add_number(ret, step->stops_if_interrupted, 1);
    job_key_add_number(ret, step->attempt, 4);
    job_key_add_number(ret, step->failures, 4);
    job_key_add_number(ret, step->interruptions, 4);
    job_key_add_number(ret, step->attempts, 4);
    job_key_add_number(ret, (uint64_t)step->backoff_ms, TIME_BYTES);
    job_key_add_number(ret, (uint64_t)step->due_ms, 8);
    job_key_add_number(ret, (uint64_t)step->started_ms, TIME_BYTES);
    job_key_add_number(ret, (uint64_t)step->finished_ms, TIME_BYTES);
    if (step->is_named || step->has_writes || step->has_items || step->attempt_ms != 0) {
        ret->base[0] |= EXTENDED;
        job_key_add_number(ret, (uint64_t)step->attempt_ms, TIME_BYTES);
        job_key_add_number(ret,
                           (step->is_named ? IS_NAMED : 0) | (step->has_writes ? HAS_WRITES : 0) |
                               (step->has_items ? HAS_ITEMS : 0),
                           1);
        job_key_add_counted(ret, job_name_bytes(&step->key));
    }
    job_key_add(ret, job_name_bytes(&step->name));
    return job_key_bytes(ret);
}

void workflow_record_decode_step(struct bytes value, struct workflow_step *ret)
{
    const uint8_t *at = value.base;
    bool is_extended = (at[0] & EXTENDED) != 0;
    ret->kind = (enum workflow_step_kind)(job_key_take_number(&at, 1) & ~EXTENDED);
    ret->state = (enum workflow_step_state)job_key_take_number(&at, 1);
    ret->result_type = (enum value_type)job_key_take_number(&at, 1);
    ret->checkpoint_type = (enum value_type)job_key_take_number(&at, 1);
    ret->stops_if_interrupted = job_key_take_number(&at, 1) != 0;
    ret->attempt = (uint32_t)job_key_take_number(&at, 4);
    ret->failures = (uint32_t)job_key_take_number(&at, 4);
    ret->interruptions = (uint32_t)job_key_take_number(&at, 4);
    ret->attempts = (uint32_t)job_key_take_number(&at, 4);
    ret->backoff_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->due_ms = (int64_t)job_key_take_number(&at, 8);
    ret->started_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->finished_ms = (int64_t)job_key_take_number(&at, TIME_BYTES);
    ret->attempt_ms = is_extended ? (int64_t)job_key_take_number(&at, TIME_BYTES) : 0;
    uint64_t flags = is_extended ? job_key_take_number(&at, 1) : 0;
    ret->is_named = (flags & IS_NAMED) != 0;
    ret->has_writes = (flags & HAS_WRITES) != 0;
    ret->has_items = (flags & HAS_ITEMS) != 0;
    size_t key_len = is_extended ? job_key_take_number(&at, 1) : 0;
    job_name_set(&ret->key, bytes_at(at, key_len));
    at += key_len;
    job_name_set(&ret->name, bytes_at(at, (size_t)(value.base + value.len - at)));
}
