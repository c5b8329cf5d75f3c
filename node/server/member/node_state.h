/* node_state.h - struct node, for this directory and its subdirectories. Other modules use node.h. */
#pragma once
#include "node/server/cluster/cluster.h"
#include "node/server/guards/apply_watch.h"
#include "node/server/guards/damage.h"
#include "node/server/guards/diskwatch.h"
#include "node/server/guards/kept_files.h"
#include "node/server/guards/restore_files.h"
#include "node/server/guards/scrubber.h"
#include "node/server/joining/join.h"
#include "node/server/member/heap_trim.h"
#include "node/server/member/node.h"
#include "raft/link/link.h"

#define NODE_PATH_BYTES (4096 + 64)

/* keep_alive.c: a long iteration of the loop. */
struct iteration {
    uint64_t begun_ms, checked_ms, stalled_ms;
};

/* hold_file.c: the remembered holder of the feature level. */
struct hold_file {
    uint64_t stored, logged_orphan;
    bool has_failed;
};

struct node {
    uv_loop_t *loop;
    uint64_t woke_ms; /* When the loop last had something to read. */
    struct iteration iteration;
    struct config config;  /* The running settings. */
    uint64_t memory_bytes; /* memory_available() at startup. */
    struct io *io;
    struct links *links;
    struct cluster cluster;
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
    char cluster_name[LOG_CLUSTER_NAME_BYTES]; /* "": not known. */
    bool founded_otherwise;                    /* It was bootstrapped with other members than in the settings. */
    bool is_placed;                            /* Its address in the membership has been checked. */
    uint64_t place_ticket;                     /* Of the request that changes that address. */
    bool only_checks; /* For node_check_identity(): nothing is open, and no peer is contacted. */
    bool joined;      /* It has joined a running cluster, and `join` has its identity. */
    struct join join;

    /* The subdirectories define these structs, so the modules below them cannot use that state. */
    struct predecessors *predecessors; /* identity/predecessors.h */
    struct node_settings *settings;    /* settings/settings_state.h */
    struct node_backups *backups;      /* backup/backup.h */
    struct node_peers *peers;          /* peers/peers.h */
    struct node_progress *progress;    /* status/progress.h */

    uv_prepare_t prepare;
    uv_check_t check;
    uv_timer_t housekeeping, due;
    uv_async_t store_ready;
    bool is_isolated;
    uint64_t newest_peer;
    bool serves;       /* It has begun to serve requests. */
    uint64_t began_ms; /* When it began. */
    bool caught_up;
    bool closing;

    struct kept_files *kept_files;
    struct restored_files restored;
    struct apply_watch *apply_watch;
    struct diskwatch *diskwatch; /* NULL: none was asked for. */
    struct scrubber scrubber;
    struct heap_trim heap_trim;
    struct damage damage;
    struct hold_file hold_file;
    void (*on_damaged)(void *ctx);
    void *damaged_ctx;

    bool draining, drained;
    uint64_t drain_until_ms;
    void (*on_drained)(void *ctx);
    void *drain_ctx;
};

/* A file of the data directory. */
void node_path_in(const struct node *n, const char *name, char path[NODE_PATH_BYTES]);

/* From now on, long work is interrupted to send heartbeats. */
void node_observe_long_work(struct node *n);
/* Call it before the loop polls. The replica does not count a long iteration as silence of the leader. */
void node_report_long_iteration(struct node *n);
