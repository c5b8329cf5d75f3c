/* store_due.c - which rows are due, for the leader to name. Hints stand in memory (due.c) for a window ahead of the
 * clock; what SQLite has of the next window is read by a flush. What was named is remembered for a while, as the
 * proposal may be lost with the leadership. */
#include "store/store_internal.h"
#include "store/base/little.h"
#include "store/text/number.h"
#include "store/records/job_holds.h"
#include "store/records/jobs.h"
#include "store/coordination/session.h"
#include "store/coordination/waiter.h"
#include "store/context/parts.h"
#include "store/context/session_keys.h"
#include <stdlib.h>

#define DUE_BYTES_A_ROW 16384
#define DUE_KEY_BYTES_A_ROW 1024  /* Keys are copied into the log entry. */
#define DUE_ROWS_A_JOB 8          /* That change when a job returns to its queue. */
#define STORE_DUE_RETRY_MS 2000   /* A due key that was named and is still there is named again. */
#define STORE_DUE_RETRY_STEP 1024 /* Named keys looked at in one call. */
#define STORE_DUE_NOTE_STEP 8192  /* Due keys of a new window taken in by one poll. */
#define STORE_DUE_STALE_STEP 64   /* Stale hints passed in one call, beside one for each key wanted. */
#define GRACE_STEP_MS 100         /* Between two checks of a session that an outage keeps alive. */
#define STORE_NO_MEMORY_FOR_DUE "out of memory for the expiration queue"
#define DROPPED_TICK_MS 10
#define DUE_PART_OF_CACHE 8
#define DUE_BYTES_MIN (4u << 20)
#define DUE_BYTES_MAX (128u << 20) /* Dropping half of more would stall the loop thread. */

struct due_row {
    enum space space;
    const void *key;
    size_t len;
    int64_t ms;
};

size_t store_due_bytes_for(size_t cache_bytes)
{
    size_t bytes = cache_bytes / DUE_PART_OF_CACHE;
    return bytes < DUE_BYTES_MIN ? DUE_BYTES_MIN : bytes > DUE_BYTES_MAX ? DUE_BYTES_MAX : bytes;
}

enum due_kind store_due_kind(enum space space, struct bytes key)
{
    switch (space) {
    case SPACE_SESSIONS:
        return DUE_SESSIONS;
    case SPACE_LOCKS:
        return DUE_LOCKS;
    case SPACE_WAITS:
        return DUE_WAITS;
    case SPACE_JOBS:
        return jobs_due_kind(key);
    case SPACE_TRASH:
        return DUE_CLEANUP;
    default:
        return DUE_KEYS;
    }
}

int64_t store_plus_ms(uint64_t clock_ms, int64_t ms)
{
    return clock_ms > (uint64_t)(INT64_MAX - 1 - ms) ? INT64_MAX - 1 : (int64_t)clock_ms + ms;
}

void store_extend_horizon(struct store *s)
{
    uint64_t now_ms = s->clock_ms > s->ahead_ms ? s->clock_ms : s->ahead_ms;
    if (due_horizon_ms(s->due) > store_plus_ms(now_ms, STORE_DUE_WINDOW_MS / 2))
        return;
    due_set_horizon(s->due, store_plus_ms(now_ms, STORE_DUE_WINDOW_MS));
    if (rows_all_expiring(s->rows) == 0)
        s->due_read_ms = due_horizon_ms(s->due); /* Nothing there to be read. */
}

int store_note_window(struct store *s, bool all)
{
    int rc = s->window == NULL ? 0 : due_move(s->window, s->due, all ? SIZE_MAX : STORE_DUE_NOTE_STEP);
    if (rc == 1)
        return 0;
    due_close(s->window);
    s->window = NULL;
    return rc == 0 ? 0 : store_fail(s, rc, STORE_NO_MEMORY_FOR_DUE);
}

void store_named_pop(struct store *s)
{
    struct named *n = s->named;
    s->named = n->next;
    if (s->named == NULL)
        s->named_end = &s->named;
    s->named_bytes -= sizeof *n + n->len;
    free(n->key);
    free(n);
}

static bool named_push(struct store *s, const struct due_row *due, int64_t retry_ms)
{
    struct named *n = malloc(sizeof *n);
    if (n == NULL)
        return false;
    *n = (struct named){.retry_ms = retry_ms, .space = due->space, .len = due->len, .key = (void *)due->key};
    s->named_bytes += sizeof *n + n->len;
    *s->named_end = n;
    s->named_end = &n->next;
    return true;
}

