/* pace.c - the place of a note is its index; a newer one takes it over. */
#include "node/cluster/pace.h"
#include <stddef.h>
#include <string.h>

void pace_note(struct pace *p, uint64_t index, uint64_t now_us, uint64_t applied_us)
{
    p->notes[index % PACE_NOTES] = (struct pace_note){index, now_us, applied_us};
}

const struct pace_note *pace_of(const struct pace *p, uint64_t index)
{
    const struct pace_note *note = &p->notes[index % PACE_NOTES];
    return note->index == index && index != 0 ? note : NULL;
}

void pace_forget(struct pace *p)
{
    memset(p, 0, sizeof *p);
}
