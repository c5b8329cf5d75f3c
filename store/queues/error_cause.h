/* error_cause.h - reduces an error message to its cause, so that errors that differ only in details count as one. */
#pragma once
#include "store/records/job_tree.h"

/* The cause is a glob pattern that matches the error. It has `*` in place of the details. */
void error_cause(struct bytes error, struct job_key *ret);
