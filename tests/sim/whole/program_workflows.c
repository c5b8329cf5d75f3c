/* program_workflows.c - clients create, execute, cancel and retry runs that take a lock, register an undo map, map over
 * a few items, and execute a step. Sessions compete for the same two locks. Each piece of work begins and ends in a
 * transaction that also reads the locks.
 *   - Steps, items and undo items begin and end under their run's lock, with one token. Tokens only grow.
 *   - Exactly the items that began are undone, and no item begins or ends once its undo has been sent.
 *   - A bug stops a run and keeps its lock. A run fails only after an abort or at its deadline, which is never early.
 *   - No finished run holds or awaits a lock, no run awaits a free lock, and in the end all runs have finished.
 *   - A strict run keeps its lock for its undo items even after an unlock, and is never retried once it has finished.
 * From feature level 7, every run is strict, and:
 *   - An undo step that is registered before its lock runs without that lock only after a retry by its position.
 *   - Every run can finish without FORCE, also if a broken lock blocks its child runs.
 *   - The ID of a final run cannot be created again, and a finished run leaves no dead job.
 *   - A job that a worker passes on keeps its delay for that worker's session, but not for another one.
 *   - kept_steps.h checks the replies to SINCE.
 * The second lock and its runs are handled by force, which may take the lock away from work that has begun. */
#include "store/codec/level.h"
#include "tests/sim/checks.h"
#include "tests/sim/os/process.h"
#include "tests/sim/profile.h"
#include "tests/sim/whole/connection.h"
#include "tests/sim/whole/kept_steps.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define RUNS_MAX 400
#define UNFINISHED_MAX 5
#define ITEMS_MAX 30000
#define MAP_SIZE 3
#define LOCKS 2
#define FORCED_LOCK 1
#define SESSION_MS 1500
#define WORK_US_MAX 40000
#define SLACK_US 3000      /* The replicated clock counts whole milliseconds. */
#define DRAIN_US 200000000 /* A child run notices only after a minute that its parent has its lock again. */
#define BUSY_DRAIN_US 5000000
#define DRAIN_PAUSE_US 200000
#define TEXT_BYTES 300
#define PASS_DELAY_MS 1000

static struct run {
    char name[16];
    int lock;
    bool has_undo, unlocks, is_strict, is_finished;
    bool has_undo_first; /* It registers the undo step before the lock. */
    bool has_children;   /* Instead of items. It has the second lock, but is never ended by force. */
    bool is_new;         /* It was created at feature level 7. */
    bool ends_strictly;  /* It was neither ending nor finished at some time at feature level 7. */
    bool may_have_consent, may_have_skipped, may_have_been_deleted;
    struct kept_steps kept;
    unsigned deadline_ms; /* 0: none. */
    uint64_t deadline_us; /* The deadline is not before this. */
    uint64_t delay_us;    /* It is so much later, unless a retry has been sent. */
    bool may_have_aborted, may_have_unlocked;
    bool may_have_lost_take; /* An item may have begun without any worker knowing. */
} runs[RUNS_MAX];

/* Each list that is sent has new items. The payload of an item is its index, and that of its undo item the negative. */
static struct item {
    struct run *run;
    bool has_begun, is_listed_for_undo, is_undone;
} items[ITEMS_MAX];

static struct holder {
    long long token; /* 0: the lock is free. */
    char name[32];
} newest[LOCKS];

static struct client {
    long long session;            /* 0: none. */
    bool is_in_doubt;             /* The session may hold something that the client does not know of. */
    bool is_taking;               /* It has sent a take of an item, and does not know the outcome. */
    struct holder holders[LOCKS]; /* As its last transaction found them. */
} clients[PROGRAM_CLIENTS + 1];

/* A run that a worker holds. */
struct hold {
    struct connection *c;
    struct run *run;
    long long token;
};

static size_t n_runs, n_items = 1;

static bool happens(const struct connection *c, unsigned in_100)
{
    return c->client < PROGRAM_CLIENTS && percent(CHANCE_CLIENTS, in_100); /* finish() causes no failures. */
}

static bool is_level_7(void)
{
    return checks_feature_level() >= LEVEL_SEVENTH;
}

static int undo_position(const struct run *r)
{
    return r->has_undo_first ? 1 : 2;
}

static void work(void)
{
    process_sleep_us(1 + below(CHANCE_CLIENTS, WORK_US_MAX));
}

static uint64_t soonest_us(uint64_t from_us, unsigned ms)
{
    return from_us + (uint64_t)ms * 1000 * 1000 / profile.clock_fastest - SLACK_US;
}

/* ---- Replies and transactions ---- */

