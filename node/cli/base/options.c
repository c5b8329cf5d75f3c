/* options.c - one table of options for all commands, read by getopt_long() and by help. */
#include "node/cli/base/options.h"
#include "node/cli/base/ctl.h"
#include "store/codec/job_args.h"
#include <getopt.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DAYS_MAX 36500
#define WATCH_MS_DEFAULT 2000
#define DURATION_MS_MAX (100.0 * 365 * 24 * 3600 * 1000)

static const struct option_row rows[] = {
    {OPTION_NODES, "nodes", 'n', "LIST",
     "Connect to these nodes, a comma-separated list of HOST:PORT (default: HOLDFAST_NODES, the client profile, or "
     "ports 7401 to 7403 of 127.0.0.1)."},
    {OPTION_USER, "user", 'u', "NAME",
     "Log in as NAME (default: HOLDFAST_USER, or the default user). The password comes from the environment."},
    {OPTION_TTL, "ttl", 0, "TIME", "Expire the key after TIME, such as 30, 500ms, 10m, 2h or 7d (default: never)."},
    {OPTION_TYPE, "type", 0, "TYPE",
     "Store the value with a type for Lua: str, int, float, bool or json (default: untyped)."},
    {OPTION_JSON, "json", 0, NULL, "The same as '--type json'."},
    {OPTION_NX, "nx", 0, NULL, "Set the key only if it does not exist."},
    {OPTION_XX, "xx", 0, NULL, "Set the key only if it exists."},
    {OPTION_RAW, "raw", 0, NULL, "Print the bytes unchanged."},
    {OPTION_WAIT, "wait", 0, "TIME",
     "Wait at most TIME for the lock, even while the cluster is unavailable; 0 means do not wait (default: 30 s)."},
    {OPTION_SHARED, "shared", 0, NULL, "Acquire the lock in shared mode (default: exclusive)."},
    {OPTION_PERMITS, "permits", 0, "N/M", "Use the lock as a semaphore, and acquire N of its M permits."},
    {OPTION_REASON, "reason", 0, "TEXT", "Record TEXT in the nodes' logs."},
    {OPTION_RATE, "rate", 0, "N", "Allow N requests per window (required)."},
    {OPTION_PER, "per", 0, "TIME", "Set the length of the window (default: 1 s)."},
    {OPTION_FROM, "from", 0, "REVISION", "Start at REVISION (default: the next change)."},
    {OPTION_INITIAL, "initial", 0, NULL, "First print the existing keys, and then every change since that listing."},
    {OPTION_WATCH, "watch", 0, "[TIME]", "Refresh every TIME until interrupted (default: 2 s)."},
    {OPTION_QUICK, "quick", 0, NULL, "Skip the state files, which take the longest to verify."},
    {OPTION_PREFIX, "prefix", 0, "TEXT", "Select the keys that start with TEXT."},
    {OPTION_MATCH, "match", 0, "PATTERN",
     "Select the keys that match a glob pattern, which may use '*', '?' and '[a-z]'."},
    {OPTION_YES, "yes", 'y', NULL, "Do not ask for confirmation."},
    {OPTION_INTO, "into", 0, "DIR", "Create the new data directory here (required). DIR must be empty or not exist."},
    {OPTION_MEMBERS, "members", 0, "LIST",
     "Set the new members and their peer addresses, as a comma-separated list of [ID=]HOST:PORT. An address without an "
     "ID keeps its ID in the copies. DIR becomes the first member (default: the node of the first COPY, at its old "
     "address)."},
    {OPTION_UNTIL, "until", 0, "INDEX", "Recover the state at exactly INDEX, or fail (default: use the entire log)."},
    {OPTION_KEEP, "keep", 0, "N", "Keep only the newest N backups in DIR (default: keep all)."},
    {OPTION_REPLACE, "replace", 0, NULL, "Overwrite existing keys."},
    {OPTION_FORGET_USERS, "forget-users", 0, NULL,
     "Discard all users and passwords, for when you can no longer log in."},
    {OPTION_SKIP, "skip", 0, NULL, "Leave out and report the keys that cannot be copied intact, instead of failing."},
    {OPTION_EMPTY_VALUES, "empty-values", 0, NULL,
     "Confirm that all values in the etcd output are empty, which looks like --keys-only. --replace needs this."},
    {OPTION_SHARD, "shard", 0, NULL, "Accept the RDB or AOF files of one node of a Redis Cluster."},
    {OPTION_BACKUP, "backup", 0, "FILE", "Read the keys from a backup instead of the cluster."},
    {OPTION_DAYS, "days", 0, "N", "Make the certificate valid for N days, but not longer than its CA (default: 730)."},
    {OPTION_LINES, "lines", 0, NULL, "Put one job for each nonempty line of standard input, without its LF or CRLF."},
    {OPTION_ID, "id", 0, "ID",
     "Set the job's ID. Nothing is added while the queue has a job with this ID (default: auto-N)."},
    {OPTION_DELAY, "delay", 0, "TIME", "Keep the job from workers for TIME (default: 0)."},
    {OPTION_PRIORITY, "priority", 0, "N",
     "Set the priority, from -1000000 to 1000000. Higher goes first (default: 0)."},
    {OPTION_GROUP, "group", 0, "GROUP",
     "Put the job into a group. The queue's setting per-group limits the active jobs of each group."},
    {OPTION_BATCH, "batch", 0, "BATCH", "Select the jobs of BATCH."},
    {OPTION_ATTEMPTS, "attempts", 0, "N", "Try the job at most N times (default: the queue's setting)."},
    {OPTION_JOB_TIMEOUT, "job-timeout", 0, "TIME",
     "Fail an attempt that takes longer than TIME (default: the queue's setting)."},
    {OPTION_STATE, "state", 0, "STATE", "Select the jobs that are waiting, delayed, active, done, dead or canceled."},
    {OPTION_DEAD, "dead", 0, NULL, "The same as '--state dead'."},
    {OPTION_RECENT, "recent", 0, NULL, "List up to 1000 runs that changed most recently, newest first."},
    {OPTION_FROM_STEP, "from-step", 0, "N",
     "Delete step N and all later steps, so that they are executed again. Use this after changing a workflow's steps."},
    {OPTION_ZONE, "zone", 0, "ZONE", "Interpret CRON in a time zone such as Europe/Berlin (default: UTC)."},
    {OPTION_MISSED, "missed", 0, "POLICY",
     "Choose which slots still get a job if they are more than a minute late: 'last' for the latest, 'all' for the "
     "latest 100, or 'skip' for none (default: last)."},
    {OPTION_NO_OVERLAP, "no-overlap", 0, NULL, "Skip a slot while the schedule's previous job has not finished."},
    {OPTION_EARLY, "early", 0, "TIME",
     "Begin each period TIME sooner, to allow for hosts whose clocks are ahead (default: 30 s, or half the period if "
     "that is less)."},
    {OPTION_UNTIL_EMPTY, "until-empty", 0, NULL,
     "Exit when the queue has no waiting, delayed or active job (default: wait for more jobs)."},
    {OPTION_STOP_AFTER, "stop-after", 0, "N", "Exit after running COMMAND N times (default: no limit)."},
    {OPTION_PARALLEL, "parallel", 0, "N", "Run up to N commands at a time, at most 256 (default: 1)."},
    {OPTION_GRACE, "grace", 0, "TIME", "Wait at most TIME between SIGTERM and SIGKILL (default: 2 s)."},
    {OPTION_RESTART, "restart", 0, NULL,
     "Do not drain the nodes, because COMMAND both stops and starts a node, as 'systemctl restart' does."},
    {OPTION_DRY_RUN, "dry-run", 0, NULL, "Check the request, but change nothing."},
    {OPTION_FORCE, "force", 0, NULL, "Proceed even if a node is lagging or too few voters are reachable."},
    {OPTION_DATABASE, "database", 'd', "N", "Use database N, from 0 to 15 (default: HOLDFAST_DATABASE, or 0)."},
    {OPTION_OUTPUT, "output", 'o', "FORMAT", "Print 'table' for people or 'json' for programs (default: table)."},
    {OPTION_TIMEOUT, "timeout", 't', "TIME",
     "Give up after TIME, including retries (default: 5 s, unless the command's help gives another value)."},
    {OPTION_HELP, "help", 'h', NULL, "Show the help."},
    {OPTION_VERSION, "version", 'V', NULL, "Show the version."},
};
#define N_ROWS (sizeof rows / sizeof *rows)
#define LONG_ONLY 256 /* getopt_long() answers LONG_ONLY + row for every option. */

