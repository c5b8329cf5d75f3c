/* usage.h - how much of the shared limits the users hold, from ACL USAGE. */
#pragma once
#include "node/cli/cluster/report.h"

/* Adds a note about the user behind each limit that is nearly reached, and returns the same facts as a JSON array. */
json_t *usage_add_notes(const struct ctl *ctl, struct report *r);
/* Returns an object with the amount that the user holds of each limit. Its connections are summed over the nodes that
 * respond. NULL: no node has reported any usage. */
json_t *usage_of_user(const struct ctl *ctl, const char *user);

/* Returns the number of the user's sessions, or -1 if the request fails. */
int64_t usage_count_sessions(const struct ctl *ctl, const char *user);
/* The cluster ends many sessions incrementally. Waits until the user has none, or their number stops falling. A failure
 * has been reported on standard error. */
enum ctl_exit usage_await_no_sessions(const struct ctl *ctl, const char *user);
/* Locks with owners outlive sessions. Reports on standard error those under each "PREFIX*" that a user may write. */
void usage_note_locks(const struct ctl *ctl, const char *rules);
/* Names the user's schedules that are stopped, and how to take them over. If the user has lost its login, it also names
 * those that go on, as they do below feature level 7. */
void usage_note_schedules(const struct ctl *ctl, const char *user, bool has_lost_login);

#define USAGE_LOCKS_WARNING "A program that can no longer log in may rely on its locks for up to its session's TTL."
