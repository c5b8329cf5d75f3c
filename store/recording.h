/* recording.h - the log entry that a dry run writes for a new batch. A command with scripts is recorded as their
 * effects (store/script/effects.h), and any other command as it is. */
#pragma once
#include "store/script/effects.h"

struct recording {
    struct buf *entry;
    size_t bytes_max;
    uint32_t n; /* Commands in the entry. */
};

/* How long the next command may be in the entry. Room for a cut after it is kept. */
size_t recording_room(const struct recording *r);
/* After a command with scripts has run. If memory ran out, rejects the command instead of failing the store. */
void recording_reject_without_memory(struct recording *r, struct op_context *cx);
/* Appends the command that has run. `effects` is NULL if it has no scripts. Returns its length in the entry. */
size_t recording_add(struct recording *r, struct effects *effects, struct command *decoded, struct bytes command);
/* Completes the entry of a batch of n commands. Those that did not run must not run later either, so a cut follows. */
void recording_end(struct recording *r, uint32_t n);
