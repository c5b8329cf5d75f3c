/* options.c - one table of options for all commands, read by getopt_long() and by help. */
#include "node/ctl/options.h"
#include "node/ctl/ctl.h"
#include <getopt.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DAYS_MAX 36500
#define WATCH_MS_DEFAULT 2000
#define DURATION_MS_MAX (100.0 * 365 * 24 * 3600 * 1000)

static const struct option_row {
    uint64_t bit;
    const char *name;
    char letter;              /* 0: none */
    const char *value, *help; /* value NULL: takes none; [in brackets]: may be left out */
} rows[] = {
    {OPTION_NODES, "nodes", 'n', "LIST",
     "host:port[,host:port...] of the nodes; else $HOLDFAST_NODES, else this machine"},
    {OPTION_TIMEOUT, "timeout", 't', "TIME",
     "how long to try in all: 2, 1.5s, 300ms; the help of a command has its default"},
    {OPTION_USER, "user", 'u', "NAME", "log in as NAME; password: $HOLDFAST_PASSWORD, or in $HOLDFAST_PASSWORD_FILE"},
    {OPTION_DATABASE, "database", 'd', "N",
     "which database, 0 to 15; else $HOLDFAST_DATABASE, else 0 (export, import, restore: all)"},
    {OPTION_OUTPUT, "output", 'o', "FORM", "table (for people) or json (stable, for programs)"},
    {OPTION_TTL, "ttl", 0, "TIME", "the key (a lock: unless renewed) is gone after TIME: 30, 1.5s, 500ms, 10m, 2h, 7d"},
    {OPTION_TYPE, "type", 0, "TYPE",
     "what Lua takes the value for: str, int, float, bool or json; else its looks decide"},
    {OPTION_JSON, "json", 0, NULL, "the same as --type json"},
    {OPTION_NX, "nx", 0, NULL, "only if there is no such key"},
    {OPTION_XX, "xx", 0, NULL, "only if there is such a key"},
    {OPTION_RAW, "raw", 0, NULL, "the bytes as they are: no newline after a value, nothing escaped"},
    {OPTION_DRY_RUN, "dry-run", 0, NULL, "only say whether it would be done"},
    {OPTION_FORCE, "force", 0, NULL, "also when a node is behind or too few of the voters can be seen"},
    {OPTION_WAIT, "wait", 0, "TIME", "how long to wait for the lock (30s); 0: not at all"},
    {OPTION_SHARED, "shared", 0, NULL, "together with others that share it"},
    {OPTION_PERMITS, "permits", 0, "N/M", "the lock is a semaphore of M permits, of which N are taken"},
    {OPTION_REASON, "reason", 0, "TEXT", "why: it goes to the logs of the nodes"},
    {OPTION_RATE, "rate", 0, "N", "how many are allowed in the time of --per"},
    {OPTION_PER, "per", 0, "TIME", "that time (1s)"},
    {OPTION_FROM, "from", 0, "REVISION", "the first revision to tell of; else what happens from now on"},
    {OPTION_WATCH, "watch", 0, "[TIME]", "look again every TIME (2s), until Ctrl-C"},
    {OPTION_QUICK, "quick", 0, NULL, "without the state files, which take the longest"},
    {OPTION_PREFIX, "prefix", 0, "TEXT", "the keys that begin with TEXT"},
    {OPTION_MATCH, "match", 0, "PATTERN", "the keys that match a pattern of * ? [a-z]"},
    {OPTION_YES, "yes", 'y', NULL, "without asking"},
    {OPTION_INTO, "into", 0, "DIR", "the new data directory: empty, or not there yet"},
    {OPTION_MEMBERS, "members", 0, "LIST", "id=host:port,... of the new members' peer addresses, that of DIR first"},
    {OPTION_UNTIL, "until", 0, "INDEX", "leave out the log after this index"},
    {OPTION_KEEP, "keep", 0, "N", "how many backups stay in the folder"},
    {OPTION_REPLACE, "replace", 0, NULL, "write over keys that are there"},
    {OPTION_FORGET_USERS, "forget-users", 0, NULL, "leave out users and passwords, for when nobody can log in"},
    {OPTION_SKIP, "skip", 0, NULL, "leave out keys that the cluster cannot hold, and count them"},
    {OPTION_BACKUP, "backup", 0, "FILE", "from this backup instead of the cluster"},
    {OPTION_DAYS, "days", 0, "N", "for how long it is valid (an authority 3650, others 730)"},
    {OPTION_HELP, "help", 'h', NULL, "this help"},
    {OPTION_VERSION, "version", 'V', NULL, "the version"},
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

void options_print(uint64_t mask)
{
    for (size_t i = 0; i < N_ROWS; i++) {
        const struct option_row *row = &rows[i];
        char left[40];
        if ((row->bit & mask) == 0)
            continue;
        char letter[] = {'-', row->letter, ',', ' ', '\0'};
        snprintf(left, sizeof left, "%s--%s%s%s", row->letter != 0 ? letter : "    ", row->name,
                 row->value != NULL ? " " : "", row->value != NULL ? row->value : "");
        printf("  %-20s  %s\n", left, row->help);
    }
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

static bool bad_value(const struct option_row *row, const char *value, const char *want)
{
    fprintf(stderr, "holdfast: --%s %s: %s\n", row->name, value, want);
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
    char end;
    return text[0] != '\0' && strspn(text, "0123456789") == strlen(text) && strlen(text) <= 18 &&
           sscanf(text, "%" SCNd64 "%c", ret, &end) == 1 && *ret >= 1;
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
        return options_duration(value, &o->timeout_ms) ||
               bad_value(row, value, "a time like 2, 1.5s or 300ms is needed");
    case OPTION_TTL:
        return options_duration(value, &o->ttl_ms) || bad_value(row, value, "a time like 30, 500ms or 2h is needed");
    case OPTION_WAIT:
        o->wait_ms = 0;
        return strcmp(value, "0") == 0 || options_duration(value, &o->wait_ms) ||
               bad_value(row, value, "a time like 0, 30 or 500ms is needed");
    case OPTION_DAYS:
        return (revision_read(value, &o->days) && o->days <= DAYS_MAX) ||
               bad_value(row, value, "a number from 1 to 36500 is needed");
    case OPTION_PERMITS:
        return permits_read(value, o) || bad_value(row, value, "a share like 1/4 is needed");
    case OPTION_RATE:
        return rate_read(value, o) || bad_value(row, value, "a number from 1 on is needed");
    case OPTION_PER:
        return options_duration(value, &o->per_ms) || bad_value(row, value, "a time like 1s or 500ms is needed");
    case OPTION_FROM:
        return revision_read(value, &o->from) || bad_value(row, value, "a revision, a number from 1 on, is needed");
    case OPTION_WATCH:
        o->watch_ms = WATCH_MS_DEFAULT;
        return value == NULL || options_duration(value, &o->watch_ms) ||
               bad_value(row, value, "a time like 5 or 500ms is needed");
    case OPTION_REASON:
        o->reason = value;
        return true;
    case OPTION_PREFIX:
    case OPTION_MATCH:
        if (o->prefix != NULL || o->match != NULL)
            return bad_value(row, value, "one --prefix or --match at a time");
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
        return revision_read(value, &o->until) || bad_value(row, value, "an index, a number from 1 on, is needed");
    case OPTION_KEEP:
        return revision_read(value, &o->keep) || bad_value(row, value, "a number from 1 on is needed");
    case OPTION_TYPE:
    case OPTION_JSON:
        o->type = value != NULL ? value : "json";
        return true;
    case OPTION_OUTPUT:
        o->json = strcmp(value, "json") == 0;
        return o->json || strcmp(value, "table") == 0 || bad_value(row, value, "either table or json");
    default:
        return true;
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

static void getopt_tables(struct option longs[N_ROWS + 1], char *letters)
{
    *letters++ = '+'; /* Stop at each argument: options_parse() goes on behind it. */
    *letters++ = ':'; /* Say nothing: refuse() does. */
    for (size_t i = 0; i < N_ROWS; i++) {
        longs[i] = (struct option){rows[i].name, has_argument(&rows[i]), NULL, LONG_ONLY + (int)i};
        if (rows[i].letter == 0)
            continue;
        *letters++ = rows[i].letter;
        if (rows[i].value != NULL)
            *letters++ = ':';
    }
    longs[N_ROWS] = (struct option){0};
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

bool options_parse(int argc, char **argv, struct options *ret)
{
    struct option longs[N_ROWS + 1];
    char letters[2 * N_ROWS + 3];
    getopt_tables(longs, letters);
    *ret = (struct options){.argv = argv + 1, .n_before = -1};
    bool only_args = false; /* "--" was seen. */
    while (optind < argc) {
        int start = optind;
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
            only_args |= cmd_lock_has_begun(ret->argc, ret->argv); /* What follows is the command's own. */
        }
    }
    ret->argv[ret->argc] = NULL; /* As execvp() wants it. */
    return true;
}
