/* scenarios_jobs.c - a healthy worker holds a job through a failure of the cluster. */
#include "tests/sim/scenarios/scenarios_internal.h"
#include "tests/sim/checks.h"
#include "tests/sim/clients.h"
#include "tests/sim/net.h"
#include "tests/sim/words.h"
#include <string.h>

#define NAME "outage"   /* Of the session, the queue and the job. */
#define LIMIT_MS "1500" /* The session's TTL, and the job's timeout. */
#define OUTAGE_US 1800000
#define RECONNECT_US 200000 /* The worker needs this long to reach the new leader. */

static bool is_applied_or_deposed(void)
{
    return !old_leader_leads() || store_applied(nodes[scene.leader].cluster.store) >= scene.index;
}

/* Commits a command as the leader's own. False: the leader has changed. */
static bool commit(size_t n, const char *const *words)
{
    struct buf buf = {0};
    batch_begin(&buf, 0, 0, 0);
    words_node = scene.leader;
    words_encode(&buf, n, words);
    batch_set_count(buf.base, 1);
    struct blob *blob = blob_own(buf.base, buf.len);
    bool is_proposed = old_leader_leads() && replica_propose(replica_at(scene.leader), &blob, 1) == 0;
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
static int64_t number_before(const char *text, size_t n, const char *const *words)
{
    struct outcome o;
    size_t len, used;
    int64_t number = 0;
    const uint8_t *at = state_outcomes(scene.leader, n, words, &len);
    for (; len > 0 && (used = outcome_next(at, len, &o)) > 0; at += used, len -= used) {
        if (o.tag == OUTCOME_BULK && bytes_equal(bytes_at(o.bytes, o.len), bytes_of_text(text)))
            return number;
        number = o.tag == OUTCOME_INT ? o.n : number;
    }
    return -1;
}

static bool job_is(const char *state)
{
    return number_before(state, WORDS("QUEUE", "GET", NAME, NAME)) >= 0;
}

static bool take_job(void)
{
    if (store_level(nodes[scene.leader].cluster.store) < LEVEL_FOURTH ||
        number_before(NAME, WORDS("SESSION", "LIST")) >= 0 || !commit(WORDS("QUEUE", "DELETE", NAME, "FORCE")) ||
        !commit(WORDS("QUEUE", "PUT", NAME, "x", "ID", NAME, "ATTEMPTS", "1", "TIMEOUT", LIMIT_MS)) ||
        !commit(WORDS("SESSION", "OPEN", "TTL", LIMIT_MS, "NAME", NAME)))
        return false;
    int64_t session = number_before(NAME, WORDS("SESSION", "LIST"));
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
    if (!await(has_new_leader))
        return;
    scene.leader = nodes_leader();
    scene.term = replica_term(replica_at(scene.leader));
    world_run(world.now_us + RECONNECT_US, hooks);
    if (old_leader_leads() && job_is("dead"))
        fail("an outage of the cluster has cost a job its attempt");
    expect(job_is_dead_or_deposed, "a silent worker still holds its job");
}