static bool has_state(const struct resp_value *map, const char *state)
{
    return value_is(value_field(map, "state"), state);
}

static bool is_finished(const struct resp_value *run)
{
    return has_state(run, "done") || has_state(run, "failed") || has_state(run, "canceled");
}

static bool is_ending(const struct resp_value *run)
{
    return value_field(run, "ending")->type != RESP_NIL;
}

static bool is_held_back(const struct resp_value *step)
{
    return value_is(value_field(step, "kind"), "undo") && has_state(step, "failed") &&
           value_field(step, "map")->type == RESP_NIL;
}

/* From a reply to WORKFLOW GET. */
static bool has_registered_undo(const struct run *r, const struct resp_value *run)
{
    const struct resp_value *steps = value_field(run, "steps");
    return steps->n >= undo_position(r) && has_state(&steps->parts[undo_position(r) - 1], "registered");
}

/* Returns false if the command has not succeeded. */
static bool note_result(const struct connection *c, enum result result)
{
    clients[c->client].is_in_doubt |= result != RESULT_DONE;
    return result == RESULT_DONE;
}

static void note_holder(struct connection *c, int lock, const struct resp_value *info, long long earlier_token)
{
    struct holder *h = &clients[c->client].holders[lock];
    const struct resp_value *holders = value_field(info, "holders");
    *h = (struct holder){0};
    if (info->type == RESP_NIL)
        return;
    connection_check(c, holders->n == 1, "lock %d has %lld holders", lock, (long long)holders->n);
    h->token = value_number(value_field(holders->parts, "token"));
    snprintf(h->name, sizeof h->name, "%s", value_field(holders->parts, "name")->bytes);
    connection_check(c, h->token >= earlier_token, "lock %d has token %lld after %lld", lock, h->token, earlier_token);
    connection_check(c, h->token != newest[lock].token || strcmp(h->name, newest[lock].name) == 0,
                     "%s and %s hold lock %d with one token", h->name, newest[lock].name, lock);
    if (h->token > newest[lock].token)
        newest[lock] = *h;
    if (value_number(value_field(holders->parts, "left")) ==
        0) /* A transaction has released it, and left it to expire. */
        h->name[0] = '\0';
}

/* Atomically reads the locks, and runs the commands, which ';' separates. Returns their replies, or NULL. */
[[gnu::format(printf, 2, 3)]] static const struct resp_value *transact(struct connection *c, const char *format, ...)
{
    char text[TEXT_BYTES], *rest = text;
    long long earlier_tokens[LOCKS];
    int n_queued = 1 + LOCKS;
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    connection_queue(c, "MULTI");
    for (int lock = 0; lock < LOCKS; lock++) {
        connection_queue(c, "LOCK INFO flow-lock%d", lock);
        earlier_tokens[lock] = newest[lock].token;
    }
    for (; rest != NULL; n_queued++)
        connection_queue(c, "%s", strsep(&rest, ";"));
    connection_queue(c, "EXEC");
    for (; n_queued >= 0; n_queued--) {
        if (note_result(c, connection_receive(c)))
            continue;
        if (n_queued > 0)
            connection_close(c);
        return NULL;
    }
    for (int lock = 0; lock < LOCKS; lock++)
        note_holder(c, lock, &c->reply->parts[lock], earlier_tokens[lock]);
    return &c->reply->parts[LOCKS];
}

/* The token with which the run held its lock in the last transaction, or 0. */
static long long token_of(const struct connection *c, const struct run *r)
{
    const struct holder *h = &clients[c->client].holders[r->lock];
    return strcmp(h->name, r->name) == 0 ? h->token : 0;
}

static bool undoes_under_lock(const struct run *r)
{
    if (r->ends_strictly)
        return !r->may_have_consent;
    return !r->may_have_unlocked || (r->is_strict && !r->has_undo_first);
}

static bool open_session(struct connection *c)
{
    struct client *me = &clients[c->client];
    if (!connection_open(c))
        return false;
    if (me->is_in_doubt && me->session != 0) {
        enum result result = connection_call(c, "SESSION CLOSE %lld", me->session);
        if (result != RESULT_DONE && result != RESULT_ERROR)
            return false;
        for (size_t i = 0; me->is_taking && i < n_runs; i++)
            runs[i].may_have_lost_take = true;
        me->session = 0;
    }
    me->is_in_doubt = me->is_taking = false;
    if (me->session == 0 && connection_call(c, "SESSION OPEN TTL %d NAME c%d", SESSION_MS, c->client) == RESULT_DONE)
        me->session = value_number(c->reply);
    return me->session != 0;
}

/* ---- Workers of items ---- */

