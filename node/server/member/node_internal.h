/* node_internal.h - struct node, for the files of this module. Their jobs:
 *
 *     startup.c, cluster_owner.c   open the node
 *     loop.c                       runs it in each iteration of the event loop
 *     repair.c                     handles a corrupt state
 *     shutdown.c                   drains and closes it
 *     identity/                    which node of which cluster it is, and what it requires of clients
 *     peers/                       the links to the other nodes, and the frames that are not Raft's
 *     backup/                      snapshots and backups
 *     status/                      what it reports about itself */
#pragma once
#include "node/server/cluster/cluster.h"
#include "node/server/guards/diskwatch.h"
#include "node/server/member/status/facade.h"
#include "node/server/joining/join.h"
#include "node/server/member/status/leaders.h"
#include "node/server/guards/kept_files.h"
#include "node/server/member/node.h"
#include "node/server/guards/restore_files.h"
#include "node/server/member/peers/client_frames.h"
#include "node/server/member/status/onlooker.h"
#include "node/server/member/identity/predecessors.h"
#include "node/server/member/peers/queries.h"
#include "node/server/member/peers/refused_peers.h"
#include "node/server/member/backup/saver.h"
#include "node/server/member/peers/round_trips.h"
#include "node/server/member/heap_trim.h"
#include "node/server/guards/scrubber.h"
#include "raft/link/link.h"
#include <stdatomic.h>

#define NODE_PATH_BYTES (4096 + 64)

enum node_work { WORK_NONE, WORK_MAKING, WORK_CHECKING };

/* node_protection.c */
struct node_access {
    struct protection protection;
    struct protection_level stored, applied; /* What the file holds; what is enforced and reported. */
    uint64_t asks_certificates_since_ms;
    bool is_first_startup; /* The directory was empty. */
    bool awaits_cluster;   /* The node has joined, and has not had contact with a peer yet. */
    bool store_failed;
    const char *logged_missing; /* The last result of node_missing_setting(). */
};

/* node_policy.c */
struct node_policy {
    struct config *running; /* NULL while the node has no client side. */
    char enforced[POLICY_TEXT_MAX], inherited[POLICY_TEXT_MAX];
    char stored_enforced[POLICY_TEXT_MAX], stored_inherited[POLICY_TEXT_MAX];
    bool store_failed, lacks_audit_file;
};

/* backup_time.c */
struct backup_time {
    uint64_t checked_ms, asked_ms;
    uint64_t asked; /* A bit for each peer, by its ID modulo 64, that was asked since asked_ms and is still linked. */
};

enum disk_space { DISK_HAS_SPACE, DISK_LOW, DISK_FULL };

/* loop.c: a long iteration of the loop. */
struct iteration {
    uint64_t begun_ms, checked_ms, stalled_ms;
};

struct node {
    uv_loop_t *loop;
    uint64_t woke_ms; /* When the loop last had something to read. */
    struct iteration iteration;
    struct config config;
    struct io *io;
    struct links *links;
    struct cluster cluster;
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
    char cluster_name[LOG_CLUSTER_NAME_BYTES]; /* "": not known. */
    bool founded_otherwise;                    /* With other members than the settings name. */
    bool is_placed;                            /* Where the others look for it has been looked at, */
    uint64_t place_ticket;                     /* and is being changed. */
    bool only_checks; /* For node_check_identity(): nothing is open, and nobody may be asked. */
    bool joined;      /* Not one of the first members: `join` says who it is. */
    struct join join;
    struct refused_peers refused_peers;
    struct predecessors predecessors;

    uv_prepare_t prepare;
    uv_check_t check;
    uv_timer_t housekeeping, due;
    uv_async_t store_ready;
    bool is_isolated;
    uint64_t newest_peer;
    struct facade_watch watch;
    bool serves;       /* It has begun to, */
    uint64_t began_ms; /* then. */
    struct leaders leaders;
    struct round_trips round_trips;
    struct node_query_listener query_listeners[NODE_QUERIES_N];
    struct node_client_frames client_frames;
    bool closing;

    struct kept_files *kept_files;
    struct restored_files restored;
    struct apply_watch *apply_watch;
    struct diskwatch *diskwatch; /* NULL: none was asked for. */
    uv_work_t work;
    enum node_work working;
    bool check_waits; /* Until what is made has been. */
    struct snapshot_info made;
    char work_error[256];
    int work_rc;
    atomic_bool stop_work;

    struct scrubber scrubber;
    struct heap_trim heap_trim;
    struct saver saver, exporter;
    struct backup_time backup_time;
    struct damage damage;
    struct node_access access;
    struct node_policy policy;
    bool has_users_mark, awaits_users;
    bool caught_up;
    uint64_t caught_up_index; /* The cluster's commit index at that moment. */
    uint64_t caught_up_ms;
    bool has_reached_voters; /* Since then, it was once linked to all voters. */
    uint64_t awaited_voter;
    enum disk_space reported_space;
    uint64_t next_space_report_ms;
    void (*on_damaged)(void *ctx);
    void *damaged_ctx;

