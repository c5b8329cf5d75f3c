/* job_notes.c - `INFO jobs` is cheap, but counts the jobs of all users. So it only selects the listings to fetch. The
 * names and their numbers come from the LIST commands, which return what the user may read. */
#include "node/cli/cluster/job_notes.h"
#include "node/cli/base/grace.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/view.h"
#include "node/client/fields.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#define PAGE "1000"
#define PAGES_MAX 10
#define NAME_SHOWN_MAX 100
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.:/@+,="
#define UNTAKEN_MS 30000 /* A worker that is merely restarting takes a job sooner. */

enum listing { QUEUES, STOPPED_RUNS, IDLE_RUNS, RUNNING_RUNS, SCHEDULES, N_LISTINGS };

static const struct {
    const char *command, *state;
    const char *plural; /* For the note about an incomplete listing. */
    const char *cli;    /* The CLI command that prints the listing. */
} listings[N_LISTINGS] = {
    [QUEUES] = {"QUEUE", NULL, "queues", "queue list"},
    [STOPPED_RUNS] = {"WORKFLOW", "stopped", "stopped workflow runs", "workflow list --state stopped"},
    [IDLE_RUNS] = {"WORKFLOW", "idle", "idle workflow runs", "workflow list --state idle"},
    [RUNNING_RUNS] = {"WORKFLOW", "running", "running workflow runs", "workflow list --state running"},
    [SCHEDULES] = {"SCHEDULE", NULL, "schedules", "schedule list"},
};

/* ---- The kinds of notes. Each function returns how many things of a listed entry need attention. ---- */

static int64_t dead_jobs(const struct resp_value *queue)
{
    return view_int(queue, "dead");
}

static int64_t untaken_jobs(const struct resp_value *queue)
{
    bool is_idle = view_int(queue, "paused") == 0 && view_int(queue, "active") == 0;
    return is_idle && view_int(queue, "oldest") >= UNTAKEN_MS ? view_int(queue, "waiting") : 0;
}

static bool awaits_resume(const struct resp_value *entry)
{
    return strcmp(view_text(entry, "paused-by"), "recovery") == 0;
}

static int64_t paused_jobs(const struct resp_value *queue)
{
    return view_int(queue, "paused") != 0 && !awaits_resume(queue) ? view_int(queue, "waiting") : 0;
}

static int64_t has_bug(const struct resp_value *run)
{
    return view_int(run, "bug") != 0;
}

static int64_t needs_person(const struct resp_value *run)
{
    return !has_bug(run);
}

static int64_t is_deadlocked(const struct resp_value *run)
{
    return view_int(run, "deadlock") != 0;
}

static int64_t is_blocked(const struct resp_value *schedule)
{
    return view_field(schedule, "error") != NULL;
}

static int64_t is_overdue(const struct resp_value *schedule)
{
    return !is_blocked(schedule) && view_field(schedule, "overdue-at") != NULL;
}

static const struct kind {
    enum listing listing;
    int64_t (*count)(const struct resp_value *entry);
    const char *one, *many; /* These follow the count. */
    const char *advice, *cli, *cli_options;
    const char *remark; /* It follows the command. */
} kinds[] = {
    {QUEUES, dead_jobs, "job is dead", "jobs are dead", "see the errors with", "queue jobs", " --dead"},
    {QUEUES, untaken_jobs, "job is waiting, and no job is active,", "jobs are waiting, and no job is active,",
     "check that a worker runs, and see", "queue show", ""},
    {QUEUES, paused_jobs, "job is held by a pause", "jobs are held by a pause", "to continue, run", "queue resume", "",
     " as a user that may change the queue"},
    {STOPPED_RUNS, has_bug, "workflow run has stopped because of a bug", "workflow runs have stopped because of a bug",
     "see", "workflow show", "", ", and correct the code"},
    {STOPPED_RUNS, needs_person, "workflow run has stopped and needs a person",
     "workflow runs have stopped and need a person", "see", "workflow show", ""},
    {IDLE_RUNS, is_deadlocked, "workflow run is in a deadlock", "workflow runs are in a deadlock", "see",
     "workflow show", ""},
    {RUNNING_RUNS, is_deadlocked, "running workflow run is in a deadlock", "running workflow runs are in a deadlock",
     "see", "workflow show", ""},
    {SCHEDULES, is_blocked, "schedule is blocked and cannot put its job",
     "schedules are blocked and cannot put their jobs", "see", "schedule show", ""},
    {SCHEDULES, is_overdue, "schedule is overdue", "schedules are overdue", "see", "schedule show", ""},
};
#define N_KINDS countof(kinds)

