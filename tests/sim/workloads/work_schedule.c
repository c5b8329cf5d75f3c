/* work_schedule.c - schedules and SCHEDULE DUE, while leaders change and wall clocks jump (wall.h). Workers complete
 * each job, count its slot in the hash "fired:SCHEDULE", and remove the job, so that its ID hides no second job.
 *   - No slot gets two jobs, or a job before its time.
 *   - Every slot gets a job, unless MISSED or NOOVERLAP forbids it. Then it gets none, and is counted.
 *   - SCHEDULE DUE follows the rule of the feature level at which its latest claim was made.
 *   - The cluster's time follows the majority of the wall clocks.
 * schedule_probes.h and import_probes.h add the remaining ops. */
#include "tests/sim/checks.h"
#include "tests/sim/wall.h"
#include "tests/sim/workloads/import_probes.h"
#include "tests/sim/workloads/schedule_probes.h"
#include <stdcountof.h>

#define COORDINATORS 4
#define LATE_S_MAX 60
#define MISSED_ALL_MAX 100
#define UNNOTICED_S_MAX 30 /* So long the cluster's time may run on before it follows a jump. */
#define TIME_ERROR_MS_MAX 3000
#define DRIFT_MS_MAX 90000 /* While too few correct clocks are reachable to adjust the time. */
#define JOBS_TO_SETTLE 6   /* When so many are done, a leader has confirmed the cluster's time. */

enum kind { SET, GET, PAUSE, RESUME, DUE, TAKE, COMPLETE };

static const struct definition {
    const char *cron, *options;
    uint64_t period_s;
    uint64_t missed_kept; /* So many of the latest missed slots get a job. */
    bool is_alone;        /* It has NOOVERLAP, and the queue q1 for itself. */
    bool is_toggled;      /* It is paused and resumed. */
} definitions[] = {
    {"*\t*\t*\t*\t*\t*", "MISSED skip", .period_s = 1},
    {"*/3\t*\t*\t*\t*\t*", "MISSED all", .period_s = 3, .missed_kept = MISSED_ALL_MAX},
    {"*/2\t*\t*\t*\t*\t*", "MISSED last", .period_s = 2}, /* A later slot is always due as well. */
    {"*/5\t*\t*\t*\t*", "MISSED last", .period_s = 300, .missed_kept = 1},
    {"*/5\t*\t*\t*\t*", "MISSED skip", .period_s = 300},
    {"*\t*\t*\t*\t*\t*", "NOOVERLAP DELAY 700", .period_s = 1, .is_alone = true},
    {"*/2\t*\t*\t*\t*\t*", "MISSED skip", .period_s = 2, .is_toggled = true},
};
#define SCHEDULES countof(definitions)

static struct state {
    struct progress {
        bool exists;
        uint64_t first_s, end_s; /* Its next slot, early in the run and at the end. 0: not known. */
        uint64_t paused;         /* When its final pause was acknowledged. */
    } schedules[SCHEDULES];
    struct slot_job {
        size_t lease, schedule;
        uint64_t slot_s, token; /* Token 0: the worker has no job. */
    } held[CLIENTS];
    bool is_drained[2];
    uint64_t calm_s; /* The wall clock when the cluster was calm. */
    uint64_t completed;
    unsigned level; /* The highest that a node has had. */
} all;

static void begin(void)
{
    workers_begin();
    schedule_probes_begin();
    import_probes_begin();
    memset(&all, 0, sizeof all);
    wall.holds_jump = workload_runs(&work_schedule);
}

/* ---- Calls ---- */

/* The cluster has at least this feature level. */
static unsigned known_level(void)
{
    for (int i = 0; i < profile.n_nodes; i++)
        if (node_is_open(&nodes[i]) && store_level(nodes[i].cluster->store) > all.level)
            all.level = store_level(nodes[i].cluster->store);
    return all.level;
}

/* The script keeps its own record of the calls, and reads the replicated clock from a TTL. It returns the reply of
 * SCHEDULE DUE, the period, the period and the least level of the latest claim, and the times since that claim and
 * since the latest call. The first name of each period is polled, and the others get few calls. */