/* An early retry is harmless, because no kind is named while its previous entry is in flight. */
void store_retry_named(struct store *s, uint64_t clock_ms)
{
    for (int i = 0; i < STORE_DUE_RETRY_STEP && s->named != NULL; i++) {
        struct named *n = s->named;
        if (n->retry_ms > 0 && (uint64_t)n->retry_ms > clock_ms && s->named_bytes <= s->due_bytes_max)
            return;
        const struct row *row = rows_get_in(s->rows, n->space, n->key, n->len);
        if (row != NULL && row->expire_ms != ROW_NO_EXPIRY &&
            due_note(s->due, n->space, n->key, n->len, row->expire_ms) != 0) {
            store_fail(s, STORE_ENOMEM, STORE_NO_MEMORY_FOR_DUE);
            return;
        }
        store_named_pop(s);
    }
}

static bool is_in_flight(const struct store *s, enum due_kind kind)
{
    return s->applied < s->proposed[kind].index && s->applied_term <= s->proposed[kind].term;
}

static bool needs_dropped_keys(const struct store *s)
{
    int64_t now_ms = store_plus_ms(s->clock_ms, 0);
    return due_dropped_from_ms(s->due) <= now_ms && due_first_ms(s->due, DUE_KEYS) > now_ms &&
           !is_in_flight(s, DUE_KEYS);
}

/* Before a merge, the state file would return the keys that have just been removed, and no others. */
void store_reread_dropped_keys(struct store *s)
{
    if (s->due_read_ms == due_horizon_ms(s->due) && s->flush.due == NULL && s->window == NULL)
        s->is_rereading = false;
    if (s->reread_index == 0 && needs_dropped_keys(s))
        s->reread_index = s->applied;
    if (s->reread_index == 0)
        return;
    if (s->merged < s->reread_index) {
        if (!s->merging)
            store_checkpoint_soon(s);
        return;
    }
    s->reread_index = 0;
    if (s->due_read_ms >= due_dropped_from_ms(s->due))
        s->due_read_ms = due_dropped_from_ms(s->due) - 1;
    due_accept_dropped(s->due);
    s->is_rereading = true;
}

bool store_look_ahead(struct store *s, uint64_t until_ms)
{
    if (until_ms > s->ahead_ms)
        s->ahead_ms = until_ms;
    store_extend_horizon(s);
    return s->due_read_ms == due_horizon_ms(s->due) && !(s->flushing && s->flush.due != NULL) && s->window == NULL &&
           !s->is_rereading && s->reread_index == 0 && !needs_dropped_keys(s);
}

/* A key is invisible once the replicated clock has passed its expiry. While expired keys cannot be named, empty entries
 * therefore advance that clock. Returns the time for the next one. */
static int64_t next_tick_ms(const struct store *s)
{
    int64_t from_ms = s->is_rereading ? 0 : due_dropped_from_ms(s->due);
    int64_t soonest_ms = store_plus_ms(s->clock_ms, DROPPED_TICK_MS);
    if (from_ms == INT64_MAX || is_in_flight(s, DUE_KEYS) || store_lacks_space(s))
        return INT64_MAX;
    return from_ms > soonest_ms ? from_ms : soonest_ms;
}

uint64_t store_next_due_ms(const struct store *s)
{
    if (s->fatal != 0)
        return UINT64_MAX;
    int64_t next = next_tick_ms(s);
    for (enum due_kind kind = 0; kind < DUE_KINDS; kind++)
        if (!is_in_flight(s, kind) && due_first_ms(s->due, kind) < next)
            next = due_first_ms(s->due, kind);
    if (s->named != NULL && s->named->retry_ms < next)
        next = s->named->retry_ms;
    if (rotation_timer_next_ms(&s->rotations, s->rows) < next)
        next = rotation_timer_next_ms(&s->rotations, s->rows);
    /* Keys beyond the horizon: without traffic it is the leader's asking that moves it. */
    if (rows_all_expiring(s->rows) > 0 && due_horizon_ms(s->due) - STORE_DUE_WINDOW_MS / 2 < next)
        next = due_horizon_ms(s->due) - STORE_DUE_WINDOW_MS / 2;
    return next == INT64_MAX ? UINT64_MAX : next < 0 ? 0 : (uint64_t)next;
}

