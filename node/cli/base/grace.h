/* grace.h - the grace period of a recovered cluster (store/coordination/lock_recovery.h), as a client sees it. */
#pragma once
#include "node/cli/base/view.h"
#include "store/codec/recovery_lock.h"
#include <string.h>

static const char *const grace_request[] = {"LOCK", "INFO", LOCK_RECOVERY_NAME};

/* From the reply to that request, which may be NULL or an error. 0: no grace period is running. */
static inline int64_t grace_left_s(const struct resp_value *reply)
{
    const struct resp_value *holders =
        reply != nullptr && view_pairs(reply) > 0 ? view_field(reply, "holders") : nullptr;
    if (holders == nullptr || holders->n == 0 || strcmp(view_text(&holders->parts[0], "owner"), "recovery") != 0)
        return 0;
    return (view_int(&holders->parts[0], "left") + 999) / 1000;
}