static void plan_due(struct worker *w)
{
    unsigned period_ms = percent(CHANCE_CLIENTS, 50) ? 1000 : 3000, early_ms = period_ms / 10;
    unsigned name = percent(CHANCE_CLIENTS, 60) ? 0 : 1 + (unsigned)below(CHANCE_CLIENTS, 4);
    w->call.kind = DUE;
    w->call.number = period_ms;
    worker_command(w,
                   "EVAL local\tk,call=KEYS[1],redis.call;local\tnow=call('SCHEDULE','NOW');"
                   "local\tfunction\tget(f)return\ttonumber(call('HGET',k,f))or\t0\tend;"
                   "local\tfunction\tsince(f)return\tmath.max(now-get(f),ARGV[1]-call('PTTL',f))end;"
                   "local\tfunction\tmark(f)call('HSET',k,f,now);call('SET',f,0,'PX',ARGV[1])end;"
                   "local\tdue=call('SCHEDULE','DUE',k,ARGV[1],'EARLY',ARGV[2]);"
                   "local\tp=math.floor((now+ARGV[2])/ARGV[1]);"
                   "local\tr={due,p,get('p'),get('level'),since(k..':claimed'),since(k..':called')};"
                   "if\tdue==1\tthen\tcall('HSET',k,'p',p,'level',ARGV[3]);mark(k..':claimed')end;"
                   "mark(k..':called');return\tr 1 due%u:%u %u %u %u",
                   period_ms, name, period_ms, early_ms, known_level());
}

static void plan_coordinator(struct worker *w)
{
    size_t i = w->call.subject = below(CHANCE_CLIENTS, SCHEDULES);
    const struct definition *d = &definitions[i];
    unsigned at = workers_are_calm() ? 99 : (unsigned)below(CHANCE_CLIENTS, 100);
    if (all.schedules[i].paused != 0)
        return;
    if (!all.schedules[i].exists || at < 10) {
        w->call.kind = SET;
        worker_command(w, "SCHEDULE SET s%zu %s q%d ATTEMPTS 1000 %s", i, d->cron, d->is_alone, d->options);
    } else if (all.schedules[i].end_s != 0 || (d->is_toggled && at < 50)) {
        w->call.kind = at >= 20 && at < 50 ? RESUME : PAUSE;
        worker_command(w, "SCHEDULE %s s%zu", w->call.kind == PAUSE ? "PAUSE" : "RESUME", i);
    } else if (at < 40 && all.completed >= JOBS_TO_SETTLE) {
        plan_due(w);
    } else {
        w->call.kind = GET;
        w->call.is_read = true;
        w->call.number = all.completed >= JOBS_TO_SETTLE;
        worker_command(w, "SCHEDULE NOW");
        worker_command(w, "SCHEDULE GET s%zu", i);
        worker_command(w, "QUEUE INFO q1");
    }
}

static void plan_complete(struct worker *w, const struct slot_job *h)
{
    char job[64];
    snprintf(job, sizeof job, "q%d s%zu@%llu", definitions[h->schedule].is_alone, h->schedule,
             (unsigned long long)h->slot_s);
    w->call.kind = COMPLETE;
    w->call.is_repeatable = true;
    worker_command(w, "QUEUE GET %s BRIEF", job);
    worker_command(w, "HINCRBY fired:%zu %llu 1", h->schedule, (unsigned long long)h->slot_s);
    worker_command(w, "QUEUE COMPLETE %s %llu", job, (unsigned long long)h->token);
    worker_command(w, "QUEUE REMOVE %s", job);
}

static void plan(struct worker *w)
{
    struct slot_job *h = &all.held[w->client];
    if (all.calm_s == 0 && workers_are_calm())
        all.calm_s = wall_of_majority_ms() / 1000;
    if (w->client < COORDINATORS) {
        if (percent(CHANCE_CLIENTS, 40))
            schedule_probes_plan(w);
        else if (!workers_are_calm() && checks_feature_level() >= LEVEL_SEVENTH && percent(CHANCE_CLIENTS, 20))
            import_probes_plan(w);
        if (w->call.n_lines == 0)
            plan_coordinator(w);
    } else if (h->token == 0 || h->lease != w->lease) {
        w->call.kind = TAKE;
        w->call.subject = percent(CHANCE_CLIENTS, 15);
        w->call.wait_ms = 1 + workers_some_wait_ms() / 2;
        worker_command(w, "QUEUE TAKE q%zu %llu WAIT %llu%s", w->call.subject, (unsigned long long)w->session,
                       (unsigned long long)w->call.wait_ms, workers_were_draining(world.now_us) ? " UNTILEMPTY" : "");
    } else if (!worker_has_accident(w)) {
        plan_complete(w, h);
    }
}

/* ---- Replies ---- */

