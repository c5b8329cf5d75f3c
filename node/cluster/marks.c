/* marks.c - a ring: each round index has its place. */
#include "node/cluster/marks.h"
#include <string.h>

void marks_note(struct marks *m, uint64_t index, uint64_t hash)
{
    if (index % MARKS_EVERY == 0)
        m->list[index / MARKS_EVERY % MARKS_KEPT] = (struct mark){index, hash};
}

void marks_forget(struct marks *m)
{
    memset(m, 0, sizeof *m);
}