/* The work of ending this row, as a number of small rows. Counting may stop at max. Invalidates the borrowed row. */
static size_t weight_of(struct store *s, const struct row *row, size_t max)
{
    int64_t session;
    size_t weight = 1 + row->key_len / DUE_KEY_BYTES_A_ROW + row->value_len / DUE_BYTES_A_ROW;
    size_t parts = parts_bytes(row) / PARTS_HASH_BYTES;
    weight += parts < PARTS_AT_ONCE ? parts : PARTS_AT_ONCE;
    if (row->space != SPACE_SESSIONS || !number_read_int(row->key, row->key_len, &session))
        return weight;
    weight += session_lock_count(row);
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    cx.work.observer.progress = NULL; /* No command is running. */
    weight += DUE_ROWS_A_JOB * job_holds_count(&cx, (uint64_t)session);
    return weight + session_keys_weight(&cx, (uint64_t)session, DUE_BYTES_A_ROW, max);
}

struct store_outages *store_outages(struct store *s)
{
    return &s->outages;
}

/* A session gets back the time that it could not be renewed in, but at most its TTL from the end of the outage. */
static uint64_t expiry_after(const struct row *session, struct outage o)
{
    uint64_t shifted_ms = (uint64_t)session->expire_ms + o.length_ms,
             renewed_ms = o.end_ms + (uint64_t)session->wall_ms;
    return shifted_ms < renewed_ms ? shifted_ms : renewed_ms;
}

/* The time before which a session is not named, although it may have expired. */
static uint64_t session_grace_ms(struct store *s, const struct due_row *due, uint64_t clock_ms)
{
    int64_t id;
    const struct row *row = rows_get_in(s->rows, SPACE_SESSIONS, due->key, due->len);
    if (row == NULL || !number_read_int(due->key, due->len, &id))
        return 0;
    uint64_t any_ms = expiry_after(row, s->outages.disk_stall), worker_ms = expiry_after(row, s->outages.stall);
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    cx.work.observer.progress = NULL; /* No command is running. */
    return worker_ms > clock_ms && job_holds_count(&cx, (uint64_t)id) > 0 ? worker_ms : any_ms;
}

/* For how long a row is not named, although it may be due. */
static int64_t grace_ms(struct store *s, const struct due_row *due, uint64_t clock_ms)
{
    const struct wait_extension *e = &s->outages.waits;
    const uint8_t *key = due->key;
    if (due->space == SPACE_SESSIONS)
        return session_grace_ms(s, due, clock_ms) > clock_ms ? GRACE_STEP_MS : 0;
    if (e->left_ms == NULL || due->space != SPACE_WAITS || due->len != WAITER_KEY_BYTES || key[0] != 't')
        return 0;
    const struct row *row = rows_get_in(s->rows, SPACE_WAITS, key, due->len);
    return row == NULL ? 0 : (int64_t)e->left_ms(e->ctx, little_u64(key + 1), (uint64_t)row->expire_ms);
}

/* Take one hint. If the row is due, it is now named and its weight is returned; its key is kept by the list of named
 * rows. Otherwise returns 0. */
static size_t take_due(struct store *s, uint64_t clock_ms, size_t max, struct due_row *due, uint64_t *ret_version)
{
    void *key = (void *)due->key;
    int64_t grace = grace_ms(s, due, clock_ms);
    const struct row *row = rows_get_in(s->rows, due->space, key, due->len);
    bool is_due = row != NULL && row_is_due(row, clock_ms);
    if (is_due && grace == 0 && named_push(s, due, store_plus_ms(clock_ms, STORE_DUE_RETRY_MS))) {
        *ret_version = row->version;
        return weight_of(s, row, max);
    }
    if (row != NULL && row->expire_ms != ROW_NO_EXPIRY &&
        due_note(s->due, due->space, key, due->len,
                 is_due && grace > 0 ? store_plus_ms(clock_ms, grace) : row->expire_ms) != 0)
        store_fail(s, STORE_ENOMEM, STORE_NO_MEMORY_FOR_DUE);
    free(key);
    return 0;
}

/* What is named. */
struct due_name {
    enum space space;
    struct bytes key;
    uint8_t version[8]; /* That was seen. */
};
struct due_names {
    struct due_name *list;
    size_t n;
    struct bytes *args; /* Of one command: sessions have two for each. */
};

static bool due_names_init(struct due_names *d, size_t max)
{
    *d = (struct due_names){.list = malloc((max + 1) * sizeof *d->list),
                            .args = malloc(2 * (max + 1) * sizeof *d->args)};
    return d->list != NULL && d->args != NULL;
}

