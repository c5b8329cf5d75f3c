/* user_same.h - compares a stored user with one that a cluster or its directory describes. Any thread. */
#pragma once
#include "store/base/bytes.h"

/* Do both have the same state, passwords, quota and permissions? Each is the text of a stored user, or a line of
 * ACL LIST without "user NAME ". Invalid rules equal nothing. */
bool user_is_same(struct bytes a, struct bytes b);