static void check_time(const struct call *call, uint64_t now_ms)
{
    uint64_t wall_ms = wall_of_majority_ms(), highest_ms = wall_highest_ms();
    uint64_t asked_ms = wall_ms - (world.now_us - call->began_us) / 1000;
    bool must_agree = workers_were_draining(call->began_us);
    bool may_lack_majority = wall.fault == WALL_ONE_WRONG && profile.minority_stays_down;
    uint64_t error_ms = may_lack_majority ? DRIFT_MS_MAX : TIME_ERROR_MS_MAX;
    if (now_ms > (must_agree ? wall_ms : highest_ms) + error_ms ||
        now_ms < asked_ms - (must_agree ? error_ms : (WALL_JUMP_S + UNNOTICED_S_MAX) * 1000))
        fail("schedule: the cluster's time differs by %lld ms from the majority of the wall clocks",
             (long long)(now_ms - wall_ms));
}

static void judge_get(const struct call *call, struct response r)
{
    struct progress *s = &all.schedules[call->subject];
    struct response info = response_at(r, 2);
    uint64_t now_ms = response_number(response_at(r, 0)), next_ms = response_field_number(response_at(r, 1), "next-at");
    if (!response_is_nil(info) && queue_info_unfinished(info) > 1)
        fail("schedule: two jobs of the schedule with NOOVERLAP are unfinished");
    if (call->number != 0)
        check_time(call, now_ms);
    if (s->first_s == 0 && (call->number != 0 || wall.fault != WALL_ONE_WRONG))
        s->first_s = next_ms / 1000;
    if (!workers_were_draining(call->began_us) || s->end_s != 0)
        return;
    if (next_ms + TIME_ERROR_MS_MAX < now_ms && !definitions[call->subject].is_toggled)
        fail("schedule: the next slot of schedule %zu has passed long ago", call->subject);
    s->end_s = (next_ms != 0 ? next_ms : now_ms) / 1000;
}

static void judge_due(const struct call *call, struct response r)
{
    bool is_due = response_number(response_at(r, 0)) == 1;
    uint64_t period = response_number(response_at(r, 1)), latest = response_number(response_at(r, 2));
    uint64_t claim_level = response_number(response_at(r, 3)), period_ms = call->number;
    uint64_t age_ms = response_number(response_at(r, 4)), pause_ms = response_number(response_at(r, 5));
    bool is_next = period > latest, is_early = age_ms >= period_ms - period_ms / 6 && pause_ms >= period_ms / 2;
    bool fits_level_6 = claim_level < LEVEL_SEVENTH && is_due == is_next;
    bool fits_level_7 = known_level() >= LEVEL_SEVENTH && is_due == (is_early || (is_next && age_ms >= period_ms / 2));
    if (!fits_level_6 && !fits_level_7)
        fail("schedule: SCHEDULE DUE returns %d in period %llu, %llu ms after a claim in period %llu", is_due,
             (unsigned long long)period, (unsigned long long)age_ms, (unsigned long long)latest);
    tally(is_due ? "schedule: periods claimed" : "schedule: calls not due", 1);
}

static bool were_all_paused(uint64_t moment)
{
    for (size_t i = 0; i < SCHEDULES; i++)
        if (all.schedules[i].paused == 0 || all.schedules[i].paused > moment)
            return false;
    return true;
}

static void judge_take(const struct worker *w, struct response r)
{
    char id[32];
    struct slot_job *h = &all.held[w->client];
    unsigned long long slot_s = 0;
    if (response_is_text(r, "EMPTY")) {
        all.is_drained[w->call.subject] = all.is_drained[w->call.subject] || were_all_paused(w->call.asked);
        return;
    }
    response_copy_text(response_field(r, "id"), id, sizeof id);
    if (sscanf(id, "s%zu@%llu", &h->schedule, &slot_s) != 2 || h->schedule >= SCHEDULES ||
        slot_s % definitions[h->schedule].period_s != 0)
        fail("schedule: the job '%s' belongs to no slot", id);
    *h = (struct slot_job){w->lease, h->schedule, slot_s, response_field_number(r, "token")};
}

static void judge_complete(struct slot_job *h, struct response r)
{
    h->token = 0;
    if (response_is_error(r, "STALETOKEN"))
        return;
    if (response_number(response_at(r, 1)) != 1)
        fail("schedule: slot %llu of schedule %zu has fired twice", (unsigned long long)h->slot_s, h->schedule);
    if (response_field_number(response_at(r, 0), "created-at") < h->slot_s * 1000)
        fail("schedule: slot %llu of schedule %zu has fired early", (unsigned long long)h->slot_s, h->schedule);
    tally("schedule: slots completed", 1);
    if (++all.completed == JOBS_TO_SETTLE)
        wall.holds_jump = false;
}

