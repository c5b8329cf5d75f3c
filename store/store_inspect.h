/* store_inspect.h - reads this node's own state for monitoring, outside any command. Loop thread. */
#pragma once
#include "store/jobs/job_view.h"

struct store;

/* Calls `inspect`, which may use only store_each_limit() and job_view.h. now_ms: as for store_read_within().
 * Errors: as of store_read_within(). The caller must then discard what `inspect` has read. */
int store_inspect(struct store *s, uint64_t now_ms, void (*inspect)(struct family *f, void *ctx), void *ctx);
/* Calls `each` for every limit on the number of things in the whole state. The names are static, and public. */
void store_each_limit(struct family *f, void (*each)(void *ctx, const char *name, uint64_t used, uint64_t max),
                      void *ctx);
