/* collection.h - `holdfast get` for a list, a hash, a set, a sorted set or a stream. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/import/record.h"

/* Reads the whole value with one command and prints it. Returns CTL_NO, silently, if the key no longer exists. */
enum ctl_exit collection_print(const struct ctl *ctl, const char *key);
/* Reads a value of a known type into *r, whose pieces the caller releases. The record's key lacks the namespace.
 * Returns CTL_NO, without a message, if the key does not exist. */
enum ctl_exit collection_read(const struct ctl *ctl, struct bytes key, enum value_type type, struct record *r);
/* Returns the position of the first element, pair or entry. The last one ends at r->pieces.len. */
size_t collection_first_line(const struct record *r);
/* Prints the element, pair or entry at *at, with tabs between its strings, and advances *at. */
void collection_print_line(const struct record *r, size_t *at);
