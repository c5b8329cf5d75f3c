#include "raft/replica_internal.h"

#define LOST_MS 2000 /* A follower ignores probes at times, for example while it fetches a state. */
#define FORWARDS_MS 1000

/* The windows of the origins already limit the entries that are not committed. */
uint64_t receipts_allow(struct replica *r, uint64_t peer)
{
    struct receipts *x = &r->receipts[replica_place(r, peer)];
    if (x->term != raft_current_term(&r->raft))
        *x = (struct receipts){.term = raft_current_term(&r->raft)};
    uint64_t now_ms = replica_now(r), window = window_bytes(&x->window, now_ms * 1000);
    if (x->asked_bytes != 0 && now_ms >= x->asked_ms + LOST_MS)
        x->bytes = x->asked_bytes = 0;
    if (replica_match(r, peer) >= raft_commit_index(&r->raft) || now_ms < x->forwards_until_ms)
        return UINT64_MAX;
    return x->bytes < window ? window - x->bytes : 0;
}

void receipts_note_sent(struct replica *r, uint64_t peer, uint64_t bytes)
{
    struct receipts *x = &r->receipts[replica_place(r, peer)];
    uint8_t frame[FRAME_PROBE_BYTES];
    x->bytes += bytes;
    if (x->asked_bytes != 0 || x->bytes < WINDOW_BYTES_MIN / 2)
        return;
    x->asked_bytes = x->bytes;
    x->asked_ms = replica_now(r);
    size_t len = frame_probe_encode(&(struct frame_probe){raft_current_term(&r->raft), RECEIPT_ROUND}, frame);
    r->io->ops->send(r->io, peer, FRAME_PROBE, frame, len, NULL, 0);
}

void receipts_receive(struct replica *r, uint64_t peer)
{
    if (!replica_link_up(r, peer) || raft_state(&r->raft) != RAFT_LEADER)
        return;
    struct receipts *x = &r->receipts[replica_place(r, peer)];
    uint64_t now_ms = replica_now(r);
    if (x->asked_bytes == 0)
        return;
    window_note(&x->window, (struct window_sample){x->asked_bytes, (now_ms - x->asked_ms) * 1000}, now_ms * 1000);
    x->bytes -= x->asked_bytes;
    x->asked_bytes = 0;
    send_resume(r, peer);
    receipts_note_sent(r, peer, 0);
}

void receipts_note_forward(struct replica *r, uint64_t peer)
{
    if (replica_link_up(r, peer))
        r->receipts[replica_place(r, peer)].forwards_until_ms = replica_now(r) + FORWARDS_MS;
}
