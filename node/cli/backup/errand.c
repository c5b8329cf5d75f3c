/* errand.c - a node that fails, or dies half-way, costs only time: the next one is asked. */
#include "node/cli/backup/errand.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/namespace.h"
#include "node/cli/base/operator.h"
#include "node/cli/backup/bare_state.h"
#include "node/cli/sql/database.h"
#include "node/cli/transfer/cleanup.h"
#include "store/text/number.h"
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define ERRAND_LOOK_MS 5000 /* For finding out who leads: a silent node is not waited for longer. */
#define ERRAND_AGAIN_MS 500

static const enum ctl_exit statuses[] = {
    [JOB_INPUT] = CTL_INPUT,     [JOB_OUTPUT] = CTL_OUTPUT,      [JOB_UNAVAILABLE] = CTL_UNAVAILABLE,
    [JOB_UNKNOWN] = CTL_UNKNOWN, [JOB_REFUSED] = CTL_REFUSED,    [JOB_BUSY] = CTL_REFUSED,
    [JOB_USAGE] = CTL_USAGE,     [JOB_LOCK_LOST] = CTL_LOCK_LOST};

static void on_progress(void *ctx, const char *text)
{
    struct errand *e = ctx;
    progress_say(&e->progress, "%s", text);
}

/* Also clears the line of progress, which a message must not continue. */
static struct errand *interrupt(struct job *job)
{
    struct errand *e = job->ctx;
    progress_end(&e->progress);
    return e;
}

static bool on_loss_foreseen(struct job *job, enum job_fault fault, const char *option, const char *message)
{
    return loss_foresee(statuses[fault], interrupt(job)->ctl.options, option, "%s", message) == CTL_OK;
}

static void on_loss(struct job *job, enum job_fault fault, const char *message)
{
    interrupt(job);
    loss_report(statuses[fault], "%s", message);
}

static void on_note(struct job *job, const char *message)
{
    interrupt(job);
    ctl_note("%s", message);
}

static const struct sink_reporter reporter = {on_loss_foreseen, on_loss, on_note};

void errand_begin(struct errand *e, const struct ctl *ctl)
{
    *e = (struct errand){.ctl = *ctl, .job = {.progress = on_progress, .ctx = e}};
    progress_begin(&e->progress);
}

static struct client *open_in(const struct errand *e, unsigned database, unsigned session_ttl_ms,
                              enum ctl_exit *ret_status)
{
    char number[12];
    struct command_line options = *e->ctl.options;
    snprintf(number, sizeof number, "%u", database);
    options.database = number;
    struct client *client = ctl_open(&(struct ctl){.options = &options}, session_ttl_ms, e->ctl.timeout_ms, ret_status);
    if (client != NULL)
        operator_sign(client);
    return client;
}

/* The connection is in database 0, because --database only selects keys. */
enum ctl_exit errand_connect(struct errand *e, unsigned session_ttl_ms)
{
    enum ctl_exit status = CTL_OK;
    if (!cleanup_start(&e->job))
        return ctl_say(CTL_OUTPUT, "%s", e->job.why);
    e->ctl.client = open_in(e, 0, session_ttl_ms, &status);
    if (e->ctl.client == NULL)
        cleanup_stop();
    return status;
}

enum ctl_exit errand_start(struct errand *e, const struct ctl *ctl, unsigned session_ttl_ms, struct sink *ret)
{
    const struct command_line *o = ctl->options;
    int64_t database = -1;
    if (o->database != NULL &&
        (!number_read_int(o->database, strlen(o->database), &database) || database < 0 || database >= DATABASES))
        return ctl_say(CTL_USAGE, "invalid value '%s' for --database: expected an integer from 0 to %d", o->database,
                       DATABASES - 1);
    errand_begin(e, ctl);
    *ret = (struct sink){.job = &e->job,
                         .reporter = &reporter,
                         .prefix = option_text(o, "prefix"),
                         .match = option_text(o, "match"),
                         .database = (int)database,
                         .skips = option_given(o, "skip"),
                         .wants_only_users = option_given(o, "only-users")};
    e->pattern = ret->match != NULL ? ret->match : namespace_pattern(ret->prefix != NULL ? ret->prefix : "", "*");
    if (!option_given(o, "backup"))
        return errand_connect(e, session_ttl_ms);
    return cleanup_start(&e->job) ? CTL_OK : ctl_say(CTL_OUTPUT, "%s", e->job.why);
}

struct client *errand_open_database(const struct errand *e, unsigned database)
{
    return open_in(e, database, 0, &(enum ctl_exit){CTL_OK});
}

/* ---- From which node ---- */

