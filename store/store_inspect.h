/* store_inspect.h - reads this node's own state for monitoring, outside any command. Loop thread. */
#pragma once
#include "store/jobs/job_view.h"

struct store;

/* Calls `inspect`, which may use only this header and job_view.h. now_ms: as for store_read_within().
 * Errors: as of store_read_within(). The caller must then discard what `inspect` has read. */
int store_inspect(struct store *s, uint64_t now_ms, void (*inspect)(struct op_context *cx, void *ctx), void *ctx);
/* Calls `each` for every limit on the number of things in the whole state. The names are static, and public. */
void store_each_limit(struct op_context *cx, void (*each)(void *ctx, const char *name, uint64_t used, uint64_t max),
                      void *ctx);

typedef void store_holder_fn(void *ctx, const char *limit, struct bytes user, uint64_t held);
/* Calls `each` for every user who holds some of a limit of store_each_limit(). `user` is valid during the call. */
void store_each_holder(struct op_context *cx, store_holder_fn *each, void *ctx);
/* The same for the limit "data_bytes". For a user without prefixes, that is this node's estimate. */
void store_each_writer(const struct store *s, store_holder_fn *each, void *ctx);
