/* work_script.h - what the workload `script` checks in the log. */
#pragma once
#include "store/base/bytes.h"

/* For each entry that is applied. */
void work_script_check_entry(uint64_t index, struct bytes entry);
