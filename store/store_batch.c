/* store_batch.c - runs the commands of one batch, for store_apply() and for dry runs.
 * Both must decide alike where the batch is cut short, although a dry run sees scripts and the log has their effects.
 *
 * Each command passes through three states. The function of a state returns the next one.
 *
 *     BETWEEN --decode_next--> DECODED --prepare--> PREPARED --run_prepared--> BETWEEN
 *        `--> COMPLETE            `--> CUT_BEFORE      `--> CUT_AFTER, REJECTED
 *
 * Any of them may lead to FAILED. end_batch() acts on the final state. The leader's own batches have no budget, so they
 * are never cut for their work or size, and never paused.
 *
 * A recording that ends early gets a marker (effects_add_cut()), at which every node reaches CUT_BEFORE. A rejected
 * script is recorded with the most work that a command can have, so its replay reaches CUT_AFTER. */
#include "store/apply_mark.h"
#include "store/base/little.h"
#include "store/codec/batch_time.h"
#include "store/codec/feed.h"
#include "store/context/footprint.h"
#include "store/coordination/users.h"
#include "store/ops/op_table.h"
#include "store/recording.h"
#include "store/store_internal.h"
#include "store/store_origins.h"
#include "store/store_usage.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define STORE_PAUSE_BUDGETS 3      /* An entry that took so many times its work budget is followed by a pause, */
#define STORE_PAUSE_MS_A_BUDGET 20 /* which lasts about as long as the entry did. */
#define STORE_PAUSE_MS_MAX 500
#define STORE_ENTRY_BYTES_MAX (16u << 20) /* A batch is cut when its footprints and replies exceed its size by this. */

enum batch_state {
    BATCH_BETWEEN,    /* All commands so far have run. */
    BATCH_DECODED,    /* The next command is in s->command. */
    BATCH_PREPARED,   /* It may run, and its scripts are replaced by placeholders. */
    BATCH_COMPLETE,   /* No command is left. */
    BATCH_CUT_BEFORE, /* The command must wait: for the pause, for room in an entry, or for a new dry run. */
    BATCH_CUT_AFTER,  /* The command has used up the batch's work budget or bytes. */
    BATCH_REJECTED,   /* A script of a dry run has got a temporary error (effects_reject()). */
    BATCH_FAILED,     /* The store stops, and the apply mark names the command. */
    BATCH_STATES
};

static const bool transitions[BATCH_STATES][BATCH_STATES] = {
    [BATCH_BETWEEN] = {[BATCH_DECODED] = true, [BATCH_COMPLETE] = true, [BATCH_FAILED] = true},
    [BATCH_DECODED] = {[BATCH_PREPARED] = true, [BATCH_CUT_BEFORE] = true, [BATCH_FAILED] = true},
    [BATCH_PREPARED] = {[BATCH_BETWEEN] = true,
                        [BATCH_CUT_AFTER] = true,
                        [BATCH_REJECTED] = true,
                        [BATCH_FAILED] = true},
};

/* A batch that is being run. */
struct batch_run {
    enum batch_state state;
    const struct batch_header *header;
    struct op_context context;
    struct script_context scripts;
    struct recording *recording; /* NULL unless this is a new batch in a dry run. */
    bool has_budget, is_paused;
    size_t bytes;     /* The footprints, replies and effects so far. */
    size_t bytes_max; /* Grows with each command by its length, unless the command has scripts. */

    uint32_t position;          /* Of the current command, from 1. */
    struct bytes command;       /* As it is encoded. */
    uint64_t command_work;      /* After it has run. */
    struct bytes rest;          /* The commands after it. */
    struct bytes original_rest; /* The same in the batch that the entry was made from, if this node is its origin. */
};

/* ---- Checking a batch ---- */

static int fail_entry(struct store *s, int rc, const char *what)
{
    s->bad_entry = s->bad_entry || s->fatal == 0;
    return store_fail(s, rc, what);
}

int store_err_from_command(int rc)
{
    return rc == COMMAND_ENOMEM ? STORE_ENOMEM : rc == COMMAND_EVERSION ? STORE_EVERSION : STORE_ECORRUPT;
}

/* Every command of the batch is whole and nothing follows the last. */
static int check_commands(struct store *s, const uint8_t *batch, size_t len, uint32_t n)
{
    size_t at = BATCH_HEADER_BYTES, used;
    for (uint32_t i = 0; i < n; i++, at += used) {
        int rc = command_decode(batch + at, len - at, &s->command, &used);
        if (rc != 0)
            return store_err_from_command(rc);
    }
    return at == len ? 0 : STORE_ECORRUPT;
}

