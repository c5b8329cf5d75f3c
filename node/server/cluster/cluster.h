/* cluster.h - one member's share of the cluster: its replica, its state, and the requests between them. Where raft
 * meets store. Free of libuv: time, randomness and disks come through struct io and the owner's functions, so that a
 * simulated node runs this very code. Loop thread. */
#pragma once
#include "node/server/requests/barriers.h"
#include "node/server/cluster/clock.h"
#include "node/server/cluster/compare.h"
#include "node/server/cluster/levels.h"
#include "node/server/cluster/manual_clock.h"
#include "node/server/cluster/member_changes.h"
#include "node/server/cluster/priority.h"
#include "node/server/cluster/promotion.h"
#include "node/server/events/listeners.h"
#include "node/server/requests/frames.h"
#include "node/server/requests/requests.h"
#include "node/server/cluster/script_guard.h"
#include "node/server/cluster/tokens.h"
#include "node/server/cluster/wall_clocks.h"
#include "node/server/cluster/zone_watch.h"
#include "node/server/logging/exit.h"

/* What the owner (cluster_owner.c, or a simulator) provides. */
struct cluster_owner {
    void *ctx;
    uint64_t (*now_ms)(void *ctx); /* monotonic */
    void (*log)(void *ctx, int level, const char *text);
    /* The node must stop at once: nothing that was acknowledged is lost by it. Does not return, or calls nothing here
     * again. */
    void (*die)(void *ctx, enum node_exit status, const char *why);
    /* The state is wrong, and nothing is made of it any more. Hand over leadership (replica_transfer()) for as long as
     * that takes, close, quarantine the state (store_quarantine()) and open again: the replica then gets another
     * one. */
    void (*damaged)(void *ctx, const char *why);
    /* Off the loop: snapshot_make() into REPLICA_SNAPSHOT_FILE, then cluster_snapshot_made(). 0, or it could not be
     * begun. */
    int (*make_snapshot)(void *ctx);
    /* Off the loop: snapshot_check() of STORE_INCOMING, then cluster_snapshot_checked(). 0, or it could not be
     * begun. */
    int (*check_snapshot)(void *ctx);
    /* Reads a time zone's offsets from from_s on. False: this node does not have the zone. */
    bool (*find_zone)(void *ctx, struct bytes name, int64_t from_s, struct zone_edition *ret);
    uint64_t (*cpu_us)(void *ctx);  /* The CPU time of the loop thread. */
    void (*flush_links)(void *ctx); /* Sends the frames that would otherwise wait for the end of the loop's turn. */
};

struct cluster_options {
    struct io *io;
    struct store_options store;     /* Its notify is the owner's. */
    struct replica_options replica; /* io, place of the state and owner are filled in. */
    bool wants_vote;                /* A learner by now, this node asks to be promoted once it has caught up, */
    uint64_t replaces;              /* and for this one to go (0: nobody). */
    size_t value_bytes_max, queue_bytes_max, dirty_bytes_max;
    size_t change_bytes_max;                   /* The largest change that this node has memory for (levels.h). */
    size_t history_bytes, history_value_bytes; /* listeners_keep() */
    uint64_t quota_bytes;                      /* 0: none */
    bool reads_by_lease;
    unsigned script_timeout_ms, leader_priority;
    unsigned level_max;       /* levels_limit() */
    bool reuses_state;        /* An intact quarantined file may become the state again (reuse_state.h), */
    const char *never_reused; /* except the one of this name. */
    const struct conn_calls *conns;
    struct cluster_owner owner;
};

/* What unix_time.c keeps during one term as the leader. */
struct unix_time {
    struct wall_clocks clocks;
    bool is_inherited;                 /* The state had job records when the term began. */
    bool has_jobs;                     /* It had them at the latest tick. */
    uint64_t first_asked_ms, asked_ms; /* Monotonic times of the first and the latest request for the clocks. */
    uint64_t proposed_index;           /* Of the latest correction. */
};

/* The last attempt to create a snapshot, if it failed. */
struct snapshot_failure {
    uint64_t peer, ms; /* The peer that needed the snapshot (0: there is no failure), and the time. */
    char why[256];
};

