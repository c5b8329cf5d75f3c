/* quarantine.h - moves a state file that cannot be trusted out of the way, and brings back one that is intact after all.
 * Nobody may have the state file of the directory open. */
#pragma once
#include "store/rows/state_file.h"
#include <stdint.h>

#define STORE_QUARANTINE_NAME_MAX 64

/* Renames the state file of dir and its WAL to state.db.damaged-INDEX, durably, and returns that name. Without a state
 * file nothing is renamed. Errors: STORE_EIO. */
int store_quarantine(const char *dir, uint64_t index, char error[256], char ret_name[STORE_QUARANTINE_NAME_MAX]);
/* The same for a state that differs from the majority's. Such a file verifies but is wrong, so its name ends in
 * "-diverged" and store_find_quarantined() never returns it. */
int store_quarantine_diverged(const char *dir, uint64_t index, char error[256],
                              char ret_name[STORE_QUARANTINE_NAME_MAX]);

struct quarantine_search {
    const char *dir;
    const uint8_t *cluster_id; /* NULL: any cluster. */
    uint64_t min_applied;      /* At least 1. */
    const char *excluded;      /* The name of a diverged file that lacks the suffix, or "". */
    uint64_t identity;         /* The cluster's random identity; 0: not known. */
};
/* Finds the quarantined file with the highest applied index that passes a check of every page and row. Errors:
 * STORE_EMISSING (there is none), STORE_EIO, STORE_ENOMEM. */
int store_find_quarantined(const struct quarantine_search *search, char error[256],
                           char ret_name[STORE_QUARANTINE_NAME_MAX]);
/* Calls `each` with the name of every quarantined file that has not diverged. Errors: STORE_EIO. */
int store_each_quarantined(const char *dir, const char *excluded, void (*each)(void *ctx, const char *name), void *ctx,
                           char error[256]);
/* Makes a quarantined file the one with which the next store_open() replaces the state file. */
int store_unquarantine(const char *dir, const char *name, char error[256]);