int store_check_batch(struct store *s, uint64_t index, struct bytes batch, struct batch_header *ret)
{
    char what[SCHEMA_ERROR_BYTES];
    int rc = batch_header_decode(batch.base, batch.len, ret);
    rc = rc != 0 ? store_err_from_command(rc) : check_commands(s, batch.base, batch_commands_end(batch), ret->n);
    if (rc == 0)
        return 0;
    snprintf(what, sizeof what, "log entry %" PRIu64 " (%zu bytes) %s", index, batch.len,
             rc == STORE_EVERSION   ? "has a format version that this program does not support"
             : rc == STORE_ECORRUPT ? "is corrupt: it is not a complete batch of commands"
                                    : "cannot be applied: out of memory");
    return fail_entry(s, rc, what);
}

/* ---- One command ---- */

static struct bytes take_bytes(struct bytes *from, size_t len)
{
    struct bytes taken = bytes_at(from->base, len);
    *from = bytes_at(from->base + len, from->len - len);
    return taken;
}

/* An entry has its commands at the positions that they had in the origin's batch. Empty: there is no such batch
 * here. */
static struct bytes take_original(struct bytes *rest)
{
    return rest->len == 0 ? (struct bytes){0} : take_bytes(rest, command_span(rest->base, rest->len));
}

static enum batch_state decode_next(struct store *s, struct batch_run *b)
{
    size_t used;
    if (b->position == b->header->n)
        return BATCH_COMPLETE;
    if (b->position++ % STORE_PREFETCH == 0)
        store_prefetch(s, b->rest.base, b->rest.len);
    int rc = command_decode(b->rest.base, b->rest.len, &s->command, &used);
    if (rc != 0) {
        fail_entry(s, store_err_from_command(rc), "a batch changed while it was applied");
        return BATCH_FAILED;
    }
    b->command = take_bytes(&b->rest, used);
    s->effects.original = take_original(&b->original_rest);
    return BATCH_DECODED;
}

/* Errors: COMMAND_ENOMEM; COMMAND_EMALFORMED: the batch must be cut, as at the marker or at a script without
 * effects. */
static int prepare_scripts(struct store *s, struct batch_run *b)
{
    struct op_context *cx = &b->context;
    if (b->recording == NULL)
        return effects_begin_replay(&s->effects, s->revision, cx->level, &s->command);
    if (s->command.op == OP_EFFECTS)
        return COMMAND_EMALFORMED;
    s->effects.quota_room = store_write_room(s, user_stamp_author(s->command.stamp).user);
    int rc = effects_begin_recording(cx, b->command, recording_room(b->recording), &s->command);
    return rc != 0 ? rc : script_reject_blocked(cx, &s->command);
}

static enum batch_state prepare(struct store *s, struct batch_run *b)
{
    struct op_context *cx = &b->context;
    bool has_script = cx->level >= LEVEL_FOURTH && (s->command.op == OP_EFFECTS || effects_has_script(b->command));
    b->scripts.effects = has_script ? &s->effects : NULL;
    if (b->is_paused && (has_script || op_may_be_heavy(op_inside(b->command.base, b->command.len))))
        return BATCH_CUT_BEFORE;
    if (b->recording != NULL && b->command.len > recording_room(b->recording))
        return BATCH_CUT_BEFORE;
    int rc = has_script ? prepare_scripts(s, b) : 0;
    if (rc == COMMAND_ENOMEM) {
        cx->out->failed = true;
        return BATCH_FAILED;
    }
    return rc == 0 ? BATCH_PREPARED : BATCH_CUT_BEFORE;
}

static void set_feed_position(struct op_context *cx, uint32_t position)
{
    if (cx->listeners.feed != NULL)
        cx->listeners.feed->position = position;
}

