/* status.h - what a node knows about itself and the other members. Loop thread. */
#pragma once
#include "node/server/guards/apply_watch.h"
#include "node/server/guards/damage.h"
#include "node/server/member/node.h"
#include "store/codec/key_index_status.h"

struct node_member {
    uint64_t id;
    char peer_address[256];   /* host:port of the peer listener */
    char client_address[256]; /* host:port from its handshake, or "" if it has never connected. */
    bool voter, linked;       /* linked: both directions are up (self: true) */
    bool is_stalled;          /* Linked, but it has not replied for some seconds. */
    bool was_met;             /* Its data directory is known here: no other may have its id. */
    bool is_there;            /* This node has dialled it at peer_address, and is linked. */
    uint64_t match_index;     /* leader only, else 0 */
    uint64_t last_heard_ms;   /* since anything came from it; UINT64_MAX never; self: 0 */
    uint64_t round_trip_us;   /* 0: not known */
    char trouble[192];        /* Why this node cannot send to it, or "". */
};

/* The pointers are valid until the event loop continues. */
struct node_status {
    struct replica_status raft;
    uint64_t id, leader, applied_index, behind; /* The most used fields of `raft`. leader is 0 if none is known. */
    uint64_t leaderless_ms;                     /* For how long no leader has been known. */
    uint64_t leader_changes;                    /* Since startup. */
    const char *role;                           /* "leader", "follower", "candidate" */
    bool caught_up;         /* It had applied nearly all committed entries at some time since startup. */
    uint64_t awaited_voter; /* A voter that may be running, but to which this node has yet to connect; or 0. */
    uint64_t revision, clock_ms, state_hash, keys, keys_with_ttl, expired_total, sessions, locks;
    unsigned feature_level;
    struct {
        uint64_t keys, keys_with_ttl;
    } databases[DATABASES];
    uint64_t cache_bytes, cache_limit_bytes, dirty_bytes, file_bytes, checkpoint_index;
    struct key_index_status key_index;
    uint64_t sync_us_median, disk_reserve_bytes;
    char cluster_id[33];                   /* hex */
    char cluster_identity[17];             /* hex; "": none yet */
    uint64_t conflicts_with;               /* replica_conflicts_with() */
    uint64_t disputed_by;                  /* replica_disputed_by() */
    char peer_address[256];                /* Where it is by its settings. */
    uint64_t change_limit_bytes;           /* levels.h */
    uint64_t data_bytes, data_quota_bytes; /* store_data_bytes(), and its limit or 0 */
    bool wants_vote;                       /* It joined, and asks for its vote once it has caught up. */
    bool draining;
    bool is_priority_suspended; /* By a manual transfer of leadership. */
    bool isolated;              /* node_set_isolated() */
    bool diverged;              /* compare_is_in_doubt() */
    struct apply_failure apply_failure;
    bool log_incomplete;                             /* replica_lacks_entries() */
    const char *log_damage;                          /* replica_log_damage() */
    const struct snapshot_failure *snapshot_failure; /* cluster_snapshot_failure() */
    const char *files_restored;                      /* restored_files_recent() */
    struct replica_stream resync;                    /* The snapshot that a node without a state is receiving. */
    char awaits_words[128];                          /* Why it receives none, or "". */
    const struct compare *compare;
    const struct refused_peers *refused_peers;
    const char *missing_setting; /* The node serves no client until it has this setting; or NULL. */
    bool damaged;                /* Its state is corrupt, and it is about to restart without that state. */
    struct damage damage;        /* The last time. */
    const struct requests_stats *requests;
    const struct histogram *sync_times; /* Of the log. */
    size_t n_members;
    struct node_member members[NODE_MEMBERS_MAX];
};
void node_status(const struct node *n, struct node_status *ret);
/* A member that keeps the feature level from rising. 0: the level is the newest or is about to rise, or this node
 * does not know yet. */
uint64_t node_level_holder(const struct node *n);
/* This node if its feature_level_max holds the level, or else another node that it knows to do so, or 0. */
uint64_t node_level_hold(const struct node *n);
/* The removed node whose hold keeps the feature level from rising, or 0. */
uint64_t node_level_orphan(const struct node *n);
/* Was the state file deleted or moved while SQLite has it open? This call accesses the disk. */
bool node_lost_state_file(const struct node *n);
/* How many members besides the leader are known to hold log index `index`; a follower's answer counts itself if it
 * applied it, and the rest of the majority that committed it. For WAIT. */
unsigned node_replicas_at(const struct node *n, uint64_t index);
