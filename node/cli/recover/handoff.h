/* handoff.h - the file in which a recovery leaves `setup install` what the recovered state does not show. */
#pragma once
#include <stdint.h>

#define HANDOFF_FILE "recovered"
#define HANDOFF_UNTIL_SESSIONS "the sessions of the old lock holders have expired"
#define HANDOFF_UNTIL_LEASE "the lease of lock '%s' has expired"

struct handoff {
    bool has_old_users;    /* The users come from a backup or an earlier state, and not from a survivor. */
    int64_t locks_free_ms; /* The Unix time by which the sessions and leases of the old holders have expired. */
    char until[320];       /* What ends last, for messages. */
};

/* Returns false and sets errno on failure. */
bool handoff_write(const char *dir, struct handoff h);
/* Without the file, as after a recovery by version 0.4, the users count as old. */
struct handoff handoff_read(const char *dir);
