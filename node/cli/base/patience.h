/* patience.h - what a terminal shows while a node is silent: from the first second on, for how long it was waited. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/base/progress.h"
#include "store/base/thread.h"

struct patience {
    struct progress line;
    unsigned timeout_ms;
    struct thread thread;
};

/* Around a call that blocks for up to timeout_ms; 0: without a limit. Nothing is shown without a terminal, nor in
 * somebody's picture. */
void patience_begin(struct patience *p, const struct ctl *ctl, unsigned timeout_ms);
/* The line is gone when this returns. */
void patience_end(struct patience *p);