/* Runs s->command, which was decoded from len bytes. Returns its work, and adds its footprint and reply to *bytes. */
static uint64_t run_command(struct store *s, struct op_context *cx, uint32_t position, size_t len, size_t *bytes)
{
    uint64_t before = cx->work.done, unprefixed_bytes = store_unprefixed_bytes(s);
    size_t at = cx->out->len;
    footprint_begin(cx, len);
    cx->keyspace.rereads = cx->level >= LEVEL_FOURTH ? rereads_begin(&s->rereads, cx->footprint.max) : NULL;
    cx->batch.command_revision = s->revision;
    cx->nesting.cost = 0;
    cx->work.limit = cx->level >= LEVEL_THIRD ? before + WORK_COMMAND_MAX : 0;
    set_feed_position(cx, position);
    if (cx->batch.node == 0 || users_admit(cx, &s->command))
        op_run(cx, &s->command);
    set_feed_position(cx, 0);
    const struct caller caller = cx->caller;
    const struct command *c = &s->command;
    if (op_is(c->op == OP_ONCE && c->n_args > 0 ? op_inside(c->args[0].base, c->args[0].len) : c->op, TRAIT_USERS))
        store_checkpoint_calmly(s); /* A node that starts goes by its file until it has heard from a leader. */
    *bytes += rows_footprint(cx->rows) + cx->out->len - at;
    if (wait_has_ready(&s->ready)) {
        footprint_begin(cx, len);
        wait_serve(cx);
        *bytes += rows_footprint(cx->rows);
    }
    store_note_writer(s, &caller, unprefixed_bytes);
    work_add(&cx->work, (cx->out->len - at) / WORK_BYTES_A_UNIT);
    return cx->work.done - before;
}

/* Returns the length of the command in the log. */
static size_t record(struct store *s, struct batch_run *b)
{
    if (b->recording == NULL)
        return b->command.len;
    return recording_add(b->recording, b->scripts.effects, &s->command, b->command);
}

static void run_with_scripts(struct store *s, struct batch_run *b)
{
    struct op_context *cx = &b->context;
    b->command_work = run_command(s, cx, b->position, s->effects.command_len, &b->bytes);
    if (b->recording != NULL)
        recording_reject_without_memory(b->recording, cx);
    if (store_save_script_time(s, &s->effects.time) != 0)
        cx->out->failed = true;
}

static bool is_over_budget(const struct batch_run *b)
{
    const struct op_context *cx = &b->context;
    bool is_too_large = cx->level >= LEVEL_FOURTH && b->bytes > b->bytes_max;
    return b->has_budget && (cx->work.done > b->header->work_budget || is_too_large);
}

static enum batch_state run_prepared(struct store *s, struct batch_run *b)
{
    struct op_context *cx = &b->context;
    bool has_script = b->scripts.effects != NULL;
    apply_mark_command(s->mark, b->position, b->header->node, &s->command);
    store_report_mark(s);
    if (has_script)
        run_with_scripts(s, b);
    else
        b->command_work = run_command(s, cx, b->position, b->command.len, &b->bytes);
    if (cx->out->failed || rows_failed(s->rows))
        return BATCH_FAILED;
    if (has_script)
        b->bytes += record(s, b);
    else
        b->bytes_max += record(s, b);
    if (s->effects.rejection != NULL)
        return BATCH_REJECTED;
    return is_over_budget(b) ? BATCH_CUT_AFTER : BATCH_BETWEEN;
}

/* ---- The whole batch ---- */

static void enter(struct batch_run *b, enum batch_state to)
{
    assert(transitions[b->state][to]);
    assert(to != BATCH_REJECTED || b->recording != NULL);
    b->state = to;
}

static void run_commands(struct store *s, struct batch_run *b)
{
    while (b->state == BATCH_BETWEEN) {
        enter(b, decode_next(s, b));
        if (b->state == BATCH_DECODED)
            enter(b, prepare(s, b));
        if (b->state == BATCH_PREPARED)
            enter(b, run_prepared(s, b));
    }
}

/* The origin sends the rest of the batch again. Its batches in flight would overtake that rest, so they are skipped.
 * The leader's own batch has no origin. */
static void report_cut(struct store *s, struct batch_run *b)
{
    if (b->header->node == 0)
        return;
    uint8_t detail[8];
    little_put_u64(detail, b->state == BATCH_CUT_AFTER ? b->command_work : 0);
    outcome_refusal(b->context.out, REFUSAL_BATCH_CUT, detail, sizeof detail);
    store_skip_batches_in_flight(s, b->header->node);
}

static int pause_if_heavy(struct store *s, uint64_t budgets_used)
{
    uint64_t ms = budgets_used * STORE_PAUSE_MS_A_BUDGET;
    if (budgets_used < STORE_PAUSE_BUDGETS)
        return 0;
    return store_begin_pause(s, ms < STORE_PAUSE_MS_MAX ? ms : STORE_PAUSE_MS_MAX);
}

