/* leaders.c - a ring. The first leader that a node learns of is no change: else each start would count as one. */
#include "node/server/member/status/leaders.h"

void leaders_note(struct leaders *l, uint64_t leader, uint64_t term, uint64_t now_ms)
{
    if (l->n > 0 && leaders_at(l, 0)->leader == leader)
        return;
    l->ring[l->n++ % LEADERS_MAX] = (struct leadership){leader, term, now_ms};
    if (leader == 0)
        return;
    l->changes += l->last != 0 && l->last != leader;
    l->last = leader;
}

const struct leadership *leaders_at(const struct leaders *l, size_t i)
{
    return i < l->n && i < LEADERS_MAX ? &l->ring[(l->n - 1 - i) % LEADERS_MAX] : NULL;
}
