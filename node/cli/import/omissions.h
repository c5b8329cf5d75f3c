/* omissions.h - counts what an import, restore or export leaves out, by reason, with a few examples of each. */
#pragma once
#include "store/base/bytes.h"
#include <jansson.h>
#include <stdio.h>

#define OMISSION_EXAMPLES_MAX 3
#define OMISSION_EXAMPLE_BYTES_MAX 100 /* A longer name is cut. */

enum omission {
    /* These stop the job unless --skip is given. */
    OMIT_TYPE,
    OMIT_FIELD_TTL,
    OMIT_LIMIT,
    OMIT_LEASE,
    OMIT_FLAGS,
    OMIT_DENIED,
    OMIT_CHANGING,
    /* These are only reported. */
    OMIT_RATE_LIMIT,
    OMIT_EXISTS,
    OMIT_EXPIRED,
    OMIT_DELETED,
    OMIT_CONFLICT,
    OMIT_EMPTY,
    OMIT_RESERVED,
    OMIT_DATABASE,
    OMIT_FUNCTION,
    OMIT_EPHEMERAL,
    OMIT_JOBS,
    OMIT_PRODUCER_IDS,
    OMIT_LOCKS,
    OMIT_SCRIPTS,
    OMIT_USERS,
    OMIT_USER_EXISTS,
    OMIT_USER_SAME,
    OMIT_USER_PREFIX,
    OMIT_OWN_USER,
    OMIT_DEFAULT_USER,
    OMIT_OLD_PASSWORD,
    OMIT_USER_HOSTS,
    OMIT_VERSIONS,
    OMIT_VERSIONS_DENIED,
    OMIT_VERSIONS_REJECTED,
    OMIT_VERSIONS_OTHER_KEY,
    OMIT_VERSIONS_NOT_KEPT,
    OMIT_VERSION_SIZE,
    OMIT_VERSION_VALUE,
    OMIT_RULE_EXISTS,
    OMISSIONS,
};

struct omission_row {
    uint64_t n;
    size_t n_examples, lens[OMISSION_EXAMPLES_MAX];
    char examples[OMISSION_EXAMPLES_MAX][OMISSION_EXAMPLE_BYTES_MAX];
};

/* Zero-initialize it. */
struct omissions {
    struct omission_row rows[OMISSIONS];
};

/* Counts one, with its name as an example. */
void omissions_add(struct omissions *o, enum omission reason, struct bytes name);
void omissions_add_count(struct omissions *o, enum omission reason, uint64_t n);
void omissions_add_example(struct omissions *o, enum omission reason, struct bytes name);
void omission_row_add_example(struct omission_row *row, struct bytes name);
/* The number of keys that --skip leaves out, and of rate limits and circuit breakers. */
uint64_t omissions_skipped(const struct omissions *o);

/* A plural noun phrase for people. */
const char *omission_text(enum omission reason);
/* An array of {"reason", "count", "examples"} for the reasons that occurred. NULL: out of memory. */
json_t *omissions_json(const struct omissions *o);
