/* phases.c - the names are told to clients and scrapers, and are for ever. */
#include "node/server/requests/phases.h"

const char *phase_name(enum phase phase)
{
    static const char *const names[PHASES_N] = {[PHASE_QUEUE] = "queue",     [PHASE_LEADER] = "leader",
                                                [PHASE_FORWARD] = "forward", [PHASE_SYNC] = "sync",
                                                [PHASE_APPLY] = "apply",     [PHASE_REPLICATION] = "replication",
                                                [PHASE_ROUND] = "round",     [PHASE_READ] = "read"};
    return names[phase];
}

enum phase phases_longest(const struct phases *p)
{
    unsigned longest = 0;
    for (unsigned i = 1; i < PHASES_N; i++)
        if (p->us[i] > p->us[longest])
            longest = i;
    return (enum phase)longest;
}
