/* store.c - how log entries become state, exactly once and in order, and how the parts of the store work together.
 *
 *     entry --> store_apply --> the ops change rows  --> freeze --> flusher: one transaction --> take --> thaw
 *                                    `--> due: keys that expire before the horizon      `--> next window of due keys
 *
 * What a flush writes is the state between two entries: rows and meta are frozen together, on the loop thread.
 * Exactly once: an entry's effects, its index and its origin's seq are in one transaction, so a replay from
 * the applied index of the file repeats nothing.
 *
 * Invariants: applied only grows, by one; durable <= applied of the file <= applied.
 * Failure: the first error is kept (fatal) and every later call answers it. A batch may then be half applied in memory,
 * so nothing is flushed any more: the file keeps its last whole state, and the log has the rest. */
#include "store/apply_mark.h"
#include "store/base/buf.h"
#include "store/store_internal.h"
#include "store/jobs/job_dispatch.h"
#include "store/records/job_holds.h"
#include "store/jobs/job_owners.h"
#include "store/records/job_time.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_locks.h"
#include "store/coordination/job_hooks.h"
#include "store/coordination/lock.h"
#include "store/coordination/lock_absence.h"
#include "store/ops/op_table.h"
#include "store/coordination/session.h"
#include "store/coordination/settings_row.h"
#include "store/coordination/users.h"
#include "store/coordination/wakeup.h"
#include "store/script/script.h"
#include "store/store_origins.h"
#include "store/trial.h"
#include "store/versions/retention.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STORE_PREFETCH_KEY_BYTES 128
#define STORE_ROW_PAGES_BYTES (2u * 4096) /* The one with the row, and those above it that others share. */

int store_fail(struct store *s, int rc, const char *what)
{
    if (s->fatal == 0) {
        s->fatal = rc;
        snprintf(s->error, sizeof s->error, "%s", what);
    }
    return s->fatal;
}

void store_condemn(struct store *s, const char *why)
{
    store_fail(s, STORE_ECORRUPT, why);
}

bool store_is_damaged(const struct store *s)
{
    return s->fatal == STORE_ECORRUPT && !s->bad_entry;
}

const char *store_error(const struct store *s)
{
    return s->error;
}

/* ---- where the state stands; without rows after an install that failed ---- */

uint64_t store_applied(const struct store *s)
{
    return s->applied;
}

uint64_t store_applied_term(const struct store *s)
{
    return s->applied_term;
}

uint64_t store_revision(const struct store *s)
{
    return s->revision;
}

uint64_t store_clock_ms(const struct store *s)
{
    return s->clock_ms;
}

uint64_t store_hash(const struct store *s)
{
    return s->rows == NULL ? 0 : rows_state_hash(s->rows);
}

/* Odd, and without a pattern: what differs in one number is not made up for by another. */
#define FINGERPRINT_REVISION 0x9e3779b97f4a7c15u
#define FINGERPRINT_CLOCK 0xc2b2ae3d27d4eb4fu
#define FINGERPRINT_START 0x165667b19e3779f9u
#define FINGERPRINT_SEQ 0x27d4eb2f165667c5u
#define FINGERPRINT_DATABASES 0xff51afd7ed558ccdu

uint64_t store_fingerprint(const struct store *s)
{
    uint64_t sum = store_hash(s) + s->revision * FINGERPRINT_REVISION + s->clock_ms * FINGERPRINT_CLOCK +
                   (s->databases + s->level + s->identity.value) * FINGERPRINT_DATABASES;
    for (size_t i = 0; i < s->n_origins; i++)
        sum += (s->origins[i].node ^ s->origins[i].start * FINGERPRINT_START) * FINGERPRINT_REVISION +
               s->origins[i].seq * FINGERPRINT_SEQ;
    return sum;
}

uint64_t store_keys(const struct store *s)
{
    return s->rows == NULL ? 0 : rows_all_keys(s->rows);
}

uint64_t store_expired_total(const struct store *s)
{
    return s->expired_total;
}

uint64_t store_keys_with_ttl(const struct store *s)
{
    uint64_t all = 0, keys, with_ttl;
    for (unsigned i = 0; i < DATABASES; i++, all += with_ttl)
        store_database(s, i, &keys, &with_ttl);
    return all;
}

void store_database(const struct store *s, unsigned database, uint64_t *ret_keys, uint64_t *ret_with_ttl)
{
    struct rows_total total = {0};
    if (s->rows != NULL)
        total = rows_total(s->rows, space_of_database(s->databases, database));
    *ret_keys = total.count;
    *ret_with_ttl = total.expiring;
}