const char *options_name(uint64_t bits)
{
    for (size_t i = 0; i < N_ROWS; i++) {
        if ((rows[i].bit & bits) != 0)
            return rows[i].name;
    }
    return "";
}

void options_names(uint64_t mask, char *ret, size_t size)
{
    size_t len = 0;
    ret[0] = '\0';
    for (size_t i = 0; i < N_ROWS && len < size; i++)
        if ((rows[i].bit & mask) != 0)
            len += (size_t)snprintf(ret + len, size - len, "%s--%s", len > 0 ? " " : "", rows[i].name);
}

const struct option_row *options_row(size_t i)
{
    return i < N_ROWS ? &rows[i] : NULL;
}

bool options_duration(const char *text, int64_t *ret_ms)
{
    static const struct {
        const char *unit;
        double ms;
    } units[] = {{"", 1000}, {"s", 1000}, {"ms", 1}, {"m", 60e3}, {"h", 3600e3}, {"d", 24 * 3600e3}};
    char *unit;
    double n = strtod(text, &unit);
    if (unit == text || strspn(text, "0123456789.") != (size_t)(unit - text))
        return false;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        double ms = ceil(n * units[i].ms);
        if (strcmp(unit, units[i].unit) != 0)
            continue;
        if (!(ms >= 1 && ms <= DURATION_MS_MAX))
            return false;
        *ret_ms = (int64_t)ms;
        return true;
    }
    return false;
}