static void work_on_item(struct connection *c)
{
    struct client *me = &clients[c->client];
    char id[TEXT_BYTES];
    me->is_taking = true;
    const struct resp_value *job = transact(c, "QUEUE TAKE flow-items %lld", me->session);
    me->is_taking = job == NULL;
    if (job == NULL || job->type == RESP_NIL)
        return;
    long long payload = value_number(value_field(job, "payload")), token = value_number(value_field(job, "token"));
    struct item *item = &items[payload < 0 ? -payload : payload];
    const struct run *r = item->run;
    long long lock_token = token_of(c, r);
    bool needs_lock = r->lock != FORCED_LOCK && (payload > 0 || undoes_under_lock(r));
    connection_check(c, lock_token != 0 || !needs_lock, "item %lld of %s begins without the lock", payload, r->name);
    snprintf(id, sizeof id, "%s", value_field(job, "id")->bytes);
    item->has_begun |= payload > 0;
    work();
    bool is_late = payload > 0 && item->is_listed_for_undo, fails = happens(c, 12);
    item->is_undone |= payload < 0 && !fails;
    if (fails ? !transact(c, "QUEUE FAIL flow-items %s %lld why%s", id, token, happens(c, 60) ? " DEAD" : "")
              : !transact(c, "QUEUE COMPLETE flow-items %s %lld", id, token))
        return;
    connection_check(c, !is_late, "item %lld of %s overlaps its undo", payload, r->name);
    connection_check(c, token_of(c, r) == lock_token || !needs_lock, "item %lld of %s loses the lock", payload,
                     r->name);
}

/* ---- Workers of child runs, which sleep between the registration of an undo step and their end ---- */

static void work_on_child(struct connection *c)
{
    char name[TEXT_BYTES / 4];
    if (!note_result(c, connection_call(c, "QUEUE TAKE flow-child %lld", clients[c->client].session)) ||
        c->reply->type == RESP_NIL ||
        !note_result(c,
                     connection_call(c, "WORKFLOW RESUME flow-child %s %lld STRICT", value_field(c->reply, "id")->bytes,
                                     (long long)value_number(value_field(c->reply, "token")))) ||
        !has_state(c->reply, "running"))
        return;
    snprintf(name, sizeof name, "%s", value_field(c->reply, "name")->bytes);
    long long token = value_number(value_field(c->reply, "token"));
    bool undoes = is_ending(c->reply);
    if (!undoes && transact(c, "WORKFLOW ONUNDO %s %lld undo", name, token) == nullptr)
        return;
    const struct resp_value *step = undoes ? transact(c, "WORKFLOW STEP %s %lld 1 undo SUSPEND", name, token)
                                           : transact(c, "WORKFLOW SLEEP %s %lld * nap 400 SUSPEND", name, token);
    if (step != nullptr && !value_is(step, "SUSPENDED"))
        transact(c, "WORKFLOW %s %s %lld %d", undoes ? "COMPLETE" : "FINISH", name, token, undoes ? 1 : 2);
}

/* ---- Workers of runs. A function returns false if the worker cannot continue with the run. ---- */

static bool send_for(const struct hold *h, const char *verb, const char *rest)
{
    enum result result = connection_call(h->c, "WORKFLOW %s %s %lld %s", verb, h->run->name, h->token, rest);
    return note_result(h->c, result) && !value_is(h->c->reply, "SUSPENDED");
}

static bool abort_run(const struct hold *h)
{
    h->run->may_have_aborted = true;
    send_for(h, "ABORT", "why UNDO");
    return false;
}

static bool has_succeeded(const struct hold *h, const struct resp_value *step)
{
    return has_state(step, "done") || abort_run(h);
}

static bool avoids_bug(const struct hold *h)
{
    const char *name = h->run->name;
    if (!happens(h->c, 6))
        return true;
    const struct resp_value *before =
        transact(h->c, "WORKFLOW GET %s BRIEF;WORKFLOW ABORT %s %lld typo BUG;WORKFLOW GET %s BRIEF", name, name,
                 h->token, name);
    if (before == NULL || is_ending(before))
        return false;
    const struct resp_value *after = before + 2;
    connection_check(h->c,
                     has_state(after, "stopped") && !is_ending(after) &&
                         value_field(after, "locks")->n == value_field(before, "locks")->n,
                     "a bug does not just stop %s", name);
    return false;
}

/* Sometimes blocks for a while before it frees the worker. */
static bool await_lock(const struct hold *h)
{
    char words[TEXT_BYTES];
    int len = sprintf(words, "flow-lock%d%s", h->run->lock, happens(h->c, 15) ? " TIMEOUT 300" : "");
    sprintf(words + len, " %s", happens(h->c, 20) ? "WAIT 150" : "SUSPEND");
    if (!send_for(h, "LOCK", words))
        return false;
    sprintf(words + len, " SUSPEND");
    return h->c->reply->type != RESP_NIL || send_for(h, "LOCK", words);
}