uint64_t store_identity(const struct store *s)
{
    return s->identity.value;
}

enum feature_level store_level(const struct store *s)
{
    return s->level == 0 ? LEVEL_FIRST : (unsigned)s->level;
}

uint64_t store_sessions(const struct store *s)
{
    return s->rows == NULL ? 0 : rows_total(s->rows, SPACE_SESSIONS).count;
}

uint64_t store_locks(const struct store *s)
{
    return s->rows == NULL ? 0 : rows_total(s->rows, SPACE_LOCKS).count;
}

bool store_has_deadlines(const struct store *s)
{
    return s->rows != NULL &&
           (rows_all_expiring(s->rows) > 0 || rotation_timer_next_ms(&s->rotations, s->rows) != INT64_MAX);
}

bool store_has_jobs(const struct store *s)
{
    return s->rows != NULL && rows_total(s->rows, SPACE_JOBS).count > 0;
}

bool store_time_offset(struct store *s, int64_t *ret_ms)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    cx.work.observer.progress = NULL; /* No command is running. */
    return job_time_offset(&cx, ret_ms);
}

size_t store_cache_bytes(const struct store *s)
{
    return s->rows == NULL ? 0 : rows_cache_bytes(s->rows);
}

bool store_caches_all(const struct store *s)
{
    for (size_t space = 0; space < SPACE_N; space++)
        if (s->rows == NULL || !rows_all_read(s->rows, (enum space)space))
            return false;
    return true;
}

struct key_index_status store_key_index(const struct store *s)
{
    return s->rows == NULL ? (struct key_index_status){.state = KEY_INDEX_BUILDING} : rows_key_index_status(s->rows);
}

size_t store_dirty_bytes(const struct store *s)
{
    return s->rows == NULL ? 0 : rows_dirty_bytes(s->rows);
}

/* Each row once in a run, in the journal and in the file; and the pages around it once more in the journal, which for
 * small rows in random places is most of it, but never more than the file. */
uint64_t store_space_wanted(const struct store *s)
{
    uint64_t rows = s->rows == NULL ? 0 : rows_dirty(s->rows);
    for (size_t i = 0; i < s->n_runs; i++)
        rows += s->runs[i].rows;
    uint64_t touched = rows * STORE_ROW_PAGES_BYTES;
    return 3 * store_unsaved_bytes(s) + (touched < s->file_bytes ? touched : s->file_bytes);
}

bool store_lacks_space(const struct store *s)
{
    return s->fatal == 0 && (flusher_lacks_space(s->flusher) || merger_lacks_space(s->merger));
}

uint64_t store_file_bytes(const struct store *s)
{
    return s->file_bytes;
}

uint64_t store_durable(const struct store *s)
{
    return s->durable;
}

uint64_t store_durable_term(const struct store *s)
{
    return s->durable_term;
}

const uint8_t *store_configuration(const struct store *s, size_t *ret_len, uint64_t *ret_index)
{
    *ret_len = s->conf_len;
    *ret_index = s->conf_index;
    return s->conf;
}

/* ---- entries ---- */

static const struct job_hooks job_hooks = {
    .session_ended = job_holds_drop_session,
    .count_held = job_holds_count,
    .run_lock_changed = workflow_lock_changed,
    .set_last_holder = workflow_gaps_set_last_holder,
    .supply = jobs_supply,
};

static const struct op_hooks hooks = {
    .ops = op_table,
    .wake_waiters = wakeup_note,
    .record_versions = versions_record,
    .jobs = &job_hooks,
    .job_owner = &job_owners,
    .scripts = &script_ops,
};

/* NULL below feature level 5, and if memory runs out. */
static struct versions *loaded_versions(struct store *s)
{
    if (store_level(s) < LEVEL_FIFTH || s->rows == NULL)
        return NULL;
    if (s->versions.is_loaded || version_rules_load(&s->versions, s->rows))
        return &s->versions;
    store_fail(s, STORE_ENOMEM, "out of memory for the rules of versions");
    return NULL;
}

bool store_keeps_versions(struct store *s, unsigned database, const struct bytes *key)
{
    const struct versions *v = loaded_versions(s);
    return v != NULL && (key == NULL ? v->n_rules > 0 : version_rules_may_cover(v, database, *key));
}

