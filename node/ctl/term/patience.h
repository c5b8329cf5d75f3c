/* patience.h - what a terminal shows while a node is silent: from the first second on, for how long it was waited. */
#pragma once
#include "node/ctl/ctl.h"
#include "node/ctl/term/progress.h"
#include "store/thread/thread.h"
#include <stdbool.h>

struct patience {
    struct progress line;
    unsigned timeout_ms;
    struct thread thread;
};

/* Around a call that blocks for up to timeout_ms. Nothing is shown without a terminal, nor in somebody's picture. */
void patience_begin(struct patience *p, const struct ctl *ctl, unsigned timeout_ms);
/* The line is gone when this returns. */
void patience_end(struct patience *p);
