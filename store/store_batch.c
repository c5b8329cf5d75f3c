/* store_batch.c - runs the commands of one batch, for store_apply() and for dry runs.
 * Both must decide alike where the batch is cut short, although a dry run sees scripts and the log has their effects. */
#include "store/apply_mark.h"
#include "store/codec/batch_time.h"
#include "store/base/little.h"
#include "store/codec/feed.h"
#include "store/context/footprint.h"
#include "store/coordination/users.h"
#include "store/ops/op_table.h"
#include "store/store_internal.h"
#include "store/store_usage.h"
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#define STORE_PAUSE_BUDGETS 3      /* An entry that took so many times its work budget is followed by a pause, */
#define STORE_PAUSE_MS_A_BUDGET 20 /* which lasts about as long as the entry did. */
#define STORE_PAUSE_MS_MAX 500
#define STORE_ENTRY_BYTES_MAX (16u << 20) /* A batch is cut when its footprints and replies exceed its size by this. */
#define CUT_COMMAND_BYTES 20              /* effects_add_cut() */
#define EFFECTS_HEAD_BYTES 128            /* More than OP_EFFECTS adds to its arguments. */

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

static enum store_applied judge(const struct store *s, const struct batch_header *h)
{
    uint64_t start, seq;
    if (h->node == 0)
        return STORE_APPLIED;
    store_origin(s, h->node, &start, &seq);
    if (h->start < start)
        return STORE_OUT_OF_ORDER;
    if (h->start > start)
        return h->seq == 1 ? STORE_APPLIED : STORE_OUT_OF_ORDER;
    if (h->seq <= seq)
        return STORE_DUPLICATE;
    return h->seq == seq + 1 ? STORE_APPLIED : STORE_OUT_OF_ORDER;
}

static int origin_advance(struct store *s, const struct batch_header *h)
{
    const struct origin o = {.node = h->node, .start = h->start, .seq = h->seq, .changed = true};
    return h->node == 0 ? 0 : store_set_origin(s, &o);
}

/* The rest of the batch is not run. Neither are the origin's batches that are already in flight, which would overtake
 * that rest: their sequence numbers now count as used. */
static void cut_batch(struct store *s, const struct batch_header *h, uint64_t last_work, struct outcome_buf *out)
{
    if (h->node == 0)
        return;
    uint8_t detail[8];
    little_put_u64(detail, last_work);
    outcome_refusal(out, REFUSAL_BATCH_CUT, detail, sizeof detail);
    store_find_origin(s, h->node)->seq += BATCH_CUT_SKIP;
}

/* The leader's own batches have no sequence numbers. So the record of origin 0 is free to hold the end of the pause
 * after a heavy entry, which is thereby flushed, sent in snapshots and compared like the rest of the state. */
static uint64_t heavy_pause_end_ms(const struct store *s)
{
    const struct origin *o = store_find_origin(s, 0);
    return o == NULL ? 0 : o->seq;
}

static int begin_heavy_pause(struct store *s, uint64_t budgets_used)
{
    uint64_t ms = budgets_used * STORE_PAUSE_MS_A_BUDGET;
    const struct origin o = {.seq = s->clock_ms + (ms < STORE_PAUSE_MS_MAX ? ms : STORE_PAUSE_MS_MAX), .changed = true};
    return budgets_used < STORE_PAUSE_BUDGETS ? 0 : store_set_origin(s, &o);
}

/* The replay estimate assumes a microsecond for each command. Work beyond that counts as further commands. */
static void note_replay_work(struct store *s, const struct batch_header *h, uint64_t work)
{
    uint64_t us = work / WORK_A_US;
    if (us > h->n)
        lag_add(&s->lag, us - h->n < UINT32_MAX ? (uint32_t)(us - h->n) : UINT32_MAX, 0);
}

static void set_feed_position(struct family *f, uint32_t position)
{
    if (f->feed != NULL)
        f->feed->position = position;
}

