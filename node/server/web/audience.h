/* audience.h - decides which texts of the web UI's documents a reader gets. Every document passes audience_text(), and
 * a string that no rule allows becomes null. A panel therefore needs no filter, and cannot leak a new field. */
#pragma once
#include <jansson.h>

struct config;
struct conn;

/* An audience is a set of these. The empty set gets numbers and the product's own fixed words. */
enum sees : unsigned {
    SEES_STATUS = 1 << 0,     /* What INFO shows: addresses, the cluster's name, and the findings that quote them. */
    SEES_CLIENTS = 1 << 1,    /* What CLIENT LIST shows. */
    SEES_SLOW = 1 << 2,       /* The clients in the slow log. */
    SEES_SESSIONS = 1 << 3,   /* The names of sessions. */
    SEES_LOCKS = 1 << 4,      /* The names and fencing tokens of locks. */
    SEES_JOBS = 1 << 5,       /* The names of queues, jobs, runs, steps and schedules. */
    SEES_JOB_ERRORS = 1 << 6, /* The error messages of jobs and runs. */
};

/* Everyone who can reach the port. The set is empty unless the operator has chosen otherwise. */
unsigned audience_of_visitors(const struct config *config);
/* The user of a login. `may_browse`: the login may run commands (access.h). */
unsigned audience_of_user(const struct config *config, struct conn *c, bool may_browse);
/* The document as this audience gets it, for the caller to free. NULL: no memory, or `document` is NULL. */
char *audience_text(unsigned audience, json_t *document);
