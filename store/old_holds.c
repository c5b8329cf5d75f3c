/* old_holds.c - the evidence is in the state, and in the log entries that the recovery gives up. */
#include "store/old_holds.h"
#include "store/base/minmax.h"
#include "store/coordination/lock_recovery.h"
#include "store/coordination/session.h"
#include "store/ops/op_table.h"
#include "store/records/job_holds.h"
#include "store/store_internal.h"
#include "store/text/number.h"
#include <stdlib.h>

constexpr int64_t DEFAULT_SESSION_TTL_MS = 10000; /* Of the clients. */
constexpr unsigned NESTING_MAX = 4;               /* ONCE, GUARD, a transaction, and the request. */

struct old_lock {
    struct buf name;
    uint32_t permits;
    int64_t ms;
};

static void add_lock(struct op_context *cx, struct old_holds *old, struct bytes name, uint32_t permits, int64_t ms)
{
    struct old_lock lock = {.permits = permits, .ms = MIN(ms, LOCK_MS_MAX)};
    if (vec_reserve(&old->locks, &old->cap, old->n + 1) && buf_append(&lock.name, name.base, name.len))
        old->locks[old->n++] = lock;
    else
        cx->out->failed = true;
}

/* ---- The state ---- */

static bool collect_session(void *ids, const struct row *row)
{
    int64_t id;
    return !number_read_int(row->key, row->key_len, &id) || buf_append(ids, &id, sizeof id);
}

static int64_t session_ttl_ms(struct op_context *cx, uint64_t id)
{
    uint64_t ttl_ms, expire_ms;
    return session_times(cx->rows, id, &ttl_ms, &expire_ms) ? (int64_t)ttl_ms : 0;
}

static bool note_lock_holder(void *longest_ms, const struct row *row)
{
    if (session_lock_count(row) > 0)
        *(int64_t *)longest_ms = MAX(*(int64_t *)longest_ms, row->wall_ms);
    return true;
}

/* A worker relies on its job or run until its session ends. If writes are missing, any lock may have a holder, whose
 * TTL is presumably like that of the known holders. */
static int64_t measure_grace_ms(struct op_context *cx, const struct refound *r)
{
    struct buf ids = {0};
    int64_t ms = r->may_lack_writes ? DEFAULT_SESSION_TTL_MS : 0;
    if (r->may_lack_writes)
        rows_walk_in(cx->rows, SPACE_SESSIONS, 0, note_lock_holder, &ms);
    rows_walk_in(cx->rows, SPACE_SESSIONS, 0, collect_session, &ids);
    for (size_t at = 0; !ids.failed && at < ids.len; at += sizeof(uint64_t)) {
        uint64_t id;
        memcpy(&id, ids.base + at, sizeof id);
        if (job_holds_count(cx, id) > 0)
            ms = MAX(ms, session_ttl_ms(cx, id));
    }
    cx->out->failed |= ids.failed;
    buf_release(&ids);
    return ms;
}

/* The copy may lack the last extension, so an owner's whole lease counts. More than that is left if the last extension
 * was shorter than an earlier one. A run keeps its locks. */
static int64_t reliance_ms(struct op_context *cx, const struct lock_record *r)
{
    if (r->owner_len == 0)
        return session_ttl_ms(cx, r->session);
    if ((r->flags & RECORD_OF_RUN) != 0)
        return 0;
    return MAX(r->lease_ms, r->holds ? MIN(r->until_ms - (int64_t)cx->clock_ms, LOCK_MS_MAX) : 0);
}

/* A missing write may have granted the lock to any waiter. */
static void measure_lock(struct op_context *cx, struct bytes name, const struct refound *r, struct old_holds *old)
{
    struct lock l;
    struct lock_record record;
    int64_t ms = 0;
    if (!lock_load(cx, name, &l))
        return;
    for (bool more = lock_first_holder(cx, &l, &record); more; more = lock_next(cx, &l, &record))
        ms = MAX(ms, reliance_ms(cx, &record));
    for (bool more = r->may_lack_writes && lock_first_waiter(cx, &l, &record); more; more = lock_next(cx, &l, &record))
        ms = MAX(ms, reliance_ms(cx, &record));
    if (bytes_equal(name, bytes_of_text(LOCK_RECOVERY_NAME))) /* The copy is of a recovered cluster. */
        old->grace_ms = MAX(old->grace_ms, ms);
    else if (ms > 0)
        add_lock(cx, old, name, l.permits, ms);
}

