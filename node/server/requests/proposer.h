/* proposer.h - the leader's queue of batches on their way into the log, its own and forwarded ones. Loop thread.
 *
 * The leader rejects a command that exceeds a quota (quota.h), or has the stamp of a machine that is no longer a member
 * (store/codec/user.h). An error takes the command's place, so the other commands of the batch are not affected.
 *
 * A batch with scripts is replaced by the result of a dry run (store/dry_run.h). The dry run first
 * replays the entries that are in the log but not yet applied, so scripts need not wait for a commit. If that replay
 * would cost too much, the batch and those behind it wait until more entries are applied. */
#pragma once
#include "node/server/requests/admission.h"
#include "raft/io/io.h"

#define PROPOSER_BATCHES_MAX 256

struct proposer {
    struct proposal {
        struct blob *batch;
        bool has_scripts;
    } queue[PROPOSER_BATCHES_MAX];
    size_t n;
    uint64_t slow_index;  /* The latest entry whose scripts took long. */
    uint64_t proposed_us; /* When this node last proposed batches. */
};

void proposer_release(struct proposer *p);
/* Takes a reference to the batch. is_short: admission_is_short(). False: the queue is full. */
bool proposer_add(struct requests *q, struct blob *batch, bool is_short);
/* Proposes what is queued, up to a batch that must wait. Origins are told of batches that cannot be proposed. */
void proposer_flush(struct requests *q);
/* While an entry awaits its commit, the leader collects the batches of all nodes until this time, so that they share a
 * frame and an fsync. */
uint64_t proposer_collects_until_us(const struct requests *q);
/* When proposer_flush() is due. UINT64_MAX: only after another event. */
uint64_t proposer_due_at_us(const struct requests *q);
/* This node no longer leads: rejects all queued batches. */
void proposer_reject_all(struct requests *q);
/* Tells the origin that its batch was not appended. `shortage` is NULL if this node cannot propose now. */
void proposer_reject(struct requests *q, const struct batch_header *h, const struct shortage *shortage);