struct op_context store_context(struct store *s, struct outcome_buf *out, uint64_t now_ms)
{
    return (struct op_context){
        .level = store_level(s),
        .identity = s->identity.value,
        .clock_ms = s->clock_ms,
        .now_ms = now_ms,
        .value_bytes_max = BATCH_VALUE_BYTES_MAX,
        .keys = space_of_database(s->databases, 0),
        .rows = s->rows,
        .revision = &s->revision,
        .work = {.observer = s->work_observer},
        .out = out,
        .batch = {.revision = s->revision, .change_bytes_max = BATCH_CHANGE_BYTES_MAX},
        .keyspace = {.databases = &s->databases,
                     .expired_total = &s->expired_total,
                     .due = s->dry_run == NULL ? s->due : NULL},
        .scratch = &s->scratch,
        .versions = loaded_versions(s),
        .hooks = &hooks,
    };
}

struct script_context store_script_context(struct store *s)
{
    return (struct script_context){.cache = &s->script_cache, .host = s->script_host, .node = s->script_node};
}

/* What went wrong while commands ran, if anything did. */
int store_check_run(struct store *s, const struct outcome_buf *out)
{
    int rc = rows_error(s->rows);
    if (rc == ROWS_ESTOPPED)
        return s->fatal;
    if (rc == 0 && out->failed)
        rc = STORE_ENOMEM;
    if (rc == 0)
        return s->fatal;
    return store_fail(s, rc,
                      rc == STORE_ENOMEM     ? "out of memory while applying an entry"
                      : rc == STORE_ECORRUPT ? "a row of the state file is corrupt"
                                             : "the state file cannot be read");
}

/* A guess is enough: that the first argument is a key, and of the same database as the command before. */
void store_prefetch(struct store *s, const uint8_t *commands, size_t len)
{
    struct bytes keys[STORE_PREFETCH];
    size_t n = 0, span;
    for (size_t i = 0; i < STORE_PREFETCH && (span = command_span(commands, len)) > 0; i++) {
        keys[n].base = command_first_arg(commands, span, &keys[n].len);
        n += keys[n].base != NULL && keys[n].len <= STORE_PREFETCH_KEY_BYTES;
        commands += span;
        len -= span;
    }
    if (n > 1 && s->fatal == 0)
        rows_prefetch(s->rows, space_of_database(s->databases, s->command.database), keys, n);
}

static void advance(struct store *s, uint64_t index, uint64_t term)
{
    assert(index == s->applied + 1);
    s->applied = index;
    s->applied_term = term;
}

/* The state file is to say so soon: then an older program does not even start on it. */
static int raise_level(struct store *s, unsigned level, struct outcome_buf *out)
{
    assert(level > store_level(s));
    bool reaches_third = store_level(s) < LEVEL_THIRD && level >= LEVEL_THIRD;
    s->level = level;
    if (s->databases == 0)
        s->databases = DATABASES_IN_ORDER;
    struct op_context cx = store_context(s, out, s->clock_ms);
    if (reaches_third)
        wait_index_sessions(&cx);
    store_checkpoint_calmly(s);
    return store_check_run(s, out);
}

static int apply_batch(struct store *s, uint64_t index, uint64_t term, const uint8_t *batch, size_t len,
                       struct outcome_buf *ret_outcomes, enum store_applied *ret)
{
    struct batch_header h;
    if (s->fatal != 0)
        return s->fatal;
    assert(index == s->applied + 1);
    assert(s->dry_run == NULL);
    int rc = store_check_batch(s, index, bytes_at(batch, len), &h);
    if (rc != 0)
        return rc;
    if (h.clock_ms > s->clock_ms)
        s->clock_ms = h.clock_ms;
    if (h.level > store_level(s) && (rc = raise_level(s, h.level, ret_outcomes)) != 0)
        return rc;
    if (h.identity != 0 && s->identity.value == 0) /* Two leaders may each have offered one. The first counts. */
        s->identity = (struct cluster_identity){h.identity, index};
    enum store_applied judged;
    rc = store_run_batch(s, bytes_at(batch, len), &h, NULL, ret_outcomes, &judged);
    if (rc != 0)
        return rc;
    advance(s, index, term);
    lag_add(&s->lag, h.n, len);
    s->commands += h.n;
    *ret = judged;
    return 0;
}

