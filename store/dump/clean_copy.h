/* clean_copy.h - a copy of the state without deleted data. Every state file that leaves a node for another purpose than
 * replication is made here. Any thread.
 *
 * Both calls write into dest, which is missing or empty, and sync and verify it. Errors: enum store_err, with a sentence.
 * The caller then removes dest. */
#pragma once
#include "store/files/snapshot.h"

/* From the state file of a running node, at an index that is not before its last finished merge. */
[[nodiscard]] int clean_copy_of_node(const char *state, const char *dest, const struct snapshot_pace *pace,
                                     char error[256]);
/* From a file that no node has open. */
[[nodiscard]] int clean_copy_of_file(const char *path, const char *dest, char error[256]);