static bool map_items(const struct hold *h)
{
    char words[TEXT_BYTES];
    if (h->run->has_children)
        return send_for(h, "MAP", "children flow-child 2 CHILDREN SUSPEND ITEMS int a 0 int b 0") &&
               has_succeeded(h, h->c->reply);
    int len = sprintf(words, "items flow-items %d PARALLEL 2 ATTEMPTS 2 SUSPEND ITEMS", MAP_SIZE);
    connection_check(h->c, n_items + MAP_SIZE <= ITEMS_MAX, "too many items");
    for (int i = 0; i < MAP_SIZE; i++, n_items++) {
        items[n_items].run = h->run;
        len += sprintf(words + len, " int g%zu %zu", n_items, n_items);
    }
    return send_for(h, "MAP", words) && has_succeeded(h, h->c->reply);
}

/* The second transaction stands for a repetition after a lost reply. */
static bool complete_late(const struct hold *h)
{
    const char *name = h->run->name;
    if (transact(h->c, "WORKFLOW STEP %s %lld * check DONE", name, h->token) == NULL)
        return false;
    connection_check(h->c, transact(h->c, "WORKFLOW STEP %s %lld * check DONE", name, h->token) == NULL,
                     "the step of %s is completed twice", name);
    return transact(h->c, "WORKFLOW STEP %s %lld * check", name, h->token) != NULL;
}

static bool execute_step(const struct hold *h, long long lock_token)
{
    const struct run *r = h->run;
    const struct resp_value *step = transact(h->c, "WORKFLOW STEP %s %lld * check SUSPEND", r->name, h->token);
    if (step == NULL || value_is(step, "SUSPENDED"))
        return false;
    if (!has_state(step, "running"))
        return has_succeeded(h, step);
    long long position = value_number(value_field(step, "position"));
    connection_check(h->c, token_of(h->c, r) == lock_token, "the step of %s begins without token %lld", r->name,
                     lock_token);
    work();
    if (!avoids_bug(h))
        return false;
    if (happens(h->c, 20))
        return abort_run(h);
    if (h->token % 2 == 0 ? !complete_late(h)
                          : transact(h->c, "WORKFLOW COMPLETE %s %lld %lld", r->name, h->token, position) == NULL)
        return false;
    connection_check(h->c, token_of(h->c, r) == lock_token || r->lock == FORCED_LOCK, "the step of %s loses the lock",
                     r->name);
    return true;
}

/* An older run may have released the lock before feature level 7. */
static bool unlock(const struct hold *h)
{
    struct run *r = h->run;
    r->may_have_unlocked = true;
    const struct resp_value *step = transact(h->c, "WORKFLOW UNLOCK %s %lld flow-lock%d", r->name, h->token, r->lock);
    if (step != nullptr && r->is_new && r->has_undo)
        connection_check(h->c, has_state(step, "skipped"), "%s releases the lock of its undo step", r->name);
    return step != nullptr;
}

static void go_forward(const struct hold *h)
{
    struct run *r = h->run;
    char words[TEXT_BYTES];
    if ((r->has_undo_first && !send_for(h, "ONUNDO", "items")) || !await_lock(h) || !has_succeeded(h, h->c->reply))
        return;
    long long lock_token = value_number(value_field(h->c->reply, "result"));
    if ((r->has_undo && !send_for(h, "ONUNDO", "items")) || !map_items(h) || !avoids_bug(h) ||
        !execute_step(h, lock_token))
        return;
    if (r->unlocks && (!unlock(h) || !avoids_bug(h)))
        return;
    if ((r->is_strict || is_level_7()) && happens(h->c, 30)) {
        abort_run(h);
        return;
    }
    sprintf(words, "%d", 3 + r->has_undo + r->unlocks);
    if (send_for(h, "FINISH", words))
        program_progresses(&program_workflows);
}

static bool may_have_begun(const struct item *item)
{
    bool is_taking = false;
    for (int i = 0; i <= PROGRAM_CLIENTS; i++)
        is_taking |= clients[i].is_taking;
    return item->has_begun || item->run->may_have_lost_take || is_taking;
}

