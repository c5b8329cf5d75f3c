/* zone_watch.c - a walk visits a bounded number of schedules for each tick, and proposes at most one entry for them. If
 * that entry is lost, the next walk finds the differences again. */
#include "node/server/cluster/cluster_internal.h"
#include "store/records/job_time.h"
#include "store/schedules/schedule_zone.h"
#include "store/store_inspect.h"
#include <stdio.h>
#include <stdlib.h>

#define PAUSE_MS 3000 /* Between two walks. */
#define SCHEDULES_A_STEP 200
#define FILES_A_STEP 10
#define HISTORY_DAYS 400 /* The slots since a schedule's last job need their offsets too. */
#define COMPARED_DAYS 3650
#define SET_LISTED_MAX (COMMAND_NUMS_MAX - JOB_NUMS - ZONE_NUMS - 1) /* The single changes that fit SCHEDULE SET. */

struct known_zone {
    struct job_name name;
    bool is_found, is_logged;
    struct zone_edition edition;
};

struct step {
    struct cluster *cluster;
    struct buf batch;
    uint32_t n_commands;
};

static void log_zone(struct cluster *c, int level, struct bytes name, const char *what)
{
    char text[512];
    snprintf(text, sizeof text, "time zone '%.*s' %s", SHOW(name), what);
    for (char *at = text; *at != '\0'; at++)
        if (*at < ' ' || *at > '~') /* An import may hold any name. */
            *at = '?';
    c->owner.log(c->owner.ctx, level, text);
}

/* NULL: out of memory. */
static struct known_zone *know_zone(struct cluster *c, struct op_context *cx, struct bytes name)
{
    struct zone_watch *w = &c->zone_watch;
    for (size_t i = 0; i < w->n_zones; i++)
        if (bytes_equal(name, job_name_bytes(&w->zones[i].name)))
            return &w->zones[i];
    if (!vec_reserve(&w->zones, &w->zones_cap, w->n_zones + 1))
        return NULL;
    struct known_zone *z = &w->zones[w->n_zones++];
    int64_t from_s = jobs_time_ms(cx) / 1000 - (int64_t)HISTORY_DAYS * CALENDAR_DAY_S;
    *z = (struct known_zone){0};
    job_name_set(&z->name, name);
    z->is_found = c->owner.find_zone(c->owner.ctx, name, from_s, &z->edition);
    if (!z->is_found && !w->has_warned)
        log_zone(c, 1, name,
                 "is missing from this node's zone database, so its schedules keep their offsets; install tzdata");
    w->has_warned |= !z->is_found;
    return z;
}

/* Most updates only add past changes, drop old ones, or extend a list that was too short for all of them. */
static bool has_other_offsets(const struct zone *own, const struct zone *found, int64_t now_s)
{
    int64_t end_s = own->n_listed >= SET_LISTED_MAX ? own->listed[own->n_listed - 1].until_s : 0;
    return !zone_agrees(own, found, now_s, end_s > now_s ? end_s : now_s + (int64_t)COMPARED_DAYS * CALENDAR_DAY_S);
}

static void visit(struct step *step, struct op_context *cx, struct bytes name)
{
    struct schedule s;
    if (!schedule_load(cx, name, &s) || bytes_is_word(schedule_text(&s, SCHEDULE_ZONE), "UTC"))
        return;
    struct known_zone *z = know_zone(step->cluster, cx, schedule_text(&s, SCHEDULE_ZONE));
    if (z == NULL || !z->is_found || !schedule_zone_is_stale(&s, &z->edition))
        return;
    if (!z->is_logged && (z->is_logged = has_other_offsets(&s.zone, &z->edition.zone, jobs_time_ms(cx) / 1000)))
        log_zone(step->cluster, 2, job_name_bytes(&z->name),
                 "has other offsets in the zone database; updating its schedules");
    schedule_zone_encode(&s, &z->edition, &step->batch);
    step->n_commands++;
}

static void advance(struct op_context *cx, void *ctx)
{
    struct step *step = ctx;
    struct zone_watch *w = &step->cluster->zone_watch;
    size_t zones_max = w->n_zones + FILES_A_STEP;
    if (job_time_is_provisional(cx))
        return;
    for (int i = 0; i < SCHEDULES_A_STEP && w->n_zones < zones_max; i++) {
        struct job_key next = {0};
        job_key_add(&next, bytes_at(w->name, w->name_len));
        job_key_add_number(&next, 0, 1); /* The least name after it. */
        w->name_len = job_names_seek(cx, JOB_KIND_SCHEDULE, job_key_bytes(&next), &next) ? next.len : 0;
        if (w->name_len == 0)
            return;
        memcpy(w->name, next.base, next.len);
        visit(step, cx, job_key_bytes(&next));
    }
}

void zone_watch_tick(struct cluster *c)
{
    struct zone_watch *w = &c->zone_watch;
    struct step step = {.cluster = c};
    if (c->damaged || !replica_ready(c->replica) || !store_has_jobs(c->store) || cluster_now_ms(c) < w->next_ms ||
        store_applied(c->store) < w->proposed_index)
        return;
    batch_begin(&step.batch, 0, 0, 0);
    int rc = store_inspect(c->store, cluster_clock_ms(c), advance, &step);
    if (rc != 0)
        cluster_store_failed(c, rc);
    else if (step.n_commands > 0 && cluster_propose(c, &step.batch, step.n_commands))
        w->proposed_index = c->own_index;
    buf_release(&step.batch);
    if (w->name_len == 0) {
        w->n_zones = 0;
        w->next_ms = cluster_now_ms(c) + PAUSE_MS;
    }
}

void zone_watch_reset(struct zone_watch *w)
{
    free(w->zones);
    *w = (struct zone_watch){0};
}
