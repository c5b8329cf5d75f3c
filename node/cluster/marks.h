/* marks.h - the state hash at round indexes of the log, the last few of them: what nodes that are never at the same
 * index in the same moment can be compared by, afterwards, without an entry of the log for it. Loop thread. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define MARKS_EVERY 512 /* Entries; on all nodes the same, or they have no index in common. */
#define MARKS_KEPT 64

struct marks {
    struct mark {
        uint64_t index, hash; /* index 0: none yet. */
    } list[MARKS_KEPT];
};

/* The state has this hash after the entry at `index`. */
void marks_note(struct marks *m, uint64_t index, uint64_t hash);
/* The state was replaced as a whole: what it was before is not its past. */
void marks_forget(struct marks *m);