/* The replay estimate assumes a microsecond for each command. Work beyond that counts as further commands. */
static void note_replay_work(struct store *s, const struct batch_header *h, uint64_t work)
{
    uint64_t us = work / WORK_A_US;
    if (us > h->n)
        lag_add(&s->lag, us - h->n < UINT32_MAX ? (uint32_t)(us - h->n) : UINT32_MAX, 0);
}

static int fail_for_hash_seed(struct store *s)
{
    char what[SCHEMA_ERROR_BYTES];
    snprintf(what, sizeof what,
             "log entry %" PRIu64 " has a script of feature level %u, and this node cannot set the hash seed of its "
             "Lua library; install the previous release of Lua 5.4 until the node has applied feature level 4",
             s->applied + 1, store_level(s));
    return fail_entry(s, STORE_EVERSION, what);
}

static int end_batch(struct store *s, struct batch_run *b)
{
    struct op_context *cx = &b->context;
    if (b->scripts.lacks_hash_seed)
        return fail_for_hash_seed(s);
    if (b->state == BATCH_FAILED)
        return store_check_run(s, cx->out);
    if (b->state == BATCH_CUT_BEFORE || b->state == BATCH_CUT_AFTER)
        report_cut(s, b);
    if (b->has_budget && pause_if_heavy(s, cx->work.done / b->header->work_budget) != 0)
        cx->out->failed = true;
    if (s->dry_run == NULL)
        note_replay_work(s, b->header, cx->work.done);
    return store_check_run(s, cx->out);
}

static struct op_context context_of_batch(struct store *s, const struct batch_header *h, struct outcome_buf *out)
{
    struct op_context cx = store_context(s, out, s->clock_ms);
    if (s->dry_run == NULL)
        cx.listeners = (struct op_listeners){.feed = s->feed, .changed = s->changed, .ctx = s->changed_ctx};
    cx.batch.is_recovery = s->is_recovering;
    if (h->value_bytes_max != 0)
        cx.value_bytes_max = h->value_bytes_max;
    if (h->change_bytes_max != 0)
        cx.batch.change_bytes_max = h->change_bytes_max;
    cx.batch.node = h->node;
    cx.batch.start = h->start;
    cx.ready = &s->ready;
    cx.batch.command_revision = s->revision;
    return cx;
}

static struct bytes commands_of(struct bytes batch)
{
    if (batch.len <= BATCH_HEADER_BYTES)
        return (struct bytes){0};
    return bytes_at(batch.base + BATCH_HEADER_BYTES, batch.len - BATCH_HEADER_BYTES);
}

int store_run_batch(struct store *s, struct bytes batch, const struct batch_header *h, struct recording *recording,
                    struct outcome_buf *out, enum store_applied *ret)
{
    assert(s->fatal == 0);
    if (h->clock_ms > s->clock_ms)
        s->clock_ms = h->clock_ms;
    s->effects.script_work = 0;
    s->effects.has_omitted = false;
    *ret = store_order_of_batch(s, h);
    if (*ret != STORE_APPLIED)
        return 0;
    bool has_restarted = store_origin_has_restarted(s, h);
    if (store_advance_origin(s, h) != 0)
        return store_fail(s, STORE_ENOMEM, "out of memory while applying an entry");
    bool has_budget = h->work_budget != 0 && h->node != 0 && store_level(s) >= LEVEL_THIRD;
    struct batch_run b = {.state = BATCH_BETWEEN,
                          .header = h,
                          .context = context_of_batch(s, h, out),
                          .scripts = store_script_context(s),
                          .recording = recording,
                          .has_budget = has_budget,
                          .is_paused = has_budget && store_is_paused(s),
                          .bytes_max = STORE_ENTRY_BYTES_MAX,
                          .rest = commands_of(batch),
                          .original_rest = commands_of(s->original)};
    b.context.scripts = &b.scripts;
    if (recording != NULL) {
        const struct script_node *node = s->script_node;
        b.scripts.time = store_follow_script_time(s, &s->dry_run_time);
        b.scripts.wall_us = node != NULL && node->wall_us != NULL ? node->wall_us(node->ctx) : 0;
    }
    if (has_restarted) {
        wait_drop_node(&b.context, h->node, h->start);
        wait_serve(&b.context);
    }
    run_commands(s, &b);
    return end_batch(s, &b);
}