/* Runs s->command, which was decoded from len bytes. Returns its work, and adds its footprint and reply to *bytes. */
static uint64_t run_command(struct store *s, struct family *f, uint32_t position, size_t len, size_t *bytes)
{
    uint64_t before = f->work.done, unprefixed_bytes = store_unprefixed_bytes(s);
    size_t at = f->out->len;
    footprint_begin(f, len);
    f->rereads = f->level >= LEVEL_FOURTH ? rereads_begin(&s->rereads, f->footprint_max) : NULL;
    f->command_revision = s->revision;
    f->grown = 0;
    f->cost = 0;
    f->work.limit = f->level >= LEVEL_THIRD ? before + WORK_COMMAND_MAX : 0;
    set_feed_position(f, position);
    if (f->node == 0 || users_admit(f, &s->command))
        family_run(f, &s->command);
    set_feed_position(f, 0);
    const struct caller caller = f->caller;
    if (op_is(s->command.op, TRAIT_USERS))
        store_checkpoint_calmly(s); /* A node that starts goes by its file until it has heard from a leader. */
    *bytes += rows_footprint(f->rows) + f->out->len - at;
    if (wait_has_ready(&s->ready)) {
        footprint_begin(f, len);
        wait_serve(f);
        *bytes += rows_footprint(f->rows);
    }
    store_note_writer(s, &caller, unprefixed_bytes);
    work_add(&f->work, (f->out->len - at) / WORK_BYTES_A_UNIT);
    return f->work.done - before;
}

/* A batch that is being run. */
struct batch_run {
    const struct batch_header *header;
    struct family family;
    struct recording *recording; /* NULL unless this is a new batch in a dry run. */
    bool has_budget, is_paused;
    size_t bytes;     /* The footprints, replies and effects so far. */
    size_t bytes_max; /* Grows with each command by its length, unless the command has scripts. */
};

/* Leaves the command to run in s->command. Errors: COMMAND_ENOMEM; COMMAND_EMALFORMED: cut the batch here. */
static int prepare_command(struct store *s, struct batch_run *b, struct bytes command)
{
    struct family *f = &b->family;
    const struct recording *r = b->recording;
    size_t room = r != NULL ? r->bytes_max - CUT_COMMAND_BYTES - r->entry->len : SIZE_MAX;
    bool has_script = f->level >= LEVEL_FOURTH && (s->command.op == OP_EFFECTS || effects_has_script(command));
    f->effects = has_script ? &s->effects : NULL;
    if (b->is_paused && (has_script || op_may_be_heavy(op_inside(command.base, command.len))))
        return COMMAND_EMALFORMED;
    if (command.len > room)
        return COMMAND_EMALFORMED;
    if (!has_script)
        return 0;
    if (r == NULL)
        return effects_begin_replay(f->effects, s->revision, f->level, &s->command);
    if (s->command.op == OP_EFFECTS)
        return COMMAND_EMALFORMED;
    f->effects->quota_room = store_write_room(s, user_stamp_author(s->command.stamp).user);
    int rc = effects_begin_recording(f, command, room, &s->command);
    return rc != 0 ? rc : script_reject_blocked(f, &s->command);
}

/* Returns the length of the command in the log. */
static size_t record_command(struct store *s, struct batch_run *b, struct bytes command)
{
    struct recording *r = b->recording;
    if (r == NULL)
        return command.len;
    size_t at = r->entry->len;
    if (b->family.effects != NULL)
        effects_end_recording(b->family.effects, &s->command, r->entry);
    else
        command_append(r->entry, command);
    r->is_complete = ++r->n == b->header->n;
    return r->entry->len - at;
}

static int save_script_time(struct store *s, const struct script_time *t)
{
    const struct origin o = {
        .node = ORIGIN_SCRIPT_TIME, .start = (uint64_t)t->offset_us, .seq = t->last_us, .changed = true};
    return t->last_us == 0 ? 0 : store_set_origin(s, &o);
}

/* The undo log of a dry run takes back even a half-done command, so it is enough to reject the command. */
static void reject_without_memory(struct store *s, struct batch_run *b)
{
    struct effects *e = &s->effects;
    struct buf *entry = b->recording->entry;
    bool has_failed = b->family.out->failed || e->recorded.failed;
    if (entry->failed || (!has_failed && buf_reserve(entry, e->command.len + e->recorded.len + EFFECTS_HEAD_BYTES)))
        return;
    b->family.out->failed = entry->failed = false;
    buf_release(&e->recorded);
    s->ready.lists.len = s->ready.wakeups.len = 0;
    e->rejection = SCRIPT_ERROR_NO_MEMORY;
}

