/* settings_row.h - the row that holds the cluster's settings (store/codec/settings_map.h). Feature level 7.
 *
 * The state only keeps the map. No command's effect depends on a setting, and the nodes decide what to change. */
#pragma once
#include "store/codec/user.h"
#include "store/context/op.h"

/* Borrowed as a row is. Empty if there is none. */
struct bytes settings_row_get(struct rows *rows);
/* Takes no revision, so that tokens and versions do not depend on the nodes' files. */
void settings_row_patch(struct op_context *cx, struct bytes patch);
/* Records the passwords that the user default loses, so that an outdated file cannot bring them back. Invalidates
 * borrowed rows. */
void settings_row_revoke(struct op_context *cx, struct bytes text_before, const struct user *after);