int store_apply(struct store *s, uint64_t index, uint64_t term, const uint8_t *batch, size_t len,
                struct outcome_buf *ret_outcomes, enum store_applied *ret)
{
    apply_mark_entry(s->mark, index);
    store_report_mark(s);
    int rc = apply_batch(s, index, term, batch, len, ret_outcomes, ret);
    if (rc != STORE_ENOMEM)
        apply_mark_entry(s->mark, 0);
    store_report_mark(s);
    return rc;
}

void store_skip(struct store *s, uint64_t index, uint64_t term)
{
    if (s->fatal == 0)
        advance(s, index, term);
}

int store_configure(struct store *s, uint64_t index, uint64_t term, const uint8_t *conf, size_t len)
{
    if (s->fatal != 0)
        return s->fatal;
    uint8_t *copy = malloc(len + 1);
    if (copy == NULL)
        return store_fail(s, STORE_ENOMEM, "out of memory while applying a membership change");
    if (len > 0)
        memcpy(copy, conf, len);
    free(s->conf);
    s->conf = copy;
    s->conf_len = len;
    s->conf_index = index;
    s->conf_changed = true;
    advance(s, index, term);
    return 0;
}

/* A read changes nothing, so the node can go on if there was no memory for the reply that begins at `at`. */
static void refuse_for_memory(struct outcome_buf *out, size_t at, unsigned level)
{
    static const char text[] =
        "OVERLOADED this node has no memory for the reply; read less at a time, or try again later";
    uint8_t *shrunk = realloc(out->base, at + 1);
    if (shrunk == NULL)
        return;
    *out = (struct outcome_buf){.base = shrunk, .len = at, .cap = at + 1};
    /* Every version replies with this text as it is. */
    outcome_refusal(out, level >= LEVEL_FOURTH ? REFUSAL_TEXT : REFUSAL_SCRIPT, text, sizeof text - 1);
}

static int answer_read(struct store *s, const uint8_t *command, size_t len, uint64_t now_ms, bool is_admitted,
                       uint64_t work_limit, struct outcome_buf *ret, struct store_read_result *ret_result)
{
    size_t used, at = ret->len;
    bool was_intact = !ret->failed;
    if (s->fatal != 0)
        return s->fatal;
    int rc = command_decode(command, len, &s->command, &used);
    if (rc != 0)
        return store_err_from_command(rc); /* One bad request, not a damaged store. */
    struct op_context cx = store_context(s, ret, now_ms);
    struct script_context scripts = store_script_context(s);
    cx.scripts = &scripts;
    cx.work.limit = work_limit;
    read_timer_watch_work(s, &cx.work);
    cx.batch.change_bytes_max = s->change_bytes_max;
    scripts.time = store_follow_script_time(s, &s->read_time);
    cx.keyspace.rereads = rereads_begin(&s->rereads, s->cache_bytes);
    s->commands++;
    if ((s->command.flags & CMD_TRIAL) != 0 && cx.level >= LEVEL_FIFTH && trial_key(&s->command) != 0)
        scripts.trial = TRIAL_RUNS;
    if (op_is_write(s->command.op) && scripts.trial == TRIAL_NONE)
        outcome_refusal(ret, REFUSAL_UNKNOWN_COMMAND, NULL, 0);
    else if (is_admitted || users_admit(&cx, &s->command))
        op_run(&cx, &s->command);
    if (scripts.trial > TRIAL_RUNS) {
        ret->len = at;
        outcome_refusal(ret, REFUSAL_NEEDS_LOG, &(uint8_t){scripts.trial}, 1);
    }
    if (was_intact && ret->failed)
        refuse_for_memory(ret, at, cx.level);
    rc = store_check_run(s, ret);
    if (rc == 0)
        *ret_result = (struct store_read_result){.used = used, .work = cx.work.done};
    return rc;
}

int store_read_within(struct store *s, const uint8_t *command, size_t len, uint64_t now_ms, uint64_t work_limit,
                      struct outcome_buf *ret, struct store_read_result *ret_result)
{
    return answer_read(s, command, len, now_ms, false, work_limit, ret, ret_result);
}

int store_read_again(struct store *s, const uint8_t *command, size_t len, struct outcome_buf *ret)
{
    struct store_read_result result;
    return answer_read(s, command, len, s->clock_ms, true, WORK_COMMAND_MAX, ret, &result);
}

bool store_user(struct store *s, struct bytes name, struct user *ret)
{
    return s->rows != NULL && users_find(s->rows, name, ret);
}