bool options_duration_or_zero(const char *text, int64_t *ret_ms)
{
    if (strcmp(text, "0") != 0)
        return options_duration(text, ret_ms);
    *ret_ms = 0;
    return true;
}

bool options_integer(const char *text, int64_t min, int64_t max, int64_t *ret)
{
    const char *digits = text + (text[0] == '-');
    size_t len = strlen(digits);
    if (len == 0 || len > 18 || strspn(digits, "0123456789") != len)
        return false;
    *ret = strtoll(text, NULL, 10);
    return *ret >= min && *ret <= max;
}

static bool bad_value(const struct option_row *row, const char *value, const char *want)
{
    fprintf(stderr, "holdfast: invalid value '%s' for --%s: expected %s\n", value, row->name, want);
    return false;
}

static bool permits_read(const char *text, struct options *o)
{
    char end;
    return strspn(text, "0123456789/") == strlen(text) &&
           sscanf(text, "%9u/%9u%c", &o->permits, &o->permits_of, &end) == 2 && o->permits >= 1 &&
           o->permits <= o->permits_of;
}

static bool rate_read(const char *text, struct options *o)
{
    char end;
    return text[0] != '\0' && strspn(text, "0123456789") == strlen(text) &&
           sscanf(text, "%9u%c", &o->rate, &end) == 1 && o->rate >= 1;
}

static bool revision_read(const char *text, int64_t *ret)
{
    return options_integer(text, 1, INT64_MAX, ret);
}