/* The items that were read are current only if the worker still holds the run afterward. */
static void undo_items(const struct hold *h, long long map_position)
{
    char list[TEXT_BYTES / 2] = "", words[TEXT_BYTES];
    long long read[MAP_SIZE];
    bool began[MAP_SIZE];
    int n_read = 0, n_began = 0, len = 0;
    if (map_position != 0 &&
        !note_result(h->c, connection_call(h->c, "WORKFLOW RESULTS %s %lld", h->run->name, map_position)))
        return;
    for (; map_position != 0 && n_read < h->c->reply->n; n_read++) {
        long long payload = read[n_read] = value_number(value_field(&h->c->reply->parts[n_read], "payload"));
        began[n_read] = value_number(value_field(&h->c->reply->parts[n_read], "began")) != 0;
        if (began[n_read])
            len += sprintf(list + len, "%s int g%lld %lld", n_began++ == 0 ? " ITEMS" : "", payload, -payload);
    }
    sprintf(words, "items flow-items %d PARALLEL 2 ATTEMPTS 2 UNDO SUSPEND%s", n_began, list);
    if (!note_result(h->c, connection_call(h->c, "WORKFLOW MAP %s %lld %s", h->run->name, h->token, words)))
        return;
    for (int i = 0; i < n_read && h->run->lock != FORCED_LOCK; i++) {
        struct item *item = &items[read[i]];
        item->is_listed_for_undo = true;
        connection_check(h->c, began[i] ? may_have_begun(item) : !item->has_begun, "item %lld of %s has began = %d",
                         read[i], h->run->name, began[i]);
    }
}

static void go_back(const struct hold *h)
{
    bool is_locking = false;
    const char *open_map = NULL;
    long long map_position = 0;
    const struct run *r = h->run;
    const struct resp_value *run = transact(h->c, "WORKFLOW GET %s BRIEF", r->name);
    if (run == nullptr)
        return;
    bool has_requested_lock = value_field(run, "steps")->n >= 2; /* Until then, the server does not know of the lock. */
    if (r->ends_strictly && !r->may_have_consent && r->lock != FORCED_LOCK && is_ending(run) && has_requested_lock &&
        has_registered_undo(r, run) && value_field(run, "awaited-lock")->type == RESP_NIL)
        connection_check(h->c, token_of(h->c, r) != 0, "%s can begin its undo step without the lock", r->name);
    const struct resp_value *steps = value_field(run, "steps");
    for (int64_t i = 0; i < steps->n; i++) {
        const struct resp_value *step = &steps->parts[i];
        bool is_map = value_is(value_field(step, "kind"), "map");
        is_locking |= has_state(step, "locking");
        map_position = is_map && !r->has_children ? i + 1 : map_position;
        if (has_state(step, "mapping") && is_map && r->has_children)
            open_map = "children flow-child 0 SUSPEND";
        else if (has_state(step, "mapping"))
            open_map = is_map ? "items flow-items 0 SUSPEND" : "items flow-items 0 UNDO SUSPEND";
    }
    if (is_locking && !await_lock(h))
        return;
    if (open_map != NULL)
        send_for(h, "MAP", open_map);
    else if (avoids_bug(h))
        undo_items(h, map_position);
    send_for(h, "RELEASE", "SUSPEND");
}

/* deadline_us is that from before the request, because a retry may have moved it since. */
static void check_cause(const struct connection *c, const struct run *r, const struct resp_value *run,
                        uint64_t deadline_us)
{
    bool has_failed = has_state(run, "failed") || value_is(value_field(run, "ending"), "failed");
    bool is_late = value_is(value_field(run, "error"), "the run exceeded its deadline");
    if (is_late || (has_failed && !r->may_have_aborted))
        connection_check(c, r->deadline_ms != 0 && world.now_us >= deadline_us + r->delay_us,
                         "%s fails without an abort, and before its deadline", r->name);
}

/* As a worker whose code does not match the run. The same transaction takes a job with its session or a new one. */
static void pass_on(const struct hold *h, long long id, long long job_token)
{
    struct connection *c = h->c;
    struct client *me = &clients[c->client];
    bool has_new_session = is_level_7() && happens(c, 50);
    if (has_new_session && !note_result(c, connection_call(c, "SESSION OPEN TTL %d", SESSION_MS)))
        return;
    long long taker = has_new_session ? value_number(c->reply) : me->session;
    const struct resp_value *replies =
        transact(c,
                 "WORKFLOW RELEASE %s %lld REASON STEPMISMATCH\tother\tcode;QUEUE RELEASE flow %lld %lld DELAY %d;"
                 "QUEUE TAKE flow %lld",
                 h->run->name, h->token, id, job_token, PASS_DELAY_MS, taker);
    if (replies == nullptr)
        return;
    const struct resp_value *job = replies + 2;
    if (has_new_session)
        connection_check(c, job->type != RESP_NIL, "another session does not get the job of %s", h->run->name);
    if (job->type == RESP_NIL)
        return;
    long long taken = value_number(value_field(job, "id"));
    connection_check(c, has_new_session || taken != id, "a session gets back the job of %s", h->run->name);
    transact(c, "QUEUE RELEASE flow %lld %lld", taken, (long long)value_number(value_field(job, "token")));
}

