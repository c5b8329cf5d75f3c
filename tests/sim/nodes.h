/* nodes.h - the cluster's members: each is node/server/cluster/cluster.c as the daemon runs it, on a disk of its own, with a
 * clock of its own, that starts, dies, loses power and pauses. With profile.whole, each is all of holdfastd instead
 * (daemons.h). */
#pragma once
#include "node/server/cluster/cluster.h"
#include "tests/sim/world.h"
#include "tests/support/fakedisk.h"

#define NODES_MAX 24
#define NODE_ADDRESS_BYTES 16
#define NODE_ELECTION_MS 300
#define NODE_DISK_US_MIN 50 /* Of an I/O job. */

/* What a node that has joined keeps in its file "join". */
struct sim_join {
    bool wants_vote;
    uint64_t replaces, since;
    struct replica_member members[REPLICA_MEMBERS_MAX];
    size_t n_members;
};

struct sim_node {
    bool up;
    bool dying;    /* It has said that it must stop: nothing it does counts any more. */
    bool stopping; /* Its process is being torn down: what that would write or answer is not real. */
    unsigned life;
    unsigned lot_of; /* The life that has drawn its lot, */
    uint64_t lot;    /* and which it was. */
    int index;
    unsigned level_max;      /* The feature level that it allows; 0: it has never started. */
    struct cluster *cluster; /* Points to `core`, unless a whole node has opened its own. */
    struct cluster core;
    bool lacks_cluster; /* A whole node is up, but is still starting or already closing. */
    char dir[24];       /* disks.h */
    struct fakedisk *disk;
    struct io_ops ops;
    const struct io_ops *disk_ops;

    uint64_t clock_us, clock_since_us; /* The monotonic clock since this start, and when that was. */
    uint64_t clock_rate;               /* In thousandths of true time. */
    uint64_t timer_ms;
    uint64_t paused_until_us;
    uint64_t awake_ms;   /* On its clock: by then it has had the time to see to what came in while it was paused. */
    uint64_t applies_us; /* Until then it has no time to apply entries. */
    uint64_t turn_us;    /* When the turn began in which it was stalled; 0: in none. */
    bool turn_due;
    uint64_t timer_us; /* When a delayed batch next needs a turn. */

    struct {
        uint64_t long_at_ms[NODES_MAX]; /* When the script that a peer has announced becomes long; 0: none runs. */
        bool has_seen_long;
    } scripts; /* long_scripts.h */

    uint64_t slow_until_us; /* Its disk. */
    bool may_find_conflict; /* The other nodes have committed another history. */
    bool lacks_snapshot_room;
    unsigned n_snapshots_to_corrupt; /* Of the next ones that it receives. */
    unsigned n_snapshots_made;
    uint64_t sync_us;             /* Added to every fsync; in a node that is not whole, to every I/O job. */
    uint64_t read_us, report_us;  /* What a read of SQLite and a report of the work meter take a whole node's loop. */
    uint64_t log_blocks_until_us; /* Until then, writes to the standard error of a whole node block. */
    uint64_t vote_kills_until_us; /* Until then it loses power whenever it has voted in a later term than */
    uint64_t vote_kills_term;     /* that. */
    bool has_stale_names;         /* Its name server returns the address of another node for each peer. */
    bool stays_down;              /* It is not started again by itself. */
    bool disk_hangs;              /* Background fsyncs of a whole node wait for process_wake(&disk_hangs). */
    bool only_flushes_hang;       /* Limits that to the fsyncs of new runs. */
    bool full, failing;           /* Its disk is full; one of its next calls fails. */
    bool is_low_on_space;         /* Its disk has less free space than the reserve, but writes succeed. */
    bool may_heal;                /* Its state may have been damaged; */
    bool quarantined;             /* it was quarantined. */
    bool wounded;                 /* It has failed or been full in this life: that may end the node. */

    char address[NODE_ADDRESS_BYTES]; /* It listens there, and at this with a dot and a number behind it. */
    struct sim_join *join;            /* NULL: one of the first members. */
    bool disk_lost;                   /* Its disk is not, or not as it was, what others have met. */
    bool is_tampered;                 /* A test has deleted or corrupted some of its files, or fails a read. */
    bool expelled;                    /* It is stopping with status 6, as it should. */
    char exit_why[256];               /* Why it last stopped by itself, or did not start. Not for whole nodes. */
    bool gone;                        /* Ended for good, or never was: an id that was given and not taken up. */
};
extern struct sim_node nodes[NODES_MAX];
extern int n_nodes;

enum node_end { NODE_KILLED, NODE_LOST_POWER, NODE_DIED };

/* Gives the first profile.n_nodes nodes a disk. nodes_begin() also starts them. */
void nodes_create(void);
void nodes_begin(void);
void nodes_end(void);
void nodes_ease(void); /* Write the state files seldom from now on. */
/* Gives nodes up to index i a disk, without starting them. */
void nodes_extend(int i);
/* Start the process; it may fail to where its disk is in trouble, and is tried again then. */
void node_start(int i);
/* The process ends, at once; it is started again in restart_us. */
void node_stop(int i, enum node_end how, uint64_t restart_us);
void node_pause(int i, uint64_t us);
/* The same in the middle of a turn of its loop, which then goes on with the time that it began with. */
void node_stall(int i, uint64_t us);
/* For so long its clock hardly moves, as on a machine whose host gives it no time. */
void node_slow_clock(int i, uint64_t us);
/* The node stops, and comes back with this disk in the place of its own. */
void node_change_disk(int i, struct fakedisk *disk, const char *words);
/* A new node, which was taken in with this id. It starts in a moment. */
void node_add(uint64_t id, const char *address, const struct sim_join *join);
/* It is not started any more. */
void node_give_up(int i);
/* Who listens at this address; -1: nobody. */
int node_at(const char *address);
/* A page of its state file reads as zeros from now on, unless another node has yet to heal: then nothing happens. */
void node_lose_page(int i, uint64_t which);
/* As a scrub would: a state that has lost something is found. */
void node_look_at_state(int i);
/* How long its next write to the disk takes. */
uint64_t node_disk_us(const struct sim_node *n);
uint64_t node_now_us(const struct sim_node *n);
/* Let what has gathered leave at the end of this moment. */
/* In this run, do the nodes have work budgets so small that all requests count as heavy? */
bool nodes_have_small_budgets(void);
/* Of three clusters, one is new, one is upgraded under load, and one stays at the feature level of the last release. */
enum cluster_age { CLUSTER_IS_NEW, CLUSTER_RISES, CLUSTER_IS_HELD };
enum cluster_age nodes_cluster_age(void);
void node_wants_turn(int i);
/* Who leads, as the newest leader sees it; -1: nobody. */
int nodes_leader(void);
/* May this event run? And what is to be done after one: nodes that died, or whose power failed, are stopped. */
enum gate nodes_gate(const struct event *e, uint64_t *ret_until);
void nodes_after(const struct event *e);
/* For world_run(), unless the nodes are whole: these two, and the checks of checks.h. */
extern const struct world_hooks nodes_hooks;
/* Is its state to be as that of others in the end? It is up, and a member. */
bool node_is_judged(int i);
/* Is it up, with a cluster that can be inspected? */
bool node_is_open(const struct sim_node *n);
/* Is what this node does real? */
bool node_counts(const struct sim_node *n);