/* The options of the job commands. */
static bool job_option_take(struct options *o, const struct option_row *row, const char *value)
{
    switch (row->bit) {
    case OPTION_ID:
        o->id = value;
        return true;
    case OPTION_GROUP:
        o->group = value;
        return true;
    case OPTION_BATCH:
        o->batch = value;
        return true;
    case OPTION_ZONE:
        o->zone = value;
        return true;
    case OPTION_MISSED:
        o->missed = value;
        return true;
    case OPTION_STATE:
    case OPTION_DEAD:
        if (o->state != NULL) {
            ctl_say(CTL_USAGE, "use only one --state or --dead");
            return false;
        }
        o->state = value != NULL ? value : "dead";
        return true;
    case OPTION_DELAY:
        return options_duration_or_zero(value, &o->delay_ms) ||
               bad_value(row, value, "0 or a duration such as 30 or 2h");
    case OPTION_JOB_TIMEOUT:
        return options_duration(value, &o->job_timeout_ms) || bad_value(row, value, "a duration such as 30 or 2h");
    case OPTION_EARLY:
        return options_duration_or_zero(value, &o->early_ms) || bad_value(row, value, "0 or a duration such as 30");
    case OPTION_STOP_AFTER:
        return revision_read(value, &o->stop_after) || bad_value(row, value, "a positive integer");
    case OPTION_PARALLEL:
        return revision_read(value, &o->parallel) || bad_value(row, value, "a positive integer");
    case OPTION_FROM_STEP:
        return revision_read(value, &o->from_step) || bad_value(row, value, "the position of a step, from 1");
    case OPTION_PRIORITY:
        return options_integer(value, -JOB_PRIORITY_MAX, JOB_PRIORITY_MAX, &o->priority) ||
               bad_value(row, value, "an integer from -1000000 to 1000000");
    case OPTION_ATTEMPTS:
        return options_integer(value, 1, JOB_ATTEMPTS_MAX, &o->attempts) ||
               bad_value(row, value, "an integer from 1 to 1000000");
    default:
        return true;
    }
}

static bool option_take(struct options *o, const struct option_row *row, const char *value)
{
    o->given |= row->bit;
    switch (row->bit) {
    case OPTION_NODES:
        o->nodes = value;
        return true;
    case OPTION_USER:
        o->user = value;
        return true;
    case OPTION_DATABASE:
        o->database = value;
        return true;
    case OPTION_TIMEOUT:
        return options_duration(value, &o->timeout_ms) || bad_value(row, value, "a duration such as 2, 1.5s or 300ms");
    case OPTION_TTL:
        return options_duration(value, &o->ttl_ms) || bad_value(row, value, "a duration such as 30, 500ms or 2h");
    case OPTION_WAIT:
        return options_duration_or_zero(value, &o->wait_ms) ||
               bad_value(row, value, "0 or a duration such as 30 or 500ms");
    case OPTION_DAYS:
        return (revision_read(value, &o->days) && o->days <= DAYS_MAX) ||
               bad_value(row, value, "an integer from 1 to 36500");
    case OPTION_PERMITS:
        return permits_read(value, o) || bad_value(row, value, "N/M with N from 1 to M, such as 1/4");
    case OPTION_RATE:
        return rate_read(value, o) || bad_value(row, value, "an integer from 1 to 999999999");
    case OPTION_PER:
        return options_duration(value, &o->per_ms) || bad_value(row, value, "a duration such as 1s or 500ms");
    case OPTION_FROM:
        return revision_read(value, &o->from) || bad_value(row, value, "a revision, which is a positive integer");
    case OPTION_WATCH:
        o->watch_ms = WATCH_MS_DEFAULT;
        return value == NULL || options_duration(value, &o->watch_ms) ||
               bad_value(row, value, "a duration such as 5 or 500ms");
    case OPTION_REASON:
        o->reason = value;
        return true;
    case OPTION_PREFIX:
    case OPTION_MATCH:
        if (o->prefix != NULL || o->match != NULL) {
            ctl_say(CTL_USAGE, "use only one --prefix or --match");
            return false;
        }
        *(row->bit == OPTION_PREFIX ? &o->prefix : &o->match) = value;
        return true;
    case OPTION_BACKUP:
        o->backup = value;
        return true;
    case OPTION_INTO:
        o->into = value;
        return true;
    case OPTION_MEMBERS:
        o->members = value;
        return true;
    case OPTION_UNTIL:
        return revision_read(value, &o->until) || bad_value(row, value, "a log index, which is a positive integer");
    case OPTION_GRACE:
        return options_duration(value, &o->grace_ms) || bad_value(row, value, "a duration such as 30 or 500ms");
    case OPTION_KEEP:
        return revision_read(value, &o->keep) || bad_value(row, value, "a positive integer");
    case OPTION_TYPE:
    case OPTION_JSON:
        o->type = value != NULL ? value : "json";
        return true;
    case OPTION_OUTPUT:
        o->json = strcmp(value, "json") == 0;
        return o->json || strcmp(value, "table") == 0 || bad_value(row, value, "table or json");
    default:
        return job_option_take(o, row, value);
    }
}

