/* state_fetch.h - a replica whose state is missing gets one from any other node. Inside the replica only; loop thread.
 * While `awaiting`, it is receiving when snapshot_receive.h is FILLING or CHECKING, else asking or resting.
 *
 *     state      event                                           then
 *     (start)    the log begins behind the state                 asking
 *     asking     replica_rest()                                  resting
 *                FETCH_ASK_MS pass; who was asked is gone        ask the leader and the others by turns
 *                answer COMES                                    the same peer is asked next
 *                answer BUSY, BEHIND or NONE                     noted for the operator
 *                a head that reaches the log                     receiving
 *     resting    a head                                          ignored
 *                its time is over                                asking
 *     receiving  the link breaks; no chunk for FETCH_SILENCE_MS  asking; what has come is kept
 *                given up, or the file is damaged                asking
 *                the file is sound                               put in place; the core starts
 *     any        a peer asks for our state                       answer NONE */
#pragma once
#include "raft/link/frames.h"
#include "raft/replica.h"

struct state_fetch {
    bool awaiting;
    uint64_t least; /* Index that it must have reached. */
    uint64_t asked; /* Who was asked last; 0: nobody was there. */
    uint64_t leads; /* Who was heard leading since. */
    bool comes;     /* Who was asked makes one. */
    size_t turn;    /* Place in `peers` of who was asked last in turn. */
    uint64_t patience_ms, said_ms;
    uint64_t rests_until_ms; /* Nobody is asked, and nothing taken, before. */
    char words[128];         /* What stands in the way. */
};

void state_fetch_begin(struct replica *r);
void state_fetch_timer(struct replica *r);
void state_fetch_receive(struct replica *r, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
/* May this one be taken in? */
bool state_fetch_takes(const struct replica *r, uint64_t from, const struct frame_install *m);
void state_fetch_installed(struct replica *r);
void state_fetch_answer(struct replica *r, uint64_t to, enum frame_wanted_code code);