static void due_names_release(struct due_names *d)
{
    free(d->list);
    free(d->args);
}

static void due_names_add(struct due_names *d, const struct due_row *due, uint64_t version)
{
    struct due_name *name = &d->list[d->n++];
    *name = (struct due_name){.space = due->space, .key = {.base = due->key, .len = due->len}};
    little_put_u64(name->version, version);
}

/* Those of one space in one command. Returns how many commands that makes. Rows whose naming finds no memory are named
 * all the same, and so tried again. */
static uint32_t due_names_encode(const struct due_names *d, const struct store *s, enum space space, struct buf *ret)
{
    static const enum command_op ops[SPACE_N] = {[SPACE_SESSIONS] = OP_SESSION_EXPIRED,
                                                 [SPACE_LOCKS] = OP_LOCK_DUE,
                                                 [SPACE_TRASH] = OP_TRASH_DUE,
                                                 [SPACE_WAITS] = OP_WAIT_DUE,
                                                 [SPACE_JOBS] = OP_JOBS_DUE};
    bool keys = space_has_keys(space);
    uint32_t n = 0;
    for (size_t i = 0; i < d->n; i++) {
        const struct due_name *name = &d->list[i];
        if (name->space != space)
            continue;
        d->args[n++] = name->key;
        if (space == SPACE_SESSIONS)
            d->args[n++] = (struct bytes){.base = name->version, .len = sizeof name->version};
    }
    const struct outage *o = &s->outages.writes;
    const int64_t outage[] = {(int64_t)o->end_ms, (int64_t)o->length_ms, (int64_t)o->revision};
    uint8_t n_nums = space == SPACE_JOBS && store_level(s) >= LEVEL_FOURTH ? 3 : 0;
    long at = n == 0 ? -1 : command_add(ret, keys ? OP_EXPIRED : ops[space], 0, outage, n_nums, d->args, n);
    if (at >= 0 && keys)
        command_set_database(ret->base + at, database_of_space(s->databases, space));
    return at >= 0;
}

/* Replaces the names by those of up to max due things of one kind. */
static void due_names_fill(struct due_names *d, struct store *s, enum due_kind kind, uint64_t clock_ms, size_t max)
{
    struct due_row due;
    size_t total = 0;
    d->n = 0;
    for (size_t tries = max + STORE_DUE_STALE_STEP; tries > 0 && total < max; tries--) {
        uint64_t version = 0;
        void *key;
        if (!due_take(s->due, kind, store_plus_ms(clock_ms, 0), &due.space, &key, &due.len, &due.ms))
            break;
        due.key = key;
        size_t weight = take_due(s, clock_ms, max, &due, &version);
        total += weight;
        if (weight > 0)
            due_names_add(d, &due, version);
    }
}

uint32_t store_due(struct store *s, uint64_t clock_ms, size_t max, struct buf *ret)
{
    struct due_names names;
    uint32_t commands = 0;
    if (s->fatal != 0)
        return 0;
    if (clock_ms > s->ahead_ms)
        s->ahead_ms = clock_ms;
    store_extend_horizon(s);
    store_retry_named(s, clock_ms);
    s->kinds_named = 0;
    bool ok = due_names_init(&names, max); /* Out of memory: tried again when the leader asks again. */
    for (enum due_kind kind = 0; ok && kind < DUE_KINDS; kind++) {
        if (is_in_flight(s, kind))
            continue;
        due_names_fill(&names, s, kind, clock_ms, max);
        s->kinds_named |= (unsigned)(names.n > 0) << kind;
        for (size_t i = 0; i < SPACE_N && names.n > 0; i++)
            commands += due_names_encode(&names, s, (enum space)i, ret);
    }
    due_names_release(&names);
    commands += rotation_timer_fire(&s->rotations, s->rows, store_plus_ms(clock_ms, 0), ret);
    if (commands == 0 && next_tick_ms(s) <= store_plus_ms(clock_ms, 0)) {
        s->kinds_named |= 1u << DUE_KEYS;
        commands += command_add(ret, OP_TICK, 0, NULL, 0, NULL, 0) >= 0;
    }
    return commands;
}

void store_due_proposed(struct store *s, uint64_t index, uint64_t term)
{
    for (enum due_kind kind = 0; kind < DUE_KINDS; kind++) {
        if ((s->kinds_named >> kind & 1) == 0)
            continue;
        s->proposed[kind].index = index;
        s->proposed[kind].term = term;
    }
}
