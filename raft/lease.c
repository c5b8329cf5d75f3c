/* lease.c - nothing of it is stored or sent: a node that starts again must be elected again, and waits then. */
#include "raft/replica_internal.h"

#define LEASE_DRIFT 2u

void replica_use_lease(struct replica *r, bool use)
{
    r->lease.is_used = use;
}

void lease_elected(struct replica *r)
{
    r->lease.wait_ms = r->lease.ms == 0 ? 0 : replica_now(r) + 1 + (uint64_t)LEASE_DRIFT * r->lease.ms;
}

bool lease_is_waited_out(struct replica *r)
{
    if (r->lease.wait_ms != 0 && replica_now(r) >= r->lease.wait_ms)
        r->lease.wait_ms = 0;
    return r->lease.wait_ms == 0;
}

void lease_renew(struct replica *r, uint64_t began_us)
{
    r->lease.term = raft_current_term(&r->raft);
    r->lease.until_us = began_us + UINT64_C(1000) * r->lease.ms;
}

bool lease_holds(const struct replica *r, uint64_t now_us)
{
    if (!r->lease.is_used || r->lease.term != raft_current_term(&r->raft))
        return false;
    return r->applied == log_last(r->log) && now_us < r->lease.until_us;
}
