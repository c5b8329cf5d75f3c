/* quarantine.h - a state file that is not to be trusted is moved out of the way, never deleted. */
#pragma once
#include "store/rows/state_file.h"
#include <stdint.h>

#define STORE_QUARANTINE_NAME_MAX 64

/* Quarantine the state file of dir, which nobody has open, as state.db.damaged-INDEX, with SQLite's journal; how it is
 * called then. Without one, nothing happens. Durable. Errors: STORE_EIO. */
int store_quarantine(const char *dir, uint64_t index, char error[256], char ret_name[STORE_QUARANTINE_NAME_MAX]);
