/* workflow_record.h - the stored form of a workflow's run and of its steps. */
#pragma once
#include "store/workflows/workflow.h"

#define WORKFLOW_RECORD_BYTES_MAX (160 + JOB_ID_BYTES_MAX + JOB_NAME_BYTES_MAX)

/* The record begins with the reference to the run's tree, which these two functions leave alone. */
struct bytes workflow_record_encode(const struct workflow_run *run, unsigned level,
                                    uint8_t ret[WORKFLOW_RECORD_BYTES_MAX]);
void workflow_record_decode(struct bytes value, struct workflow_run *ret);

/* The position is not part of the value. */
struct bytes workflow_record_encode_step(const struct workflow_step *step, struct job_key *ret);
void workflow_record_decode_step(struct bytes value, struct workflow_step *ret);