struct cluster {
    struct cluster_owner owner;
    struct io *io;
    struct store *store;
    struct replica *replica;
    struct requests *requests;
    struct requests_owner for_requests;
    struct listeners listeners;
    struct member_changes member_changes;
    struct promotion promotion;
    struct levels levels;
    struct priority priority;
    bool reads_by_lease;
    /* Optional. Adds the command that creates the cluster's settings to the batch that raises the level to 7. False: the
     * level must not rise yet. ctx is the owner's. */
    bool (*add_first_settings)(void *ctx, struct buf *batch);
    uint64_t users_heard; /* The highest PEER_USERS. */
    struct script_guard script_guard;
    struct marks marks;
    struct tokens tokens;
    uint64_t id, start;
    struct {
        uint64_t deadline_ms; /* To catch up; 0: the disk keeps up. */
        uint64_t next_warning_ms;
    } slow_disk;
    struct compare compare;
    bool damaged;
    bool diverged; /* Damaged because the state differs from the majority's. */
    /* The last state that opening has quarantined: as what, and why. "": none. */
    char quarantine_name[STORE_QUARANTINE_NAME_MAX], quarantine_why[256];
    char reused_name[STORE_QUARANTINE_NAME_MAX]; /* The quarantined file that opening took back, or "". */

    struct clock clock;
    struct manual_clock manual;
    uint64_t clock_told_ms; /* When this node, leading, last told the others. */
    /* outages.c: the term of the last batch, the clock at the last sample, and how long writes had been paused. */
    uint64_t stamp_term, sampled_ms, paused_ms;
    struct unix_time unix_time;
    struct zone_watch zone_watch;
    bool was_ready;
    uint64_t own_index;      /* The last entry of the leader's own: the next waits until it is applied. */
    uint64_t trial_index;    /* The entry that a planned leadership transfer waits for; 0: none. */
    uint64_t checkpointed;   /* Last durable index told to the replica. */
    uint64_t synced_before;  /* The state, by an earlier process: as far as it cut the log, at least. */
    uint64_t snapshot_least; /* One is made as soon as the state file has reached this index; 0: none is wanted. */
    struct snapshot_failure snapshot_failure;
    struct outcome_buf outcomes;
    uint8_t *events; /* Of the entry being applied, as PEER_EVENTS has them. */
    size_t events_len, events_cap;
};

/* Open state and log and start the replica. Failure: an enum node_exit and a sentence; cluster_close() is safe then,
 * too. */
int cluster_open(struct cluster *c, const struct cluster_options *options, char error[256]);
/* As replica_stop(), replica_busy(): stop, let the loop run until not busy, then close. */
void cluster_close(struct cluster *c);
/* Once a turn of the loop, when what has come is read: entries that had no time yet are applied. */
void cluster_apply(struct cluster *c);
/* And then: what has gathered leaves. */
void cluster_flush(struct cluster *c);
/* Every 100 ms or so, and when the store asks: flushes, checkpoints, the log's cut, expiry. */
void cluster_housekeep(struct cluster *c);
/* Take in what the store's flusher has done. */
void cluster_poll_store(struct cluster *c);
/* Ends the blocked reads that have timed out. A leader also names what is due now. */
void cluster_expire(struct cluster *c);
/* When cluster_expire() next has something to do, as time from now; UINT64_MAX: not before housekeeping comes by. */
uint64_t cluster_next_expiry_in_ms(const struct cluster *c);
/* A leader proposes to end the user's rotation to this hash. The proposal may be lost. */
void cluster_retire_unused(struct cluster *c, struct bytes user, struct bytes hash);
/* A leader proposes a batch of n commands, and may take the buffer. False: it cannot do so now. */
bool cluster_propose(struct cluster *c, struct buf *batch, uint32_t n);
/* Tell the other members of the join tokens that are still good. */
void cluster_tell_tokens(struct cluster *c);
/* Best guess of the replicated clock now. */
uint64_t cluster_clock_ms(const struct cluster *c);

/* The state was found to be wrong, by whomever. Once. */
void cluster_condemn(struct cluster *c, const char *why);
/* The store has returned this error. A corrupt state is replaced, and any other error ends the node. */
void cluster_store_failed(struct cluster *c, int rc);
/* error is NULL after success. */
void cluster_snapshot_made(struct cluster *c, const char *error, const struct snapshot_info *made);
/* NULL unless the last attempt to create a snapshot was recent and has failed. */
const struct snapshot_failure *cluster_snapshot_failure(const struct cluster *c);
void cluster_snapshot_checked(struct cluster *c, bool ok);
