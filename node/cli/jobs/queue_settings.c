/* queue_settings.c - shows and changes the settings of a queue, and pauses and resumes it. */
#include "node/cli/jobs/queue.h"
#include "node/cli/jobs/queue_retention.h"
#include "node/cli/jobs/resume.h"
#include "store/codec/job_args.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <string.h>

static const struct setting {
    const char *name; /* As in QUEUE INFO. */
    const char *word; /* As in QUEUE CONFIG. */
    int64_t min, max; /* Both are 0 for a duration. */
    bool is_switch;   /* Its value is yes or no. */
} settings[] = {
    {"attempts", "ATTEMPTS", 1, JOB_ATTEMPTS_MAX},
    {"backoff", "BACKOFF"},
    {"max-backoff", "MAXBACKOFF"},
    {"timeout", "TIMEOUT"},
    {"per-group", "PERGROUP", 1, QUEUE_ACTIVE_MAX},
    {"concurrency", "CONCURRENCY", 1, QUEUE_ACTIVE_MAX},
    {"max-jobs", "MAXJOBS", 1, QUEUE_JOBS_MAX},
    {"keep", "KEEP"},
    {"keep-count", "KEEPCOUNT", 0, QUEUE_JOBS_MAX},
    {"keep-dead", "KEEPDEAD"},
    {"keep-dead-count", "KEEPDEADCOUNT", 0, QUEUE_JOBS_MAX},
    {"rate", "RATE", 0, QUEUE_RATE_MAX},
    {"rate-period", "PER"},
    {"fair", "FAIR", .is_switch = true},
    {"ordered", "ORDERED", .is_switch = true},
    {"jitter", "JITTER", 0, 100},
    {"start-timeout", "STARTTIMEOUT"},
};
#define N_SETTINGS countof(settings)

enum ctl_exit queue_require(const struct ctl *ctl)
{
    struct resp_value *info = NULL;
    enum ctl_exit status = job_call_get(NEW_READ(ctl, "QUEUE INFO $1"), "queue", ctl->argv[1], &info);
    resp_value_free(info);
    return status;
}

/* ---- config ---- */

static const struct setting *find_setting(const char *assignment)
{
    size_t len = strcspn(assignment, "=");
    for (const struct setting *s = settings; s < settings + N_SETTINGS; s++)
        if (assignment[len] == '=' && strlen(s->name) == len && memcmp(s->name, assignment, len) == 0)
            return s;
    return NULL;
}

/* Compares the name in `assignment` with `name`, without regard to case, hyphens and underscores. */
static bool resembles(const char *assignment, const char *name)
{
    for (;; assignment++, name++) {
        assignment += strspn(assignment, "-_");
        name += strspn(name, "-");
        if (*name == '\0')
            return *assignment == '\0' || *assignment == '=';
        if (strncasecmp(assignment, name, 1) != 0)
            return false;
    }
}

/* The errors of the server name a setting by its word. */
static enum ctl_exit reject_setting(const char *assignment)
{
    const char *value = strchr(assignment, '=');
    ctl_say(CTL_USAGE, "'%s' is not SETTING=VALUE with a known setting; see 'holdfast help queue config'", assignment);
    for (const struct setting *s = settings; s < settings + N_SETTINGS; s++)
        if (resembles(assignment, s->name) || resembles(assignment, s->word))
            return ctl_say(CTL_USAGE, "did you mean %s%s?", s->name, value != NULL ? value : "=VALUE");
    return CTL_USAGE;
}

static enum ctl_exit read_value(const struct setting *s, const char *value, int64_t *ret)
{
    if (s->is_switch) {
        *ret = strcmp(value, "yes") == 0;
        if (*ret == 0 && strcmp(value, "no") != 0)
            return ctl_say(CTL_USAGE, "invalid value '%s' for %s: expected yes or no", value, s->name);
    } else if (s->max == 0) {
        if (!options_duration_or_zero(value, ret))
            return ctl_say(CTL_USAGE, "invalid value '%s' for %s: expected " DURATION_FORMS, value, s->name);
    } else if (!options_integer(value, s->min, s->max, ret)) {
        return ctl_say(CTL_USAGE, "invalid value '%s' for %s: expected an integer from %" PRId64 " to %" PRId64, value,
                       s->name, s->min, s->max);
    }
    return CTL_OK;
}

/* values[i] is that of settings[i], or -1 until it is given. */
static enum ctl_exit add_setting(struct ctl_request *r, const char *assignment, int64_t values[N_SETTINGS])
{
    const struct setting *s = find_setting(assignment);
    int64_t n = 0;
    if (s == NULL)
        return reject_setting(assignment);
    if (values[s - settings] >= 0)
        return ctl_say(CTL_USAGE, "the setting %s is given twice", s->name);
    enum ctl_exit status = read_value(s, assignment + strlen(s->name) + 1, &n);
    if (status != CTL_OK)
        return status;
    values[s - settings] = n;
    ctl_request_add(r, "%s %" PRId64, s->word, n);
    return CTL_OK;
}

static int64_t value_of(const int64_t values[N_SETTINGS], const char *assignment)
{
    return values[find_setting(assignment) - settings];
}

