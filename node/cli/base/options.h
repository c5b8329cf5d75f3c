/* options.h - the command line cut into options and arguments. Options may stand anywhere; a number like -5 is an
 * argument, and after "--" everything is; so --help of a command behind it is that command's. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Which options were given, and which a command takes. */
enum option_bit {
    OPTION_NODES = 1 << 0,
    OPTION_TIMEOUT = 1 << 1,
    OPTION_USER = 1 << 2,
    OPTION_OUTPUT = 1 << 3,
    OPTION_TTL = 1 << 4,
    OPTION_NX = 1 << 5,
    OPTION_XX = 1 << 6,
    OPTION_RAW = 1 << 7,
    OPTION_HELP = 1 << 8,
    OPTION_VERSION = 1 << 9,
    OPTION_DRY_RUN = 1 << 10,
    OPTION_FORCE = 1 << 11,
    OPTION_WAIT = 1 << 12,
    OPTION_SHARED = 1 << 13,
    OPTION_PERMITS = 1 << 14,
    OPTION_REASON = 1 << 15,
    OPTION_RATE = 1 << 16,
    OPTION_PER = 1 << 17,
    OPTION_FROM = 1 << 18,
    OPTION_WATCH = 1 << 19,
    OPTION_QUICK = 1 << 20,
    OPTION_TYPE = 1 << 21,
    OPTION_JSON = 1 << 22,
    OPTION_DATABASE = 1 << 23,
    OPTION_PREFIX = 1ull << 24,
    OPTION_MATCH = 1ull << 25,
    OPTION_YES = 1ull << 26,
    OPTION_INTO = 1ull << 27,
    OPTION_MEMBERS = 1ull << 28,
    OPTION_UNTIL = 1ull << 29,
    OPTION_KEEP = 1ull << 30,
    OPTION_REPLACE = 1ull << 31,
    OPTION_SKIP = 1ull << 32,
    OPTION_BACKUP = 1ull << 33,
    OPTION_DAYS = 1ull << 34,
    OPTION_FORGET_USERS = 1ull << 35,
    OPTION_INITIAL = 1ull << 36,
    OPTION_ID = 1ull << 37,
    OPTION_DELAY = 1ull << 38,
    OPTION_PRIORITY = 1ull << 39,
    OPTION_GROUP = 1ull << 40,
    OPTION_BATCH = 1ull << 41,
    OPTION_ATTEMPTS = 1ull << 42,
    OPTION_JOB_TIMEOUT = 1ull << 43,
    OPTION_LINES = 1ull << 44,
    OPTION_STATE = 1ull << 45,
    OPTION_DEAD = 1ull << 46,
    OPTION_RECENT = 1ull << 47,
    OPTION_FROM_STEP = 1ull << 48,
    OPTION_ZONE = 1ull << 49,
    OPTION_MISSED = 1ull << 50,
    OPTION_NO_OVERLAP = 1ull << 51,
    OPTION_EARLY = 1ull << 52,
    OPTION_RESTART = 1ull << 56,
    OPTION_EMPTY_VALUES = 1ull << 57,
    OPTION_SHARD = 1ull << 58,
    OPTION_UNTIL_EMPTY = 1ull << 59,
    OPTION_STOP_AFTER = 1ull << 60,
    OPTION_PARALLEL = 1ull << 61,
    OPTION_GRACE = 1ull << 62,
};
/* The options that each release had. A new option takes a higher bit than all of them. */
#define OPTION_OF_0_1 (((uint64_t)OPTION_QUICK << 1) - 1)
#define OPTION_OF_0_2 (((uint64_t)OPTION_FORGET_USERS << 1) - 1)
#define OPTION_EVERYWHERE (OPTION_NODES | OPTION_TIMEOUT | OPTION_USER | OPTION_HELP | OPTION_VERSION)
/* The options of a job that both `queue put` and `schedule set` accept. */
#define OPTION_OF_JOBS                                                                                                 \
    (OPTION_TYPE | OPTION_JSON | OPTION_DELAY | OPTION_PRIORITY | OPTION_GROUP | OPTION_BATCH | OPTION_ATTEMPTS |      \
     OPTION_JOB_TIMEOUT)

struct option_row {
    uint64_t bit;
    const char *name;
    char letter;              /* 0: none */
    const char *value, *help; /* value NULL: takes none; [in brackets]: may be left out */
};

struct options {
    uint64_t given; /* enum option_bit, or'ed */
    const char *nodes, *user, *database;
    const char *reason, *type, *prefix, *match, *into, *members, *backup;
    int64_t timeout_ms, ttl_ms, wait_ms;
    int64_t per_ms, from, watch_ms, until, keep, days;
    const char *id, *group, *batch, *state, *zone, *missed;
    int64_t delay_ms, priority, attempts, job_timeout_ms, from_step, early_ms;
    int64_t stop_after, parallel, grace_ms;
    unsigned permits, permits_of, rate;
    bool json;
    int argc;     /* What is no option: the command's name and its arguments. */
    char **argv;  /* NULL behind the last */
    int n_before; /* Arguments before the first "--"; -1: there was none. */
};

/* Borrows and reorders argv. False: a sentence was written to stderr. */
bool options_parse(int argc, char **argv, bool (*ends_options)(int argc, char **argv), struct options *ret);
/* "30", "1.5s", "500ms", "10m", "2h", "7d"; more than nothing. */
bool options_duration(const char *text, int64_t *ret_ms);
/* The same, or "0". */
bool options_duration_or_zero(const char *text, int64_t *ret_ms);
/* A decimal integer from min to max. */
bool options_integer(const char *text, int64_t min, int64_t max, int64_t *ret);
/* Returns row i of the table of options, in the order of the help, or NULL after the last row. */
const struct option_row *options_row(size_t i);
/* "--nodes --timeout ...": those of `mask`. */
void options_names(uint64_t mask, char *ret, size_t size);
/* The name of the first option in `bits`. */
const char *options_name(uint64_t bits);