/* ---- Counting ---- */

struct tally {
    int64_t n_things, n_entries;
    char name[NAME_SHOWN_MAX + 1]; /* Of the last entry. Empty if the name would need quoting or escaping. */
};

static void tally_entry(struct tally *t, const struct resp_value *entry, int64_t n_things)
{
    const struct resp_value *name = view_field(entry, "name");
    if (n_things <= 0 || n_things > INT64_MAX - t->n_things)
        return;
    t->n_things += n_things;
    t->n_entries++;
    bool is_plain = name != NULL && name->bytes != NULL && name->len <= NAME_SHOWN_MAX && name->bytes[0] != '-' &&
                    strspn(name->bytes, NAME_CHARACTERS) == name->len;
    snprintf(t->name, sizeof t->name, "%s", is_plain ? name->bytes : "");
}

/* Returns NULL unless the reply is a page. */
static struct resp_value *fetch_page(const struct ctl *ctl, const char *address, enum listing listing, const char *from)
{
    const char *argv[8] = {listings[listing].command, "LIST", "COUNT", PAGE};
    struct ask ask = {.address = address};
    int argc = 4;
    if (listings[listing].state != NULL) {
        argv[argc++] = "STATE";
        argv[argc++] = listings[listing].state;
    }
    if (from != NULL) {
        argv[argc++] = "FROM";
        argv[argc++] = from;
    }
    ask_all(ctl, &ask, 1, argc, argv);
    if (ask.reply != NULL && ask.reply->type == RESP_ARRAY && ask.reply->n == 2 &&
        ask.reply->parts[1].type == RESP_ARRAY)
        return ask.reply;
    ask_release(&ask, 1);
    return NULL;
}

/* Returns false if the listing continues beyond the pages that were read. */
static bool tally_listing(const struct ctl *ctl, const char *address, enum listing listing, struct tally *tallies)
{
    struct resp_value *page = fetch_page(ctl, address, listing, NULL);
    bool has_more = false;
    for (int n_pages = 1; page != NULL; n_pages++) {
        const struct resp_value *from = &page->parts[0], *entries = &page->parts[1];
        for (int64_t i = 0; i < entries->n; i++)
            for (size_t k = 0; k < N_KINDS; k++)
                if (kinds[k].listing == listing)
                    tally_entry(&tallies[k], &entries->parts[i], kinds[k].count(&entries->parts[i]));
        has_more = from->type == RESP_BULK;
        bool continues = has_more && n_pages < PAGES_MAX && strlen(from->bytes) == from->len;
        struct resp_value *next = continues ? fetch_page(ctl, address, listing, from->bytes) : NULL;
        resp_value_free(page);
        page = next;
    }
    return !has_more;
}

/* ---- The notes ---- */

static void add_note(struct report *r, const struct kind *kind, const struct tally *t)
{
    char where[NAME_SHOWN_MAX + 40] = "";
    bool is_named = t->n_entries == 1 && t->name[0] != '\0';
    if (kind->listing == QUEUES && is_named)
        snprintf(where, sizeof where, " in the queue %s", t->name);
    else if (kind->listing == QUEUES)
        snprintf(where, sizeof where, " in %" PRId64 " queue%s", t->n_entries, t->n_entries == 1 ? "" : "s");
    report_find(r, FINDING_NOTE, "%" PRId64 " %s%s", t->n_things, t->n_things == 1 ? kind->one : kind->many, where);
    const char *remark = kind->remark != NULL ? kind->remark : "";
    if (is_named)
        report_advise(r, "%s 'holdfast %s %s%s%s'%s", kind->advice, kind->cli, t->name, kind->cli_options,
                      namespace_opt_out(), remark);
    else
        report_advise(r, "run 'holdfast %s%s', then 'holdfast %s NAME%s%s'%s", listings[kind->listing].cli,
                      namespace_opt_out(), kind->cli, kind->cli_options, namespace_opt_out(), remark);
}

