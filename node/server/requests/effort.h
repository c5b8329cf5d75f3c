/* effort.h - how long commands will take to apply, reckoned by how long those before them took on this node. A batch is
 * closed by it: while an entry is applied, the loop of every node hears nobody. Loop thread. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#define EFFORT_NOTES 64 /* A power of two, more batches than are in flight. */

/* What is reckoned apart: one of the latter may take as long as a thousand of the former. */
enum effort_kind { EFFORT_COMMAND, EFFORT_PROGRAM /* a script or a transaction */, EFFORT_KINDS };

struct effort_sum {
    double us, n; /* What is older counts for less. */
};

struct effort_past {
    struct effort_sum lately, longer;
};

struct effort_note {
    uint64_t seq;
    uint32_t n[EFFORT_KINDS];
};

struct effort {
    struct effort_past past[EFFORT_KINDS];
    struct effort_note notes[EFFORT_NOTES];
};

void effort_init(struct effort *e);
/* What one more is likely to take. */
double effort_us(const struct effort *e, enum effort_kind kind);
/* This node's batch seq, of n commands of each kind, is on its way; and it was applied here, which took so long. */
void effort_begin(struct effort *e, uint64_t seq, const uint32_t n[EFFORT_KINDS]);
void effort_end(struct effort *e, uint64_t seq, uint64_t us);
