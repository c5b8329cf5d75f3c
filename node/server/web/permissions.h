/* permissions.h - what a logged-in user may do, so that the pages offer only that. The answers are advice: each command
 * is checked again when it runs. */
#pragma once
#include "node/server/conn/conn.h"

/* Appends a map of `level`, the cluster's feature level, and `patterns`, the glob patterns of the readable names. */
void permissions_describe(struct server *s, struct conn *c, struct buf *out);
/* Appends a Boolean for each RESP command in body. Nothing is run or logged. Returns NULL, or a RESP error. */
const char *permissions_test(struct server *s, struct conn *c, bool may_act, struct bytes body, struct buf *out);