static void work_on_run(struct connection *c)
{
    if (!note_result(c, connection_call(c, "QUEUE TAKE flow %lld", clients[c->client].session)) ||
        c->reply->type == RESP_NIL)
        return;
    long long id = value_number(value_field(c->reply, "id")), job_token = value_number(value_field(c->reply, "token"));
    struct hold h = {c, &runs[id]};
    uint64_t deadline_us = h.run->deadline_us;
    const char *strict = h.run->is_strict ? " STRICT" : "";
    struct kept_steps kept = h.run->kept;
    const struct resp_value *run =
        transact(c, "WORKFLOW RESUME flow %lld %lld%s%s;WORKFLOW GET flow:%lld", id, job_token, strict, kept.since, id);
    if (run == nullptr || !has_state(run, "running"))
        return;
    kept_steps_update(c, &kept, run, value_field(run + 1, "steps"));
    h.run->kept = kept;
    check_cause(c, h.run, run, deadline_us);
    h.token = value_number(value_field(run, "token"));
    if (is_ending(run))
        go_back(&h);
    else if (happens(c, 4))
        pass_on(&h, id, job_token);
    else
        go_forward(&h);
}

/* ---- Sessions and operators ---- */

static void lock_in_session(struct connection *c)
{
    struct client *me = &clients[c->client];
    int lock = (int)below(CHANCE_CLIENTS, LOCKS);
    if (!note_result(c, connection_call(c, "LOCK ACQUIRE flow-lock%d %lld WAIT 300", lock, me->session)) ||
        c->reply->type == RESP_NIL)
        return;
    long long token = value_number(c->reply);
    work();
    me->is_in_doubt = happens(c, 30); /* Then the end of the session releases the lock. */
    const struct resp_value *session = transact(c, "SESSION INFO %lld", me->session);
    if (session == NULL || session->type == RESP_ERROR)
        return;
    connection_check(c, me->holders[lock].token == token || lock == FORCED_LOCK, "a session loses lock %d", lock);
    if (!me->is_in_doubt)
        note_result(c, connection_call(c, "LOCK RELEASE flow-lock%d %lld", lock, me->session));
    program_progresses(&program_workflows);
}

static void create_run(struct connection *c)
{
    char deadline[32] = "";
    size_t id = n_runs++;
    unsigned delay_ms = happens(c, 30) ? 300 : 0;
    struct run *r = &runs[id];
    *r = (struct run){.lock = happens(c, 35) ? FORCED_LOCK : 0, .has_undo = happens(c, 65), .unlocks = happens(c, 30)};
    r->is_strict = happens(c, 40);
    r->has_undo_first = r->has_undo && happens(c, 40);
    r->unlocks |= r->has_undo_first && happens(c, 50);
    r->has_children = r->lock == FORCED_LOCK && happens(c, 40);
    r->is_new = r->ends_strictly = is_level_7();
    snprintf(r->name, sizeof r->name, "flow:%zu", id);
    if (happens(c, 40)) {
        r->deadline_ms = (unsigned)between(CHANCE_CLIENTS, 100, 3000);
        r->deadline_us = soonest_us(world.now_us, r->deadline_ms);
        r->delay_us = soonest_us(world.now_us, delay_ms + r->deadline_ms) - r->deadline_us;
        sprintf(deadline, " DEADLINE %u", r->deadline_ms);
    }
    transact(c,
             "QUEUE CONFIG flow BACKOFF 20;QUEUE CONFIG flow-items BACKOFF 20;WORKFLOW CREATE flow ID %zu DELAY %u%s",
             id, delay_ms, deadline);
}

static void retry(struct connection *c, struct run *r, const char *options)
{
    uint64_t sent_us = world.now_us;
    bool was_level_7 = is_level_7();
    r->delay_us = 0;
    const struct resp_value *run = transact(c, "WORKFLOW GET %s BRIEF;WORKFLOW RETRY %s%s", r->name, r->name, options);
    r->is_finished = false;
    if (run == NULL || value_number(run + 1) == 0)
        return;
    connection_check(c, has_state(run, "stopped") || !(was_level_7 || value_number(value_field(run, "strict")) != 0),
                     "a retry changes the strict run %s, which has not stopped", r->name);
    connection_check(c, !is_held_back(value_field(run, "step")) || strstr(options, "POSITION") != nullptr,
                     "a retry without a position runs the held-back undo step of %s", r->name);
    if (is_ending(run))
        return;
    if ((is_finished(run) || has_state(run, "stopped")) && soonest_us(sent_us, r->deadline_ms) > r->deadline_us)
        r->deadline_us = soonest_us(sent_us, r->deadline_ms);
}

