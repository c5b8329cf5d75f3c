/* store_inspect.h - reads the jobs of this node's own state for monitoring, outside any command. Loop thread. */
#pragma once
#include "store/jobs/job_view.h"

struct store;

/* Calls `inspect`, which may use only the functions of job_view.h. now_ms: as for store_read().
 * Errors: as of store_read(). The caller must then discard what `inspect` has read. */
int store_inspect(struct store *s, uint64_t now_ms, void (*inspect)(struct family *f, void *ctx), void *ctx);
