/* holdings.h - which user holds how much of each limit on the number of items. Feature level 5.
 *
 * An item is recorded under the user who created it, but only while the cluster has several users. Any other item
 * counts against its limit, and belongs to nobody. All calls invalidate borrowed rows. */
#pragma once
#include "store/codec/user.h"
#include "store/context/op.h"

/* Stored in keys. */
enum holding {
    HOLDING_NONE,
    HOLDING_SESSIONS,
    HOLDING_SCRIPTS,
    HOLDING_QUEUES,
    HOLDING_RUNS,
    HOLDING_RUNNING_RUNS,
    HOLDING_PENDING_RUNS,
    HOLDING_SCHEDULES,
    HOLDING_PERIOD_CLAIMS,
    HOLDING_KINDS
};

#define HOLDINGS_RECORD "holdings" /* The name of the shared tree (store/records/job_tree.h). */

struct user_name {
    size_t len;
    uint8_t base[USER_NAME_BYTES_MAX];
};

static inline struct bytes user_name_bytes(const struct user_name *name)
{
    return bytes_at(name->base, name->len);
}

struct user_name user_name_copy(struct bytes name);

/* False: nothing was ever recorded. */
bool holdings_exist(struct op_context *cx);
/* May the running command create another item, if `used` of `max` exist? The rule is that of share.h. */
bool holdings_allow(struct op_context *cx, enum holding kind, uint64_t used, uint64_t max);
/* The end of the error after holdings_allow() has returned false. Empty if the whole limit is in use. */
struct holdings_reason {
    char text[USER_NAME_BYTES_MAX + 128];
} holdings_reason(struct op_context *cx, enum holding kind, uint64_t used, uint64_t max);

/* Records a new item. Returns its user, or an empty name if it has none. */
struct user_name holdings_add(struct op_context *cx, enum holding kind, struct bytes item);
/* Does nothing unless the item is recorded under this user. */
void holdings_remove(struct op_context *cx, enum holding kind, struct bytes user, struct bytes item);
void holdings_remove_all(struct op_context *cx, enum holding kind);

uint64_t holdings_of(struct op_context *cx, enum holding kind, struct bytes user);
/* How many items the user of the running command has. */
uint64_t holdings_of_caller(struct op_context *cx, enum holding kind);
void holdings_each_user(struct op_context *cx, enum holding kind,
                        void (*each)(void *ctx, struct bytes user, uint64_t held), void *ctx);

/* Checks the tree, and calls `check` for each item (invariants.h). */
void holdings_check_invariants(struct invariants *c, void (*check)(struct invariants *c, enum holding kind,
                                                                   struct bytes user, struct bytes item));