    bool draining, drained;
    uint64_t drain_until_ms;
    void (*on_drained)(void *ctx);
    void *drain_ctx;
};

/* cluster_owner.c, peer_events.c. Both return 0, or an exit status with a message. */
int node_open_cluster(struct node *n, const struct node_clients *clients, char error[256]);
int node_open_links(struct node *n, char error[256]);

/* loop.c */
void node_start_loop(struct node *n);
void node_stop_loop(struct node *n);
void node_observe_long_work(struct node *n); /* From now on, long work is interrupted to send heartbeats. */
void node_report_long_iteration(struct node *n);
void node_hurry_housekeeping(struct node *n);

/* repair.c. The first two functions are `die` and `damaged` of struct cluster_owner. */
void node_die(void *ctx, enum node_exit status, const char *why);
void node_condemn_state(void *ctx, const char *why);
void node_load_damage(struct node *n, struct cluster_options *o); /* Before cluster_open(). */
void node_record_startup_damage(struct node *n, bool is_open);    /* After it, even if it failed. */
void node_check_state(struct node *n); /* Periodically: scrubs the state file, and records the end of a resync. */
void node_quarantine(struct node *n);  /* The store must be closed. */

/* progress.c */
void node_watch_readiness(struct node *n);
void node_watch_leader(struct node *n);
void node_watch_disk_space(struct node *n);

/* Whose directory is this, and of which cluster? Fills in the config's node_id. */
int node_find_identity(struct node *n, char error[256]);
/* Is it the node that its peers will take it for? */
int node_check_certificate(const struct node *n, char error[256]);
/* After cluster_open(): do the settings name nodes that were never taken in? These would begin a cluster of their
 * own. */
int node_check_members(const struct node *n, char error[256]);
/* clock_file.c. Returns 0 or an enum node_exit. */
int node_open_clock(struct node *n, char error[256]);
/* After cluster_open(), before the links. */
void node_choose_place(struct node *n);
/* Where it listens by its own setting, unless that is no place to be found at. */
const char *node_own_place(const struct node *n);
/* For a greeting: where this node is. */
void node_introduce(const struct node *n, struct frame_greeting *g);
/* Is it a learner that has never come? So are the other members of a cluster that was just recovered. */
bool node_awaits(void *ctx, uint64_t id);
/* Does that node answer there? */
bool node_is_at(void *ctx, uint64_t id, const char *address);
/* Where the settings say that a node is, for the links; NULL: they do not. */
const char *node_place_by_settings(void *ctx, uint64_t id);
/* Once this node knows its cluster: do the others look for it where it is? Now and then. */
void node_settle_place(struct node *n);
/* A file of the data directory. */
void node_path_in(const struct node *n, const char *name, char path[NODE_PATH_BYTES]);
/* Begin it on a thread; the cluster is told how it ended. -1: one is under way, or no memory. ctx: the node. */
int node_make_snapshot(void *ctx);
/* The same for one that has arrived. It waits for one that is being made. */
int node_check_snapshot(void *ctx);
/* Now and then. */
void node_tick_saver(struct node *n);

/* node_protection.c. Load after cluster_open(); keep periodically. */
int node_load_protection(struct node *n, char error[256]);
void node_keep_protection(struct node *n);
void node_report_protection(struct node *n, uint64_t peer);
void node_hear_protection(struct node *n, uint64_t peer, struct bytes report);

/* node_policy.c */
int node_load_policy(struct node *n, char error[256]);
/* Call node_keep_protection() and node_keep_policy() afterward, which store the result in that order. */
void node_inherit_policy(struct node *n, struct bytes offer);
void node_keep_policy(struct node *n);
/* False while the node cannot tell which password to require. */
bool node_knows_protection(const struct node *n);

/* other_clusters.c. The first two functions may end the process. */
void node_meet_other_cluster(void *ctx, const struct frame_greeting *g);
void node_exit_if_bootstrapping(struct node *n);
/* Returns 0, or an exit status with a message if this node has met a successor before. */
int node_check_superseded(const struct node *n, char error[256]);
/* True at startup, while the first dial to some member has no result. A successor may hold that address, so the node
 * does not vote yet. */
bool node_awaits_first_dials(const struct node *n);

/* backup_time.c. Ask periodically. The second function returns false if the PEER_INFO replies to another request. */
void node_ask_backup_time(struct node *n);
bool node_receive_backup_time(struct node *n, struct bytes payload);

/* users_mark.c */
void node_read_users_mark(struct node *n);
void node_keep_users_mark(struct node *n);

/* queries.c, client_frames.c: a frame of theirs has arrived. */
void node_receive_query(struct node *n, uint64_t peer, uint8_t kind, struct bytes payload);
void node_receive_client_frame(struct node *n, uint64_t peer, uint8_t kind, struct bytes frame);