static const struct option_row *row_from_getopt(int c)
{
    if (c >= LONG_ONLY)
        return &rows[c - LONG_ONLY];
    for (size_t i = 0; i < N_ROWS; i++) {
        if (rows[i].letter == c)
            return &rows[i];
    }
    return NULL; /* Unknown, or its value is missing. */
}

static int has_argument(const struct option_row *row)
{
    if (row->value == NULL)
        return no_argument;
    return row->value[0] == '[' ? optional_argument : required_argument;
}

/* Returns the options among which `arg` is looked up. An abbreviation keeps its meaning from the first release in
 * which it was unique, so a new option cannot break a script. */
static uint64_t candidates_of(const char *arg)
{
    static const uint64_t releases[] = {OPTION_OF_0_1, OPTION_OF_0_2};
    if (strncmp(arg, "--", 2) != 0)
        return UINT64_MAX;
    size_t len = strcspn(arg + 2, "=");
    uint64_t matches = 0;
    for (size_t i = 0; i < N_ROWS; i++) {
        if (strncmp(rows[i].name, arg + 2, len) != 0)
            continue;
        if (rows[i].name[len] == '\0')
            return rows[i].bit;
        matches |= rows[i].bit;
    }
    for (size_t i = 0; i < sizeof releases / sizeof *releases; i++)
        if (__builtin_popcountll(matches & releases[i]) == 1)
            return matches & releases[i];
    return UINT64_MAX;
}

static void getopt_tables(uint64_t candidates, struct option longs[N_ROWS + 1], char *letters)
{
    *letters++ = '+'; /* Stop at each argument: options_parse() goes on behind it. */
    *letters++ = ':'; /* Say nothing: refuse() does. */
    for (size_t i = 0; i < N_ROWS; i++) {
        if ((rows[i].bit & candidates) != 0)
            *longs++ = (struct option){rows[i].name, has_argument(&rows[i]), NULL, LONG_ONLY + (int)i};
        if (rows[i].letter == 0)
            continue;
        *letters++ = rows[i].letter;
        if (rows[i].value != NULL)
            *letters++ = ':';
    }
    *longs = (struct option){0};
    *letters = '\0';
}

static bool is_negative_number(const char *arg)
{
    return arg[0] == '-' && arg[1] >= '0' && arg[1] <= '9';
}

/* What getopt_long() has answered with c. The value is not repeated: it may be a password. */
static bool refuse(int c, const char *arg)
{
    const struct option_row *row = optopt != 0 ? row_from_getopt(optopt) : NULL;
    if (row != NULL)
        ctl_say(CTL_USAGE, "--%s %s value", row->name, c == ':' ? "needs a" : "takes no");
    else if (optopt != 0)
        ctl_say(CTL_USAGE, "unknown option -%c; try --help", optopt);
    else
        ctl_say(CTL_USAGE, "unknown or ambiguous option %.*s; try --help", (int)strcspn(arg, "="), arg);
    return false;
}

bool options_parse(int argc, char **argv, bool (*ends_options)(int argc, char **argv), struct options *ret)
{
    struct option longs[N_ROWS + 1];
    char letters[2 * N_ROWS + 3];
    *ret = (struct options){.argv = argv + 1, .n_before = -1};
    bool only_args = false; /* "--" was seen. */
    while (optind < argc) {
        int start = optind;
        getopt_tables(candidates_of(argv[start]), longs, letters);
        int c = only_args || is_negative_number(argv[start]) ? -1 : getopt_long(argc, argv, letters, longs, NULL);
        if (c != -1) {
            const struct option_row *row = row_from_getopt(c);
            if (row == NULL)
                return refuse(c, argv[start]);
            if (!option_take(ret, row, optarg))
                return false;
        } else if (optind > start) {
            only_args = true;
            ret->n_before = ret->argc;
        } else {
            ret->argv[ret->argc++] = argv[optind++];
            only_args |= ends_options(ret->argc, ret->argv); /* What follows is the command's own. */
        }
    }
    ret->argv[ret->argc] = NULL; /* As execvp() wants it. */
    return true;
}
