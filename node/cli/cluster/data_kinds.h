/* data_kinds.h - what the data consists of, and how near each user is to its quota, from ACL QUOTA. */
#pragma once
#include "node/cli/cluster/report.h"

/* Notes the users who are near their quota, and what fills the cluster's quota. */
void data_kinds_add_notes(const struct ctl *ctl, struct report *r);
/* The reply of ACL QUOTA for one user, once the node has counted its data or the timeout has passed. The caller frees
 * it. NULL: the cluster reports nothing. */
struct resp_value *data_kinds_of_user(const struct ctl *ctl, const char *user);
/* For a user who has just got a quota. */
void data_kinds_warn_if_full(const struct ctl *ctl, const char *user);
/* Describes one map of that reply, such as "1200 bytes (keys: 900, locks: 300)". Returns ret. */
#define DATA_KINDS_TEXT_BYTES 256
const char *data_kinds_describe(const struct resp_value *map, char ret[DATA_KINDS_TEXT_BYTES]);