/* ---- Later entries. They are only read, because applying one may be what has failed. ---- */

struct later {
    struct op_context *cx;
    struct old_holds *old;
    int64_t session_ttl_ms; /* The longest so far. An entry does not show which ID its new session gets. */
};

static void note_request(struct later *later, const struct command *c)
{
    struct lock_demand demand;
    if (!lock_demand_of(c, &demand))
        return;
    int64_t ms = demand.lease_ms;
    if (demand.session != 0 && (ms = session_ttl_ms(later->cx, demand.session)) == 0)
        ms = later->session_ttl_ms;
    if (ms > later->old->grace_ms)
        add_lock(later->cx, later->old, c->args[0], demand.permits, ms);
}

static void note_command(struct later *later, struct bytes command, unsigned depth) // NOLINT(misc-no-recursion)
{
    struct command c = {0};
    size_t used;
    if (depth < NESTING_MAX && command_decode(command.base, command.len, &c, &used) == 0) {
        int64_t n_nested = op_is(c.op, TRAIT_FRAME) ? 1 : c.op == OP_EXEC && c.n_nums > 0 ? c.nums[0] : 0;
        for (uint32_t i = 0; i < n_nested && i < c.n_args; i++)
            note_command(later, c.args[i], depth + 1);
        if (c.op == OP_SESSION_OPEN && c.n_nums > 0)
            later->session_ttl_ms = MAX(later->session_ttl_ms, c.nums[0]);
        note_request(later, &c);
    }
    command_release(&c);
}

static void note_batch(struct later *later, struct bytes batch)
{
    struct batch_header h;
    if (batch_header_decode(batch.base, batch.len, &h) != 0)
        return;
    size_t at = BATCH_HEADER_BYTES, len;
    for (uint32_t i = 0; i < h.n && (len = command_span(batch.base + at, batch.len - at)) > 0; i++, at += len)
        note_command(later, bytes_at(batch.base + at, len), 0);
}

/* ---- Both ---- */

static int longest_first(const void *a, const void *b)
{
    const struct old_lock *x = a, *y = b;
    return x->ms != y->ms ? (x->ms < y->ms ? 1 : -1) : bytes_compare(buf_bytes(&x->name), buf_bytes(&y->name));
}

int old_holds_measure(struct store *s, const struct refound *r, struct old_holds *ret)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    struct later later = {&cx, ret};
    struct buf names = {0};
    ret->grace_ms = measure_grace_ms(&cx, r);
    lock_collect_names(&cx, &names);
    for (size_t at = 0; !names.failed && at < names.len;)
        measure_lock(&cx, lock_next_name(&names, &at), r, ret);
    buf_release(&names);
    for (struct bytes batch; r->next_later_batch != nullptr && r->next_later_batch(r->ctx, &batch);)
        note_batch(&later, batch);
    if (ret->n > 0)
        qsort(ret->locks, ret->n, sizeof *ret->locks, longest_first);
    return store_check_run(s, &unused);
}

void old_holds_take_over(struct op_context *cx, const struct old_holds *old, struct refound_holds *ret)
{
    int64_t now_ms = (int64_t)cx->clock_ms;
    *ret = (struct refound_holds){.grace_ms = old->grace_ms};
    if (old->grace_ms > 0)
        lock_recovery_hold(cx, bytes_of_text(LOCK_RECOVERY_NAME), 0, now_ms + old->grace_ms);
    for (const struct old_lock *lock = old->locks; lock < old->locks + old->n; lock++) {
        int64_t ms = MAX(lock->ms, old->grace_ms);
        if (!lock_recovery_hold(cx, buf_bytes(&lock->name), lock->permits, now_ms + ms))
            continue;
        ret->n_locks++;
        ret->longest_ms = MAX(ret->longest_ms, ms);
    }
}

void old_holds_release(struct old_holds *old)
{
    for (size_t i = 0; i < old->n; i++)
        buf_release(&old->locks[i].name);
    free(old->locks);
}