/* `part` is one of the ",name=" in the field `jobs`. */
static int64_t queue_number(const char *info, const char *part)
{
    char line[1024];
    const char *at = fields_copy(info, "jobs", line, sizeof line) ? strstr(line, part) : NULL;
    return at != NULL ? strtoll(at + strlen(part), NULL, 10) : 0;
}

static bool may_have_notes(const struct report_node *node, const char *info, enum listing listing)
{
    if (listing == QUEUES)
        return queue_number(info, ",dead=") > 0 || queue_number(info, ",backlog_age_ms=") >= UNTAKEN_MS ||
               queue_number(info, ",waiting=") > queue_number(info, ",backlog=");
    if (listing == SCHEDULES)
        return fields_int(info, "schedules_blocked") > 0 || fields_int(info, "schedules_overdue") > 0;
    if (listing == IDLE_RUNS || listing == RUNNING_RUNS) /* A deadlock needs two locks. */
        return fields_int(node->info->bytes, "active_locks") > 1 &&
               fields_int(info, listing == IDLE_RUNS ? "workflows_idle" : "workflows_running") > 0;
    return fields_int(info, "workflows_stopped") > 0;
}

static void add_notes(const struct ctl *ctl, struct report *r, const char *address, enum listing listing)
{
    struct tally tallies[N_KINDS] = {{0}};
    bool is_complete = tally_listing(ctl, address, listing, tallies);
    for (size_t k = 0; k < N_KINDS; k++)
        if (tallies[k].n_things > 0)
            add_note(r, &kinds[k], &tallies[k]);
    if (!is_complete)
        report_find(r, FINDING_NOTE, "only the first %s were examined; for all of them, run 'holdfast %s'",
                    listings[listing].plural, listings[listing].cli);
}

/* Prefers the leader. Returns NULL if the cluster cannot serve a listing. */
static const struct report_node *choose_node(const struct report *r)
{
    for (int i = 0; r->serves && i < r->n_nodes; i++)
        if (r->leader >= 0 ? i == r->leader : r->nodes[i].up && r->nodes[i].leader_id == r->followed_id)
            return &r->nodes[i];
    return NULL;
}

static void note_grace_period(const struct ctl *ctl, struct report *r, const char *address)
{
    struct ask lock = {.address = address};
    ask_all(ctl, &lock, 1, countof(grace_request), grace_request);
    if (grace_left_s(lock.reply) > 0) {
        report_find(r, FINDING_NOTE, "the recovered cluster grants no lock for another %" PRId64 " s",
                    grace_left_s(lock.reply));
        report_advise(r, "if all old clients are stopped, run 'holdfast lock break " LOCK_RECOVERY_NAME "%s'",
                      namespace_opt_out());
    }
    ask_release(&lock, 1);
}

void job_notes_add(const struct ctl *ctl, struct report *r)
{
    const struct report_node *node = choose_node(r);
    if (node == NULL)
        return;
    note_grace_period(ctl, r, node->address);
    struct ask info = {.address = node->address};
    ask_all(ctl, &info, 1, 2, (const char *const[]){"INFO", "jobs"});
    bool has_info = info.reply != NULL && info.reply->bytes != NULL;
    if (has_info)
        report_note_paused(r, fields_int(info.reply->bytes, "paused_by_recovery"), namespace_opt_out());
    for (enum listing listing = 0; listing < N_LISTINGS; listing++)
        if (has_info && may_have_notes(node, info.reply->bytes, listing))
            add_notes(ctl, r, node->address, listing);
    ask_release(&info, 1);
}
