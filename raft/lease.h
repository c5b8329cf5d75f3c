/* lease.h - reads without a round, for those who trust their clocks.
 *
 * A round of read_index.c proves that nobody had been elected in a later term when it began. Whoever is elected waits
 * for twice the lease before it is ready, whether it reads by leases itself or not. So for one lease from a round's
 * beginning no successor proposes anything, unless its clock runs more than twice as fast as ours, or ours stands
 * still. What we have proposed it may commit sooner: so the lease holds only while all of our log is applied. */
#pragma once
#include "raft/replica.h"

struct lease {
    unsigned ms;
    bool is_used;
    uint64_t term, until_us;
    uint64_t rounds_saved;
    uint64_t wait_ms; /* A new leader waits until then; 0: no longer. */
};

void lease_elected(struct replica *r);
/* Has a predecessor's certainly ended? */
bool lease_is_waited_out(struct replica *r);
/* A round has its majority. */
void lease_renew(struct replica *r, uint64_t began_us);
/* now_us: read after the reads have come, as the process may have been stopped before. */
bool lease_holds(const struct replica *r, uint64_t now_us);
