/* script_context.h - the part of struct op_context that belongs to scripts. A batch and a read each have one. */
#pragma once
#include "store/context/op.h"

/* The state of a read whose scripts may turn out to need the log (store/trial.h). */
enum trial {
    TRIAL_NONE,
    TRIAL_RUNS,
    TRIAL_STORES, /* Ended: a script is not stored yet. Its next call may need no log. */
    TRIAL_WRITES, /* Ended: a script was about to write, or to ask for the time or about the leader. */
};

struct script_context {
    struct script_cache *cache;
    const struct script_host *host; /* NULL: this program runs no scripts. */
    const struct script_node *node; /* May be NULL. */
    struct script_time *time;       /* For TIME. */
    uint64_t wall_us;               /* The wall clock at now_ms. 0: unknown. */
    struct effects *effects;      /* Of a command of the log that has scripts, from feature level 4. Otherwise NULL. */
    struct script_inputs *inputs; /* Of the running script. NULL: they are not noted. */
    enum trial trial;
    bool lacks_hash_seed; /* The cause of `out->failed`: see script_can_seed_lua(). */
};
