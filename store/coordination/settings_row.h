/* settings_row.h - the row that holds the cluster's settings (store/codec/settings_map.h). Feature level 7.
 *
 * The nodes decide what to change. No command's effect depends on a setting, except on the password: a node that lags
 * still has an earlier one. */
#pragma once
#include "store/codec/user.h"
#include "store/context/op.h"

/* Borrowed as a row is. Empty if there is none. */
struct bytes settings_row_get(struct rows *rows);
/* Takes no revision, so that tokens and versions do not depend on the nodes' files. */
void settings_row_patch(struct op_context *cx, struct bytes patch);
/* Records the passwords that the user default loses, so that an outdated file cannot bring them back. Invalidates
 * borrowed rows. */
void settings_row_revoke(struct op_context *cx, const struct user *before, const struct user *after);
/* Has another value of the setting requirepass replaced the one with this proof (store/codec/user.h)? Invalidates
 * borrowed rows. */
bool settings_row_has_replaced(struct rows *rows, struct bytes proof);
/* Returns the rules for a user, with the state's value of requirepass in place of the one that their node had
 * (USER_RULE_IF_NOPASS). The result may point into `buffer`. Invalidates borrowed rows. */
struct bytes settings_row_update_rules(struct op_context *cx, struct bytes rules, struct user_draft *buffer);
