/* scenarios_jobs.c - scenarios with jobs and queues. */
#include "tests/sim/scenarios/scenarios_internal.h"
#include "store/queues/job_queue.h"
#include "tests/sim/checks.h"
#include "tests/sim/clients.h"
#include "tests/sim/net.h"
#include "tests/sim/profile.h"
#include "tests/sim/words.h"
#include "tests/sim/os/wrap.h"
#include <string.h>

#define NAME "outage"   /* Of the session, the queue and the job. */
#define LIMIT_MS "1500" /* The session's TTL, and the job's timeout. */
#define OUTAGE_US 1800000
#define RECONNECT_US 200000 /* The worker needs this long to reach the new leader. */

static bool is_applied_or_deposed(void)
{
    return !old_leader_leads() || store_applied(nodes[scene.leader].cluster->store) >= scene.index;
}

/* Commits a command as the leader's own. False: the leader has changed, or has not raised the level yet. */
static bool commit(size_t n, const char *const *words)
{
    struct buf buf = {0};
    if (!old_leader_leads() || store_level(nodes[scene.leader].cluster->store) < LEVEL_SERVED)
        return false;
    batch_begin(&buf, 0, 0, 0);
    words_node = scene.leader;
    words_encode(&buf, n, words);
    batch_set_count(buf.base, 1);
    struct blob *blob = blob_own(buf.base, buf.len);
    bool is_proposed = replica_propose(replica_at(scene.leader), &blob, 1) == 0;
    blob_unref(blob);
    if (!is_proposed)
        return false;
    struct replica_status status;
    replica_status(replica_at(scene.leader), &status);
    scene.index = status.last;
    checks_node(scene.leader);
    node_wants_turn(scene.leader);
    return await(is_applied_or_deposed) && old_leader_leads();
}

/* Reads from the leader's state. Returns the last number before `text` in the reply, or -1 if the text is missing. */
static int64_t number_before(const char *text, const char *read)
{
    struct outcome o;
    int64_t number = 0;
    struct bytes reply = response_of_state(scene.leader, "%s", read).encoded;
    for (size_t at = 0, used; at < reply.len && (used = outcome_next(reply.base + at, reply.len - at, &o)) > 0;
         at += used) {
        if (o.tag == OUTCOME_BULK && bytes_equal(bytes_at(o.bytes, o.len), bytes_of_text(text)))
            return number;
        number = o.tag == OUTCOME_INT ? o.n : number;
    }
    return -1;
}

static bool follow_new_leader(void)
{
    if (!await(has_new_leader))
        return false;
    scene.leader = nodes_leader();
    scene.term = replica_term(replica_at(scene.leader));
    return true;
}

/* ---- The quorum is lost during an attempt ---- */

static bool job_is(const char *state)
{
    return number_before(state, "QUEUE GET " NAME " " NAME) >= 0;
}

static bool take_job(void)
{
    if (number_before(NAME, "SESSION LIST") >= 0 || !commit(WORDS("QUEUE", "DELETE", NAME, "FORCE")) ||
        !commit(WORDS("QUEUE", "PUT", NAME, "x", "ID", NAME, "ATTEMPTS", "1", "TIMEOUT", LIMIT_MS)) ||
        !commit(WORDS("SESSION", "OPEN", "TTL", LIMIT_MS, "NAME", NAME)))
        return false;
    int64_t session = number_before(NAME, "SESSION LIST");
    return session > 0 && commit(WORDS("QUEUE", "TAKE", NAME, digits((uint64_t)session))) && job_is("active");
}

static bool job_is_dead_or_deposed(void)
{
    return !old_leader_leads() || job_is("dead");
}

/* There is no quorum for longer than the session and the timeout. The worker must still have its job afterwards. It
 * then stays silent, like one that has crashed, and must lose the attempt. */
void outage_during_attempt(void)
{
    if (!take_job())
        return;
    for (int i = 0; i < n_nodes; i++)
        for (int k = 0; k < i; k++)
            cut(i, k);
    world_run(world.now_us + OUTAGE_US, hooks);
    net_heal();
    if (!follow_new_leader())
        return;
    world_run(world.now_us + RECONNECT_US, hooks);
    if (old_leader_leads() && job_is("dead"))
        fail("an outage of the cluster has cost a job its attempt");
    expect(job_is_dead_or_deposed, "a silent worker still holds its job");
}

/* ---- The leader fails while unused queues are reclaimed ---- */

WRAPPED(job_names_count);

/* The queue "crowd" stands for the 10,000 queues that start the sweep, which would take too long to simulate. */
uint64_t __wrap_job_names_count(struct op_context *cx, enum job_kind kind)
{
    bool is_crowded =
        profile.scenarios && kind == JOB_KIND_QUEUE && jobs_record(cx, kind, bytes_of_text("crowd")) != NULL;
    return __real_job_names_count(cx, kind) + (is_crowded ? QUEUES_MAX_AT_LEVEL_3 : 0);
}

static bool has_queue(const char *name)
{
    return number_before(name, "QUEUE LIST") >= 0;
}

static bool has_first_id(void)
{
    return number_before("waiting", "QUEUE GET unused auto-1") >= 0;
}

/* The job workloads check the totals of their queues, which a sweep may reset. */
static bool start_sweep(void)
{
    return !profile.jobs && !has_queue("crowd") && !has_queue("unused") &&
           commit(WORDS("QUEUE", "PUT", "unused", "x")) && has_first_id() &&
           commit(WORDS("QUEUE", "CANCEL", "unused", "auto-1")) &&
           commit(WORDS("QUEUE", "REMOVE", "unused", "auto-1")) && commit(WORDS("QUEUE", "PUT", "crowd", "x")) &&
           commit(WORDS("QUEUE", "PAUSE", "on-hold"));
}

static bool is_swept_or_deposed(void)
{
    return !old_leader_leads() || !has_queue("unused");
}

void failover_during_sweep(void)
{
    if (!start_sweep())
        return;
    for (int i = 0; i < n_nodes; i++)
        if (i != scene.leader)
            cut(i, scene.leader);
    if (!follow_new_leader())
        return;
    expect(is_swept_or_deposed, "the new leader has not reclaimed an unused queue");
    if (!commit(WORDS("QUEUE", "PUT", "unused", "x")))
        return;
    if (!has_queue("crowd") || !has_queue("on-hold"))
        fail("the sweep has deleted a queue that is in use");
    if (has_first_id())
        fail("a reclaimed queue has generated the same job ID again");
}