/* Runs s->command, which was decoded from `command`. False: the batch ends here. */
static bool run_next(struct store *s, struct batch_run *b, uint32_t position, struct bytes command)
{
    struct family *f = &b->family;
    int rc = prepare_command(s, b, command);
    f->out->failed = f->out->failed || rc == COMMAND_ENOMEM;
    if (rc != 0) {
        cut_batch(s, b->header, 0, f->out);
        return false;
    }
    apply_mark_command(s->mark, position, b->header->node, &s->command);
    store_report_mark(s);
    uint64_t work = run_command(s, f, position, f->effects != NULL ? f->effects->command_len : command.len, &b->bytes);
    if (f->effects != NULL && b->recording != NULL && f->effects->n_scripts > 0)
        reject_without_memory(s, b);
    if (f->effects != NULL && save_script_time(s, &f->effects->time) != 0)
        f->out->failed = true;
    if (f->out->failed || rows_failed(s->rows))
        return false; /* The store stops, and the mark names this command. */
    *(f->effects != NULL ? &b->bytes : &b->bytes_max) += record_command(s, b, command);
    if (s->effects.rejection != NULL)
        return false;
    bool is_too_large = f->level >= LEVEL_FOURTH && b->bytes > b->bytes_max;
    if (!b->has_budget || (f->work.done <= b->header->work_budget && !is_too_large))
        return true;
    cut_batch(s, b->header, work, f->out);
    return false;
}

static struct family family_of_batch(struct store *s, const struct batch_header *h, struct outcome_buf *out)
{
    struct family f = store_family(s, out, s->clock_ms);
    if (s->dry_run == NULL) {
        f.changed = s->changed;
        f.changed_ctx = s->changed_ctx;
        f.feed = s->feed;
    }
    f.is_recovery = s->is_recovering;
    if (h->value_bytes_max != 0)
        f.value_bytes_max = h->value_bytes_max;
    if (h->change_bytes_max != 0)
        f.change_bytes_max = h->change_bytes_max;
    f.node = h->node;
    f.start = h->start;
    f.ready = &s->ready;
    f.command_revision = s->revision;
    return f;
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

/* An entry has its commands at the positions that they had in the origin's batch. Empty: there is no such batch here. */
static struct bytes next_original(const struct store *s, size_t *at)
{
    if (*at >= s->original.len)
        return (struct bytes){0};
    struct bytes command =
        bytes_at(s->original.base + *at, command_span(s->original.base + *at, s->original.len - *at));
    *at += command.len;
    return command;
}

static int run_commands(struct store *s, struct batch_run *b, struct bytes batch)
{
    const struct batch_header *h = b->header;
    struct family *f = &b->family;
    b->has_budget = h->work_budget != 0 && h->node != 0 && f->level >= LEVEL_THIRD;
    b->is_paused = b->has_budget && s->clock_ms < heavy_pause_end_ms(s);
    size_t at = BATCH_HEADER_BYTES, original_at = BATCH_HEADER_BYTES, used;
    for (uint32_t i = 0; i < h->n; i++, at += used) {
        s->effects.original = next_original(s, &original_at);
        if (i % STORE_PREFETCH == 0)
            store_prefetch(s, batch.base + at, batch.len - at);
        int rc = command_decode(batch.base + at, batch.len - at, &s->command, &used);
        if (rc != 0)
            return fail_entry(s, store_err_from_command(rc), "a batch changed while it was applied");
        if (!run_next(s, b, i + 1, bytes_at(batch.base + at, used)))
            break;
    }
    if (f->lacks_hash_seed)
        return fail_for_hash_seed(s);
    if (b->has_budget && begin_heavy_pause(s, f->work.done / h->work_budget) != 0)
        f->out->failed = true;
    if (s->dry_run == NULL)
        note_replay_work(s, h, f->work.done);
    return store_check_run(s, f->out);
}

int store_run_batch(struct store *s, struct bytes batch, const struct batch_header *h, struct recording *recording,
                    struct outcome_buf *out, enum store_applied *ret)
{
    uint64_t start, seq;
    assert(s->fatal == 0);
    if (h->clock_ms > s->clock_ms)
        s->clock_ms = h->clock_ms;
    s->effects.script_work = 0;
    s->effects.has_omitted = false;
    *ret = judge(s, h);
    if (*ret != STORE_APPLIED)
        return 0;
    store_origin(s, h->node, &start, &seq);
    if (origin_advance(s, h) != 0)
        return store_fail(s, STORE_ENOMEM, "out of memory while applying an entry");
    struct batch_run b = {
        .header = h, .family = family_of_batch(s, h, out), .recording = recording, .bytes_max = STORE_ENTRY_BYTES_MAX};
    if (recording != NULL) {
        const struct script_node *node = s->script_node;
        b.family.script_time = store_follow_script_time(s, &s->dry_run_time);
        b.family.wall_us = node != NULL && node->wall_us != NULL ? node->wall_us(node->ctx) : 0;
    }
    if (start != 0 && h->start > start) { /* The first batch since its node has restarted. */
        wait_drop_node(&b.family, h->node, h->start);
        wait_serve(&b.family);
    }
    return run_commands(s, &b, batch);
}
