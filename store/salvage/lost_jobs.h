/* lost_jobs.h - rebuilds the queues, workflows and schedules of a salvaged state that lacks some of their rows. */
#pragma once
#include "store/salvage/losses.h"

/* Keeps every job, run and schedule whose own rows are in `db`, and adds the others to the losses. All rows of the jobs
 * are in memory meanwhile. Commits the caller's transaction, and begins another one. `unix_ms` is the time of the
 * state, for the case that the row with the cluster's time is lost. Errors: those of SQLite; STORE_ENOMEM. */
int lost_jobs_rebuild(struct losses *l, sqlite3 *db, const struct meta *m, int64_t unix_ms);
