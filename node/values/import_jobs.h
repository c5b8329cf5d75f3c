/* import_jobs.h - the check that IMPORTJOBS and `holdfast import` share. */
#pragma once
#include "store/codec/job_items.h"

/* Checks that the payload, result and checkpoint are of their types. False: `error` says why, without an error code. */
bool import_jobs_check_types(const struct job_item *item, char error[JOB_ERROR_TEXT_BYTES]);
