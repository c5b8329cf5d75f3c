/* user_confirm.h - whether the cluster's directory vouches for a user that comes from a backup. */
#pragma once
#include "node/cli/setup/user_record.h"

/* Looks for the directory of ctl->client's cluster alongside HOLDFAST_PROFILE, in the working directory, and in
 * ./cluster. Sets *ret as user_record_with_passwords() does, or to nullptr if there is no such directory. A failure has
 * been reported on standard error. */
[[nodiscard]] enum ctl_exit user_record_find(const struct ctl *ctl, json_t **ret);
/* Has the entry recorded exactly this stored user, and does the user accept the directory's password file? `entry` may
 * be nullptr. */
bool user_record_confirms(const json_t *entry, struct bytes text);
