/* info.h - the INFO command's text: sections of "name:value" lines. info.c describes each field.
 * The command line and the client libraries read the section "holdfast", so its names and values are stable. */
#pragma once
#include "node/resp/resp.h"

#define INFO_REDIS_VERSION "7.2.0" /* What clients may take this server for. */

struct server;

/* The sections named by args (n may be 0) into text. Unknown names give nothing. as_sentinel: the client expects a
 * Redis Sentinel. */
void info_write(struct server *s, bool as_sentinel, const struct bytes *args, size_t n, struct buf *text);
