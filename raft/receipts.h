/* receipts.h - keeps the entries for a follower that lags from filling its link, because the replies to its clients
 * wait behind them. The leader sends a probe after the entries, and a window limits the bytes without such a receipt.
 * A follower answers a probe at once, so its disk does not count. This affects liveness only. */
#pragma once
#include "raft/io/window.h"
#include "raft/replica.h"

#define RECEIPT_ROUND 0 /* Of the probe. No read waits for this round. */

/* Of one peer's link. */
struct receipts {
    uint64_t term;
    struct window window;
    uint64_t bytes;       /* Sent, and without a receipt. */
    uint64_t asked_bytes; /* Those of them that the pending probe covers; 0: none is pending. */
    uint64_t asked_ms;
    uint64_t forwards_until_ms;
};

/* How many more bytes of entries may leave for the peer. */
uint64_t receipts_allow(struct replica *r, uint64_t peer);
/* So many have left. */
void receipts_note_sent(struct replica *r, uint64_t peer, uint64_t bytes);
void receipts_receive(struct replica *r, uint64_t peer);
/* The peer is forwarding a large batch. Its receipts wait behind that, so they say nothing about our link to it. */
void receipts_note_forward(struct replica *r, uint64_t peer);
