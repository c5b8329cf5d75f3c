/* recoveries.c - see recoveries.h */
#include "tests/sim/recoveries.h"
#include "store/coordination/lock_recovery.h"
#include "store/coordination/session.h"
#include "store/files/copy.h"
#include "store/queues/job_queue.h"
#include "store/schedules/schedule.h"
#include "store/store_internal.h"
#include "store/store_refound.h"
#include "tests/sim/disks.h"
#include "tests/sim/nodes.h"
#include <stdio.h>

constexpr int MOUNT = NODES_MAX + 1;
constexpr size_t LOCKS_MAX = 64;
constexpr size_t CACHE_BYTES = 1 << 20;

struct promises {
    struct buf names;
    size_t n;
    struct {
        struct bytes name;
        int64_t until_ms;
    } locks[LOCKS_MAX];
};

static int64_t promised_until_ms(struct op_context *cx, const struct lock_record *r)
{
    uint64_t ttl_ms, expire_ms;
    if (session_times(cx->rows, r->session, &ttl_ms, &expire_ms))
        return (int64_t)expire_ms < r->until_ms ? (int64_t)expire_ms : r->until_ms;
    return (r->flags & RECORD_OF_RUN) != 0 ? 0 : r->until_ms;
}

static void read_promises(struct op_context *cx, struct promises *p)
{
    struct lock l;
    struct lock_record r;
    lock_collect_names(cx, &p->names);
    for (size_t at = 0; at < p->names.len && p->n < LOCKS_MAX; p->n++) {
        p->locks[p->n].name = lock_next_name(&p->names, &at);
        bool more = lock_load(cx, p->locks[p->n].name, &l) && lock_first_holder(cx, &l, &r);
        for (; more; more = lock_next(cx, &l, &r))
            if (promised_until_ms(cx, &r) > p->locks[p->n].until_ms)
                p->locks[p->n].until_ms = promised_until_ms(cx, &r);
    }
}

static void check_lock(struct op_context *cx, struct bytes name, int64_t until_ms)
{
    struct lock l;
    struct lock_record r;
    if (until_ms <= (int64_t)cx->clock_ms)
        return;
    bool is_held = lock_load(cx, name, &l) && lock_first_holder(cx, &l, &r) && (r.flags & RECORD_OF_RECOVERY) != 0;
    if (!is_held || r.until_ms < until_ms || l.taken < l.permits)
        fail("a recovery frees the lock '%.*s' while an old holder relies on it", SHOW(name));
}

static void check_paused(struct op_context *cx)
{
    struct job_queue q;
    struct schedule s;
    for (struct job_key name = {0}; job_names_seek(cx, JOB_KIND_QUEUE, job_key_bytes(&name), &name);
         job_key_add_number(&name, 0, 1))
        if (job_queue_open(cx, job_key_bytes(&name), &q) && q.fields[QUEUE_PAUSED] == PAUSE_NONE)
            fail("a recovery leaves a queue running");
    for (struct job_key name = {0}; job_names_seek(cx, JOB_KIND_SCHEDULE, job_key_bytes(&name), &name);
         job_key_add_number(&name, 0, 1))
        if (schedule_load(cx, job_key_bytes(&name), &s) && s.fields[SCHEDULE_PAUSED] == PAUSE_NONE)
            fail("a recovery leaves a schedule running");
}

static void recover(struct store *s)
{
    struct promises p = {0};
    struct outcome_buf unused = {0};
    struct refound_holds holds;
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    read_promises(&cx, &p);
    const struct refound r = {.revision = s->revision + 1000,
                              .identity = 1,
                              .conf = bytes_of_text("members"),
                              .may_lack_writes = store_applied(s) % 2 == 0};
    if (store_refound(s, &r, &holds) != 0)
        fail("a recovery fails: %s", store_error(s));
    cx = store_context(s, &unused, s->clock_ms);
    for (size_t i = 0; i < p.n; i++)
        check_lock(&cx, p.locks[i].name, p.locks[i].until_ms);
    check_paused(&cx);
    const char *violated = store_check_invariants(s);
    if (violated != nullptr)
        fail("a recovered state violates the invariant \"%s\"", violated);
    say("a state with %zu locks was recovered", p.n);
    buf_release(&p.names);
}

void recoveries_check(int node)
{
    const struct sim_node *n = &nodes[node];
    if (!node_is_open(n) || !node_counts(n) || n->may_heal || n->is_tampered)
        return;
    char dir[32], path[48], error[256];
    snprintf(dir, sizeof dir, DISKS_PREFIX "%d", MOUNT);
    snprintf(path, sizeof path, "%s/" STORE_FILE, dir);
    struct copy_info info;
    struct store *s = nullptr;
    struct fakedisk *disk = fakedisk_clone(n->disk);
    const struct store_options o = {
        .dir = dir, .cluster_id = info.cluster_id, .cache_bytes = CACHE_BYTES, .checkpoint_bytes = CACHE_BYTES};
    disks_mount(MOUNT, disk);
    if (copy_look(path, false, error, &info) == 0 && store_open(&o, error, &s) == 0)
        recover(s);
    store_abandon(s);
    disks_close_all(disk, false);
    disks_mount(MOUNT, nullptr);
    fakedisk_free(disk);
}
