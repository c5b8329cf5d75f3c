/* joined.h - the logs of all data directories as one, for when each of them is damaged somewhere. */
#pragma once
#include "node/cli/recover/remains.h"

/* The log that continues the committed entry `base`. *ret is NULL if no copy has a log. False, with a message: a file
 * cannot be read, or there is no memory. */
bool joined_log(const struct remains *all, size_t n, struct log_id base, char error[256], struct log **ret);
/* Adds all[*n], whose log continues the latest state at or before the index `until`, unless that log is empty. */
bool joined_add(struct remains *all, size_t *n, uint64_t until, char error[256]);
