/* inputs.h - what a script learns from its node instead of from the state: TIME, os.clock(), INFO, PUBSUB and the
 * counts of PUBLISH. A dry run notes these inputs, so that another node can run the script again and get the same
 * reply (effects.h). */
#pragma once
#include "store/script/script_context.h"

#define SCRIPT_INPUTS_BYTES_MAX (64u << 10)

struct script_inputs {
    bool is_rerun;
    struct outcome_buf noted; /* Dry run. If it is `full` or has `failed`, the script cannot be run again. */
    struct bytes left;        /* Rerun. */
};

/* A dry run notes the outcome in *value. A rerun replaces it by the noted one. */
void inputs_pass(struct op_context *cx, struct outcome_buf *value);
int64_t inputs_pass_number(struct op_context *cx, int64_t n);
/* The script depends on something that cannot be noted. */
void inputs_forbid_rerun(struct op_context *cx);

static inline bool inputs_is_rerun(const struct op_context *cx)
{
    return cx->scripts->inputs != NULL && cx->scripts->inputs->is_rerun;
}