static enum ctl_exit queue_config(struct ctl *ctl)
{
    const char *names[N_SETTINGS + 1] = {NULL};
    int64_t values[N_SETTINGS];
    struct ctl_request *config = NEW_WRITE(ctl, "QUEUE CONFIG $1");
    enum ctl_exit status = CTL_OK;
    int64_t unused;
    for (size_t i = 0; i < N_SETTINGS; i++) {
        names[i] = settings[i].name;
        values[i] = -1;
    }
    for (int i = 2; i < ctl->argc && status == CTL_OK; i++)
        status = add_setting(config, ctl->argv[i], values);
    if (status == CTL_OK && value_of(values, "rate-period=") >= 0 && value_of(values, "rate=") < 0)
        status = ctl_say(CTL_USAGE, "the setting rate-period needs rate, as in 'rate=100 rate-period=1m'");
    const struct retention finished = {value_of(values, "keep="), value_of(values, "keep-count=")};
    const struct retention dead = {value_of(values, "keep-dead="), value_of(values, "keep-dead-count=")};
    if (status == CTL_OK && ctl->argc > 2)
        status = queue_retention_confirm(ctl, finished, dead);
    if (status == CTL_OK && ctl->argc > 2)
        status = job_call_write(config, &unused);
    const struct ctl_action show = {
        .read = "QUEUE INFO $1", .print = action_print_map, .fields = names, .none = NO_SUCH_QUEUE};
    return status == CTL_OK ? action_run_other(ctl, &show) : status;
}

// clang-format off
/* QUEUE PAUSE would create a queue with a misspelled name, and the intended queue would keep running. */
const struct ctl_verb queue_pause_verb = {
    .name = "pause", .usage = "QUEUE", .args_min = 1, .args_max = 1, .run = action_run,
    .action = ACTION(.prepare = queue_require, .write = "QUEUE PAUSE $1", .print = action_print_changed),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Stop handing out the jobs of a queue",
        .details = "Active jobs continue, and jobs can still be put. The queue must exist; 'holdfast queue config' "
                   "can create it.",
        .examples = "holdfast queue pause mail"}};

const struct ctl_verb queue_resume_verb = {
    .name = "resume", .usage = "QUEUE | --all [--except QUEUE...]", .args_max = INT_MAX, .run = resume_run,
    .action = ACTION(.prepare = queue_require, .write = "QUEUE RESUME $1", .print = action_print_changed),
    .options = OPTIONS_RESUME,
    .help = {
        .summary = "Resume a paused queue",
        .examples = "holdfast queue resume mail"}};

const struct ctl_verb queue_config_verb = {
    .name = "config", .usage = "QUEUE [SETTING=VALUE...]", .args_min = 1, .args_max = INT_MAX, .run = queue_config,
    .options = OPTIONS(OPTION_YES, OPTION_NAMESPACE),
    .help = {
        .summary = "Show or change the settings of a queue",
        .details = "Changes the given settings atomically, and then prints all settings. A change creates the queue "
                   "if it does not exist, and also applies to jobs that were put earlier. On a terminal, the "
                   "command asks before it lowers a limit that deletes finished jobs. The settings are:\n"
                   "attempts=N\tAttempts before a job is dead (default: 3).\n"
                   "backoff=TIME\tDelay after the first failure, which doubles with each further one (default: 1 "
                   "s).\n"
                   "max-backoff=TIME\tThe longest delay, unless backoff is longer (default: 5m).\n"
                   "timeout=TIME\tTime limit of each attempt (default: 0, no limit).\n"
                   "per-group=N\tActive jobs in each group (default: 1).\n"
                   "concurrency=N\tActive jobs in the queue (default and limit: 20000).\n"
                   "max-jobs=N\tUnfinished jobs (default: 1000000).\n"
                   "keep=TIME\tHow long done and canceled jobs are kept (default: 1d).\n"
                   "keep-count=N\tHow many done jobs, and how many canceled jobs, are kept (default: 100000).\n"
                   "keep-dead=TIME\tHow long dead jobs are kept (default: 30d).\n"
                   "keep-dead-count=N\tHow many dead jobs are kept (default: 100000).\n"
                   "rate=N\tAttempts that may begin in any period (default: 0, no limit).\n"
                   "rate-period=TIME\tThat period; give it together with rate (default: 1 s).\n"
                   "fair=yes|no\tServe the groups in rotation (default: no).\n"
                   "ordered=yes|no\tKeep the order of each group through retries (default: no).\n"
                   "jitter=PERCENT\tShorten each backoff by a random part up to PERCENT (default: 0).\n"
                   "start-timeout=TIME\tTime that a job may wait for a worker before it is dead. It applies only to "
                   "jobs that are put or retried later (default: 0, no limit).",
        .examples = "holdfast queue config mail attempts=5 timeout=10m\n"
                    "holdfast queue config mail rate=100 rate-period=1m fair=yes jitter=50\n"
                    "holdfast queue config mail",
        .exits = "0\tSuccess.\n"
                 "1\tThe queue does not exist, or the change was not confirmed.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
