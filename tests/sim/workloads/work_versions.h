/* work_versions.h - how the workload `versions` follows the log. Other runs ignore these calls. */
#pragma once
#include "store/store.h"

void work_versions_begin_entry(struct store *s, uint64_t index);
/* After each command that is not inside another one, with the offsets of its reply in the entry's outcomes. */
void work_versions_note_command(const struct command *c, size_t reply_at, size_t reply_end);
/* The outcomes are NULL if the entry could not be applied. */
void work_versions_end_entry(uint64_t index, const struct outcome_buf *outcomes);
