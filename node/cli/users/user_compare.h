/* user_compare.h - keeps the record in the cluster's directory current, and finds where the cluster differs from it. */
#pragma once
#include "node/cli/cluster/report.h"
#include "node/cli/users/user.h"

/* Runs a verb that changes the user call->name, and then records that user. */
enum ctl_exit user_run_and_record(struct user_call *call, enum ctl_exit (*verb)(struct user_call *call));
/* Refuses to enable a user with a password or permissions that the directory has given up, unless --yes is given. */
[[nodiscard]] enum ctl_exit user_check_revocation(const struct user_call *call, const struct account *a);
/* Prints a note about each difference of call->name, or of all users if that is NULL. */
void user_warn_about_differences(const struct user_call *call);
/* The same as notes of `holdfast status`, if its profile is that of a cluster's directory. */
void user_note_differences(const struct ctl *ctl, struct report *r);