/* The lower, the sooner it is asked. A leader has more to do than others, but is better than one that lags. */
static int64_t rank_of(const struct report_node *n)
{
    if (n->leader_id == n->id)
        return REPORT_LAG_WORTH_TELLING;
    return n->lag + (n->leader_id == 0 || n->healing != 0 || n->short_of_disk ? 2 * REPORT_LAG_WORTH_TELLING : 0);
}

static int by_rank(const void *a, const void *b)
{
    int64_t x = rank_of(*(const struct report_node *const *)a), y = rank_of(*(const struct report_node *const *)b);
    return (x > y) - (x < y);
}

/* 0: it has failed. */
static size_t list_sources(struct errand *e, const struct report_node *ret[CLIENT_NODES_MAX])
{
    struct ctl quick = e->ctl;
    size_t n = 0;
    quick.timeout_ms = quick.timeout_ms < ERRAND_LOOK_MS ? quick.timeout_ms : ERRAND_LOOK_MS;
    if (report_gather(&quick, &e->report) != 0)
        job_fail(&e->job, JOB_OUTPUT, "out of memory");
    for (const struct report_node *node = e->report.nodes; node < e->report.nodes + e->report.n_nodes; node++) {
        for (size_t i = 0; node->up && i < n && e->job.fault == JOB_FINE; i++)
            if (!report_same_cluster(node, ret[i]))
                job_fail(&e->job, JOB_REFUSED, "%s and %s belong to different clusters", ret[i]->address,
                         node->address);
        if (node->up)
            ret[n++] = node;
    }
    if (n == 0)
        job_fail(&e->job, e->report.is_denied ? JOB_REFUSED : JOB_UNAVAILABLE, "no node is available: %s %s",
                 e->report.nodes[0].address, e->report.nodes[0].why);
    qsort(ret, n, sizeof *ret, by_rank);
    return e->job.fault == JOB_FINE ? n : 0;
}

static bool fetch_from(struct errand *e, const struct report_node *node, struct draft *into)
{
    struct fetch f = {.client = e->ctl.client,
                      .pattern = e->pattern,
                      .timeout_ms = e->ctl.timeout_ms,
                      .may_be_stale = option_given(e->ctl.options, "force") && !e->report.serves,
                      .into = into};
    while (strcmp(client_node_name(f.client, f.node), node->address) != 0)
        f.node++;
    if (e->job.fault != JOB_FINE && e->job.fault != JOB_BUSY) {
        progress_end(&e->progress);
        ctl_note("%s; trying %s", e->job.why, node->address);
    }
    e->job.fault = JOB_FINE;
    bool ok = fetch_backup(&e->job, &f);
    e->from = node->address;
    e->info = f.info;
    return ok;
}

bool errand_fetch(struct errand *e, struct draft *into)
{
    const struct report_node *sources[CLIENT_NODES_MAX];
    size_t n = list_sources(e, sources);
    bool is_busy = true;
    for (unsigned waited_ms = 0; is_busy && waited_ms <= e->ctl.timeout_ms; waited_ms += ERRAND_AGAIN_MS) {
        poll(NULL, 0, waited_ms > 0 ? ERRAND_AGAIN_MS : 0);
        is_busy = n > 0;
        for (size_t i = 0; i < n && e->job.fault != JOB_OUTPUT; i++) {
            if (fetch_from(e, sources[i], into))
                return true;
            is_busy = is_busy && e->job.fault == JOB_BUSY;
        }
    }
    if (n > 0 && !e->report.serves && !option_given(e->ctl.options, "force"))
        ctl_note(
            "the cluster is unavailable; 'holdfast backup --force' copies a node's local state, which may be stale");
    return false;
}

bool errand_verify(struct errand *e, const char *path)
{
    char error[256];
    if (sql_database_is_ours(path))
        return job_fail(&e->job, JOB_INPUT, "%s is from 'export --sqlite' and is not a backup: open it with sqlite3",
                        path);
    if (!bare_state_is_current(e->ctl.server, path, error) || copy_look(path, true, error, &e->info) != 0)
        return job_fail(&e->job, JOB_INPUT, "%s: %s", path, error);
    if (e->info.made_s != 0 || bare_state_is_in_place(path))
        return true;
    progress_end(&e->progress);
    return loss_foresee(CTL_INPUT, e->ctl.options, "accept-loss",
                        "%s was not made by 'holdfast backup', and may lack recent writes: if the node's data "
                        "directory still exists, use 'holdfast recover' on it",
                        path) == CTL_OK ||
           job_fail_reported(&e->job, JOB_INPUT);
}

enum ctl_exit errand_end(struct errand *e)
{
    cleanup_stop();
    progress_end(&e->progress);
    report_release(&e->report);
    client_close(e->ctl.client);
    if (e->job.fault == JOB_FINE)
        return CTL_OK;
    return e->job.why[0] == '\0' ? statuses[e->job.fault] : ctl_say(statuses[e->job.fault], "%s", e->job.why);
}
