/* job_owners.h - workflows and schedules as the owners of jobs. */
#pragma once
#include "store/queues/job_owner.h"

/* For struct op_hooks. */
extern const struct job_owner job_owners;
