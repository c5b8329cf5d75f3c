/* store_inspect.c - see store_inspect.h. */
#include "store/store_inspect.h"
#include "store/store_internal.h"

int store_inspect(struct store *s, uint64_t now_ms, void (*inspect)(struct family *f, void *ctx), void *ctx)
{
    struct outcome_buf out = {0};
    if (s->fatal != 0)
        return s->fatal;
    struct family f = store_family(s, &out, now_ms);
    inspect(&f, ctx);
    int rc = store_check_run(s, &out);
    outcome_buf_release(&out);
    return rc;
}