/* Whenever no worker holds an ending run, its undo step can be skipped until it begins. */
static void skip_undo(struct connection *c, struct run *r)
{
    r->may_have_skipped = true;
    const struct resp_value *run =
        transact(c, "WORKFLOW GET %s BRIEF;WORKFLOW SKIP %s POSITION %d", r->name, r->name, undo_position(r));
    if (run != nullptr && is_ending(run) && !has_state(run, "running") && has_registered_undo(r, run))
        connection_check(c, value_number(run + 1) == 1, "the undo step of %s is not skipped", r->name);
}

static void decide_held_back(struct connection *c, struct run *r)
{
    char options[32];
    if (happens(c, 30)) {
        retry(c, r, "");
    } else if (percent(CHANCE_CLIENTS, 50)) {
        skip_undo(c, r);
    } else {
        r->may_have_consent = true;
        sprintf(options, " POSITION %d", undo_position(r));
        retry(c, r, options);
    }
}

static void decide_gap(struct connection *c, struct run *r, const struct resp_value *run)
{
    if (!is_ending(run) || !is_level_7()) {
        connection_call(c, "WORKFLOW CANCEL %s%s", r->name, is_ending(run) ? " FORCE" : "");
    } else if (value_field(run, "taken-locks")->n == 0) {
        retry(c, r, "");
    } else {
        r->may_have_skipped = true;
        connection_call(c, "WORKFLOW SKIP %s", r->name);
    }
}

static void check_final(struct connection *c, const struct run *r)
{
    enum result result = connection_call(c, "WORKFLOW CREATE flow ID %td", r - runs);
    connection_check(c, result != RESULT_DONE, "the ID of the final run %s is accepted", r->name);
}

/* Checks a run, and lets it continue if it has stopped. */
static void inspect(struct connection *c, struct run *r)
{
    uint64_t deadline_us = r->deadline_us;
    bool was_level_7 = is_level_7();
    const struct resp_value *run = transact(c, "WORKFLOW GET %s BRIEF", r->name);
    if (run == NULL)
        return;
    r->ends_strictly |= was_level_7 && !is_ending(run) && !is_finished(run);
    connection_check(c, !r->ends_strictly || !is_finished(run) || !value_is(value_field(run, "job-state"), "dead"),
                     "%s has finished with a dead job", r->name);
    bool holds = token_of(c, r) != 0, awaits = value_field(run, "awaited-lock")->type != RESP_NIL;
    bool says_it_holds = value_field(run, "locks")->n > 0;
    r->is_finished = run->type == RESP_NIL || is_finished(run);
    connection_check(c, !r->is_finished || !(holds || says_it_holds || awaits), "%s has finished with a lock", r->name);
    if (r->lock != FORCED_LOCK) {
        connection_check(c, !awaits || clients[c->client].holders[r->lock].token != 0, "%s awaits a free lock",
                         r->name);
        connection_check(c, awaits || holds == says_it_holds, "%s and its lock disagree", r->name);
    }
    check_cause(c, r, run, deadline_us);
    bool has_gap = (r->is_strict || was_level_7) && value_field(run, "taken-locks")->type != RESP_NIL;
    bool is_final = was_level_7 && (has_state(run, "failed") || has_state(run, "canceled"));
    if (has_state(run, "stopped") && is_held_back(value_field(run, "step")))
        decide_held_back(c, r);
    else if (has_state(run, "stopped") && has_gap)
        decide_gap(c, r, run);
    else if (was_level_7 && is_ending(run) && r->has_undo && happens(c, 10))
        skip_undo(c, r);
    else if (is_final && r->lock != FORCED_LOCK && happens(c, 40))
        check_final(c, r);
    else if (has_state(run, "stopped"))
        retry(c, r, value_number(value_field(run, "bug")) != 0 ? " IFBUG" : "");
    else if (r->is_finished && run->type != RESP_NIL && happens(c, 50))
        retry(c, r, "");
}

static void use_force(struct connection *c, struct run *r)
{
    size_t at = r->has_children ? 4 : below(CHANCE_CLIENTS, 5);
    r->delay_us = 0;
    r->may_have_been_deleted |= at == 1;
    if (at == 0)
        connection_call(c, "WORKFLOW CANCEL %s FORCE", r->name);
    else if (at == 1)
        connection_call(c, "WORKFLOW DELETE %s FORCE", r->name);
    else if (at == 2)
        connection_call(c, "WORKFLOW RETRY %s FROMSTEP %d", r->name, (int)between(CHANCE_CLIENTS, 1, 3));
    else
        connection_call(c, "LOCK BREAK flow-lock%d", FORCED_LOCK);
}

