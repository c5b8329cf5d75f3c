/* schedule_probes.c - release n puts the zone n seconds east of UTC, so the next slot of a daily schedule shows which
 * release the schedule follows. */
#include "tests/sim/workloads/schedule_probes.h"
#include "store/text/calendar.h"

#define ZONE_NAME "Sim/Zone"
#define RELEASE_EVERY_US 4000000
#define RELEASES_BEHIND 10 /* Each node is so many releases behind the next one, until the cluster is calm. */
#define LAST_RELEASE 3000

enum kind { IMPORT = PROBE_KINDS_FROM, SET, CHANGE, GET, PAUSE };

static struct state {
    bool has_zoned, has_manual, is_paused;
    uint64_t release; /* The latest that a client has seen. */
} probes;

void schedule_probes_begin(void)
{
    probes = (struct state){0};
}

bool schedule_probes_find_zone(int node, struct bytes name, struct zone_edition *ret)
{
    int64_t release = (int64_t)(world.now_us / RELEASE_EVERY_US) + 1 + node * RELEASES_BEHIND;
    if (workers_are_calm() || release > LAST_RELEASE)
        release = LAST_RELEASE;
    *ret = (struct zone_edition){.zone.to_standard.offset_s = (int32_t)release, .release = release};
    return bytes_is_word(name, ZONE_NAME);
}

/* Sends a subcommand of QUEUE for the oldest job of a state. */
static void plan_for_job(struct worker *w, const char *subcommand, const char *state)
{
    worker_command(w,
                   "EVAL local\tjob=redis.call('QUEUE','JOBS',KEYS[1],'STATE',ARGV[2],'COUNT',1,'BRIEF')[2][1]or{};"
                   "for\ti=1,#job,2\tdo\tif\tjob[i]=='id'then\treturn\tredis.call('QUEUE',ARGV[1],KEYS[1],job[i+1])"
                   "end\tend 1 manual %s %s",
                   subcommand, state);
}

static void plan_change(struct worker *w)
{
    uint64_t at = below(CHANCE_CLIENTS, 4);
    w->call.kind = CHANGE;
    if (at == 0)
        worker_command(w, "SCHEDULE RUN manual");
    else if (at == 1)
        plan_for_job(w, "RETRY", "canceled");
    else
        plan_for_job(w, "CANCEL", "waiting");
}

void schedule_probes_plan(struct worker *w)
{
    struct call *call = &w->call;
    if (probes.is_paused && probes.release == LAST_RELEASE)
        return;
    if (!probes.has_zoned) {
        call->kind = IMPORT; /* SCHEDULE SET would need this host's zone database. */
        worker_command(w, "IMPORTJOBS KEEP schedule 0 5 name zoned cron @daily queue zoned zone " ZONE_NAME
                          " zone_rule STD0");
    } else if (!probes.has_manual) {
        call->kind = SET;
        worker_command(w, "SCHEDULE SET manual @every\t2s manual NOOVERLAP");
    } else if (workers_are_calm() && !probes.is_paused) {
        call->kind = PAUSE;
        worker_command(w, "SCHEDULE PAUSE manual");
    } else if (workers_are_calm() || percent(CHANCE_CLIENTS, 35)) {
        call->kind = GET;
        call->is_read = true;
        call->number = probes.release;
        worker_command(w, "SCHEDULE GET zoned");
        worker_command(w, "QUEUE INFO manual");
    } else {
        plan_change(w);
    }
}

static void judge_get(const struct call *call, struct response r)
{
    struct response info = response_at(r, 1);
    uint64_t next_s = response_field_number(response_at(r, 0), "next-at") / 1000;
    uint64_t release = (CALENDAR_DAY_S - next_s % CALENDAR_DAY_S) % CALENDAR_DAY_S;
    if (release < call->number)
        fail("schedule: the zone has gone back from release %llu to %llu", (unsigned long long)call->number,
             (unsigned long long)release);
    probes.release = release > probes.release ? release : probes.release;
    if (!response_is_nil(info) && response_field_number(info, "waiting") > 1)
        fail("schedule: a job that was run by hand or retried overlaps another job of its schedule");
}

void schedule_probes_judge(const struct call *call, struct response r)
{
    if (call->kind == CHANGE && response_is_error(r, "REFUSED"))
        return;
    call_expect_success(call, r);
    if (call->kind == GET)
        judge_get(call, r);
    probes.has_zoned |= call->kind == IMPORT;
    probes.has_manual |= call->kind == SET;
    probes.is_paused |= call->kind == PAUSE;
}

const char *schedule_probes_unfinished(void)
{
    bool is_done = probes.is_paused && probes.release == LAST_RELEASE;
    return is_done ? NULL : "a schedule has not followed the last release of its zone";
}