void store_each_user(struct store *s, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx)
{
    if (s->rows != NULL)
        users_each(s->rows, each, ctx);
}

bool store_has_several_users(struct store *s)
{
    return s->rows != NULL && rows_total(s->rows, SPACE_USERS).count > 1;
}

uint64_t store_users_version(struct store *s)
{
    struct user u;
    return store_user(s, bytes_of_text(USER_DEFAULT), &u) ? u.version : 0;
}

struct bytes store_settings(struct store *s)
{
    return s->rows != nullptr ? settings_row_get(s->rows) : bytes_of_text("");
}

uint64_t store_settings_hash(const struct store *s)
{
    return s->rows != nullptr ? rows_total(s->rows, SPACE_SETTINGS).hash + rows_total(s->rows, SPACE_USERS).hash : 0;
}

void store_on_event(struct store *s, void (*changed)(void *ctx, const struct store_event *event), void *ctx)
{
    s->changed = changed;
    s->changed_ctx = ctx;
}

void store_on_progress(struct store *s, void (*progress)(void *ctx), void *ctx)
{
    s->work_observer = (struct work_observer){progress, ctx};
}

void store_use_script_node(struct store *s, const struct script_node *node)
{
    s->script_node = node;
}

void store_feed(struct store *s, struct feed *feed)
{
    s->feed = feed;
}

uint32_t store_lock_waiters(struct store *s, struct bytes name)
{
    return s->fatal == 0 ? lock_n_waiters(s->rows, name) : 0;
}

bool store_session_times(struct store *s, uint64_t id, uint64_t *ret_ttl_ms, uint64_t *ret_expire_ms)
{
    return s->fatal == 0 && session_times(s->rows, id, ret_ttl_ms, ret_expire_ms);
}

uint64_t store_lock_granted_ms(struct store *s, struct bytes name, uint64_t token)
{
    return s->fatal == 0 ? lock_granted_ms(s->rows, name, token) : 0;
}

bool store_lock_is_absent(struct store *s, struct bytes name, uint64_t token)
{
    return s->fatal == 0 && lock_is_absent(s->rows, name, token);
}

int store_lock_standing(struct store *s, const void *name, size_t len, uint64_t token, enum store_standing *ret,
                        uint64_t *ret_left_ms)
{
    static const enum store_standing standings[] = {
        [LOCK_GONE] = STORE_GONE, [LOCK_WAITING] = STORE_WAITING, [LOCK_HELD] = STORE_HELD};
    int64_t until_ms = ROW_NO_EXPIRY;
    if (s->fatal != 0)
        return s->fatal;
    struct outcome_buf none = {0};
    *ret = standings[lock_standing(s->rows, (struct bytes){.base = name, .len = len}, token, &until_ms)];
    bool over = until_ms < 0 || (uint64_t)until_ms <= s->clock_ms;
    *ret_left_ms = until_ms == ROW_NO_EXPIRY ? UINT64_MAX : over ? 0 : (uint64_t)until_ms - s->clock_ms;
    return store_check_run(s, &none);
}

int store_wait_standing(struct store *s, uint64_t token, uint64_t session, enum store_standing *ret,
                        uint64_t *ret_left_ms)
{
    static const enum store_standing standings[] = {
        [WAIT_GONE] = STORE_GONE, [WAIT_QUEUED] = STORE_WAITING, [WAIT_OFFERED] = STORE_HELD};
    int64_t until_ms = ROW_NO_EXPIRY;
    if (s->fatal != 0)
        return s->fatal;
    struct outcome_buf none = {0};
    *ret = standings[wait_standing(s->rows, token, &until_ms)];
    if (*ret == STORE_GONE && session != 0 && !session_still_waits(s->rows, session, token))
        *ret = STORE_ANSWERED;
    bool over = until_ms < 0 || (uint64_t)until_ms <= s->clock_ms;
    *ret_left_ms = until_ms == ROW_NO_EXPIRY ? UINT64_MAX : over ? 0 : (uint64_t)until_ms - s->clock_ms;
    return store_check_run(s, &none);
}

int store_session_version(struct store *s, uint64_t session, uint64_t *ret_version, uint64_t *ret_ttl_ms)
{
    struct outcome_buf none = {0};
    int64_t ttl_ms = 0;
    if (s->fatal != 0)
        return s->fatal;
    *ret_version = session_version(s->rows, session, &ttl_ms);
    *ret_ttl_ms = (uint64_t)ttl_ms;
    return store_check_run(s, &none);
}
