/* replica_stubs.h - the part of a fake replica that tests of the request path have no reason to vary. Include it in
 * one file of a program, which defines the other functions of raft/replica.h. */
#pragma once
#include "raft/replica.h"
#include <string.h>

/* A node without members sends events to nobody. */
void replica_status(const struct replica *r, struct replica_status *ret)
{
    (void)r;
    memset(ret, 0, sizeof *ret);
}

bool replica_awaits_state(const struct replica *r)
{
    (void)r;
    return false;
}

enum tenure replica_tenure(const struct replica *, uint64_t)
{
    return TENURE_MEMBER;
}

bool replica_log_is_full(struct replica *r)
{
    (void)r;
    return false;
}

uint64_t replica_sync_us_median(const struct replica *r)
{
    (void)r;
    return 0;
}

uint64_t replica_free_bytes(const struct replica *r)
{
    return replica_has_reserve(r) ? UINT64_MAX : 0;
}

void replica_hurry(struct replica *r)
{
    (void)r;
}

bool replica_payload(const struct replica *r, uint64_t index, const uint8_t **ret, size_t *ret_len)
{
    (void)r, (void)index;
    *ret = NULL;
    *ret_len = 0;
    return true;
}

uint64_t replica_read_term(const struct replica *r)
{
    return replica_term(r);
}

bool replica_read_confirmed_by(const struct replica *r, uint64_t peer, uint64_t term)
{
    (void)peer;
    return replica_ready(r) && term == replica_term(r);
}

static void leave_unstamped(void *ctx, uint8_t *batch, size_t len)
{
    (void)ctx, (void)batch, (void)len;
}

static void log_nothing(void *ctx, int level, const char *text)
{
    (void)ctx, (void)level, (void)text;
}