static void judge(struct worker *w, struct response r)
{
    const struct call *call = &w->call;
    struct progress *s = &all.schedules[call->subject];
    if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED) || response_is_nil(r))
        return;
    if (call->kind >= IMPORT_PROBE_KINDS_FROM)
        import_probes_judge(call, r);
    else if (call->kind >= PROBE_KINDS_FROM)
        schedule_probes_judge(call, r);
    else if (call->kind == COMPLETE)
        judge_complete(&all.held[w->client], r);
    else if (r.head.tag == OUTCOME_REFUSAL)
        call_expect_success(call, r);
    else if (call->kind == SET)
        s->exists = true;
    else if (call->kind == GET)
        judge_get(call, r);
    else if (call->kind == PAUSE && s->end_s != 0 && s->paused == 0)
        s->paused = clients_order();
    else if (call->kind == DUE)
        judge_due(call, r);
    else if (call->kind == TAKE)
        judge_take(w, r);
}

static void unanswered(struct worker *w)
{
    if (w->call.kind == TAKE)
        worker_drop_session(w); /* It may hold a job. */
}

/* ---- The end ---- */

/* The cluster has followed a jump at some time between the jump and the calm phase. */
static bool must_fire(const struct definition *d, uint64_t slot_s)
{
    if (wall.jumped_from_ms == 0)
        return true;
    if (wall.fault == WALL_JUMP_BACK)
        return slot_s > all.calm_s;
    return slot_s + d->missed_kept * d->period_s + LATE_S_MAX > all.calm_s;
}

static bool must_not_fire(const struct definition *d, uint64_t slot_s)
{
    uint64_t from_s = wall.jumped_from_ms / 1000;
    return wall.fault == WALL_JUMP && from_s != 0 && slot_s > from_s + UNNOTICED_S_MAX &&
           slot_s + d->missed_kept * d->period_s + LATE_S_MAX + 2 < from_s + WALL_JUMP_S;
}

static void check_slots(int node, size_t i, uint64_t counted_as_skipped)
{
    const struct definition *d = &definitions[i];
    uint64_t skipped = 0;
    for (uint64_t slot_s = all.schedules[i].first_s; slot_s < all.schedules[i].end_s; slot_s += d->period_s) {
        bool has_fired =
            !response_is_nil(response_of_state(node, "HGET fired:%zu %llu", i, (unsigned long long)slot_s));
        skipped += !has_fired;
        if (has_fired ? must_not_fire(d, slot_s) : must_fire(d, slot_s) && !d->is_alone)
            fail("schedule: on n%d, slot %llu of schedule %zu has %s, against its policy", node + 1,
                 (unsigned long long)slot_s, i, has_fired ? "fired" : "been skipped");
    }
    if (skipped > counted_as_skipped && wall.fault != WALL_JUMP_BACK)
        fail("schedule: on n%d, schedule %zu has skipped %llu slots, but counts %llu", node + 1, i,
             (unsigned long long)skipped, (unsigned long long)counted_as_skipped);
}

static void check_schedule(int node, size_t i)
{
    uint64_t fired = response_number(response_of_state(node, "HLEN fired:%zu", i));
    struct response r = response_of_state(node, "SCHEDULE GET s%zu", i);
    if (response_field_number(r, "total-put") != fired)
        fail("schedule: on n%d, schedule %zu has put %llu jobs for %llu slots", node + 1, i,
             (unsigned long long)response_field_number(r, "total-put"), (unsigned long long)fired);
    if (!definitions[i].is_toggled && all.schedules[i].first_s != 0)
        check_slots(node, i, response_field_number(r, "total-missed") + response_field_number(r, "total-overlapped"));
}

static void check_node(int node)
{
    for (size_t i = 0; i < SCHEDULES; i++)
        check_schedule(node, i);
}

static const char *unfinished(void)
{
    return all.is_drained[0] && all.is_drained[1] ? schedule_probes_unfinished()
                                                  : "the jobs of the schedules have not finished";
}

static const struct worker_workload hooks = {plan, judge, unanswered, unfinished};
const struct workload work_schedule = {"schedule", 1, begin, WORKER_CALLBACKS, check_node, .workers = &hooks};
