/* handoff.h - the file in which a recovery leaves `setup install` what the recovered state does not show. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#define HANDOFF_FILE "recovered"

struct handoff {
    bool has_old_users;    /* The users come from a backup or an earlier state, and not from a survivor. */
    int64_t locks_free_ms; /* The Unix time by which the sessions of the old lock holders have expired. */
};

/* Returns false and sets errno on failure. */
bool handoff_write(const char *dir, struct handoff h);
/* Without the file, as after a recovery by version 0.4, the users count as old. */
struct handoff handoff_read(const char *dir);
