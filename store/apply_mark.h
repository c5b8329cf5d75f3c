/* apply_mark.h - records which command the store is applying, so that a crash or a hang can be traced to it.
 *
 * A mark has no pointers, and may be in shared memory or in a file. Other threads may read its atomic fields at
 * any time, and the rest once those have stopped changing. */
#pragma once
#include "store/codec/command.h"
#include "store/codec/user.h"
#include <stdatomic.h>

#define APPLY_MARK_TEXT_BYTES 280
#define APPLY_MARK_RUNBOOK "docs/operating/runbook.md#a-log-entry-cannot-be-applied"

struct apply_mark {
    _Atomic uint64_t index;    /* Of the log entry; 0: none is being applied. */
    _Atomic uint32_t position; /* Of the command in the entry, from 1; 0: before the first command. */
    uint16_t op;               /* Inside ONCE and GUARD. */
    uint16_t user_len;         /* 0: the leader proposed the command by itself. */
    char user[USER_NAME_BYTES_MAX];
};

struct store;
/* The store updates `mark` from now on. The mark stays set if an entry fails for lack of memory. */
void store_use_mark(struct store *s, struct apply_mark *mark);
/* Calls `changed` after each update of the mark. NULL ends that. */
void store_on_mark(struct store *s, void (*changed)(void *ctx), void *ctx);
/* For the store. */
void store_report_mark(const struct store *s);

/* Both accept a NULL mark. `origin` is the node of the batch. */
void apply_mark_entry(struct apply_mark *m, uint64_t index);
void apply_mark_command(struct apply_mark *m, uint32_t position, uint64_t origin, const struct command *c);
/* Returns one printable line, whatever the mark contains: "log entry 12, command 3 (COPY by user 'app')". */
const char *apply_mark_text(const struct apply_mark *m, char ret[APPLY_MARK_TEXT_BYTES]);
