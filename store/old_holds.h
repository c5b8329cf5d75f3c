/* old_holds.h - how long the clients of a lost cluster may still rely on their locks and jobs. For store_refound.c. */
#pragma once
#include "store/context/op.h"
#include "store/store_refound.h"

struct old_lock;

/* Zero-initialize it. */
struct old_holds {
    struct old_lock *locks; /* The longest time first. A name may occur several times. */
    size_t n, cap;
    int64_t grace_ms;
};

/* Call it while the state still has the old sessions. Errors: as store_apply(). */
[[nodiscard]] int old_holds_measure(struct store *s, const struct refound *r, struct old_holds *ret);
/* Lets the recovery hold those of the locks that are free, and starts the grace period. */
void old_holds_take_over(struct op_context *cx, const struct old_holds *old, struct refound_holds *ret);
void old_holds_release(struct old_holds *old);