static void operate(struct connection *c)
{
    struct run *r = NULL;
    size_t n_unfinished = 0;
    for (size_t i = 0; i < n_runs; i++)
        if (!runs[i].is_finished && below(CHANCE_CLIENTS, ++n_unfinished) == 0)
            r = &runs[i];
    if (n_unfinished < UNFINISHED_MAX && n_runs < RUNS_MAX)
        create_run(c);
    else if (r != NULL && happens(c, 6))
        connection_call(c, "WORKFLOW CANCEL %s", r->name);
    else if (r != NULL && r->lock == FORCED_LOCK && happens(c, 25))
        use_force(c, r);
    else if (r != NULL)
        inspect(c, r);
}

#define EXPECTED_ERRORS "STALETOKEN SESSIONEXPIRED NOTFOUND REFUSED STEPMISMATCH EXECABORT COMPLETED"

static void run(struct connection *c)
{
    c->errors = EXPECTED_ERRORS;
    while (program_goes_on()) {
        for (int i = 0; i < 4 && open_session(c); i++) {
            size_t at = below(CHANCE_CLIENTS, 100);
            (at < 3    ? lock_in_session
             : at < 28 ? operate
             : at < 57 ? work_on_run
             : at < 66 ? work_on_child
                       : work_on_item)(c);
        }
    }
    clients[c->client].is_in_doubt = true;
    open_session(c);
}

/* ---- The end ---- */

static const struct run *inspect_all(struct connection *c)
{
    const struct run *unfinished = NULL;
    for (struct run *r = runs; r < runs + n_runs; r++) {
        if (!r->is_finished)
            inspect(c, r);
        unfinished = r->is_finished ? unfinished : r;
    }
    return unfinished;
}

/* Only the items of the map of a run that is done remain. */
static void check_undone(struct connection *c, const struct run *r)
{
    long long first_kept = ITEMS_MAX;
    connection_call(c, "WORKFLOW GET %s BRIEF", r->name);
    if (has_state(c->reply, "done") && connection_call(c, "WORKFLOW RESULTS %s 3", r->name) == RESULT_DONE)
        first_kept = value_number(value_field(c->reply->parts, "payload"));
    for (long long i = 1; i < (long long)n_items; i++) {
        bool is_kept = i >= first_kept && i < first_kept + MAP_SIZE;
        if (items[i].run == r && items[i].has_begun)
            connection_check(c, items[i].is_undone != is_kept, "item %lld of %s is %s", i, r->name,
                             is_kept ? "undone" : "not undone");
    }
}

static void check_dead_items(struct connection *c)
{
    if (connection_call(c, "QUEUE JOBS flow-items STATE dead COUNT 1000") != RESULT_DONE)
        return;
    const struct resp_value *jobs = &c->reply->parts[1];
    for (int64_t i = 0; i < jobs->n; i++) {
        const struct run *r = items[llabs(value_number(value_field(&jobs->parts[i], "payload")))].run;
        connection_check(c, !r->is_new || r->may_have_been_deleted, "%s has left a dead item", r->name);
    }
}

static void finish(struct connection *c)
{
    const struct run *unfinished;
    uint64_t began_us = world.now_us;
    c->errors = EXPECTED_ERRORS;
    for (size_t i = 0; i < n_runs; i++)
        runs[i].is_finished = false;
    while ((unfinished = inspect_all(c)) != NULL) {
        connection_check(c, world.now_us < began_us + DRAIN_US && open_session(c), "%s does not finish",
                         unfinished->name);
        work_on_run(c);
        work_on_child(c);
        work_on_item(c);
        if (world.now_us > began_us + BUSY_DRAIN_US)
            process_sleep_us(DRAIN_PAUSE_US);
        work();
    }
    for (const struct run *r = runs; r < runs + n_runs; r++)
        if (r->has_undo && !r->may_have_skipped && r->lock != FORCED_LOCK)
            check_undone(c, r);
    connection_call(c, "LOCK LIST MATCH flow-lock*");
    connection_check(c, c->reply->n == 0, "a lock is held after all runs have finished");
    work(); /* The timers of the last runs cancel their dead items. */
    check_dead_items(c);
    say("workflows: %zu runs, up to feature level %u", n_runs, checks_feature_level());
}

const struct program program_workflows = {.name = "workflows", .run = run, .finish = finish, .knows_any_level = true};
