/* node.h - the daemon: where raft meets store, and what the rest of node/ may ask about both. Loop thread. */
#pragma once
#include "node/server/guards/apply_watch.h"
#include "store/codec/outcome.h"
#include "node/server/joining/protection.h"
#include "node/server/requests/requests.h"
#include "node/server/guards/damage.h"
#include "node/settings/policy.h"
#include "raft/replica.h"
#include "store/codec/key_index_status.h"
#include "store/codec/user.h"
#include <uv.h>

struct node;
struct script_host;

/* What the client side lends to the cluster side, for good. */
struct node_clients {
    void (*restart)(void);                /* Executes the program again, on any thread, and does not return. */
    void (*restart_with)(char *variable); /* For kept_files_open(). */
    const struct conn_calls *conns;
    const struct script_host *scripts;
};

/* Start everything of the cluster side: open the store and the log, start the replica and the peer listener.
 * The RESP server is started by daemon.c after it. Failure: an error sentence, and an exit code (exit.h). */
int node_open(uv_loop_t *loop, const struct config *config, const struct node_clients *clients, char error[256],
              struct node **ret);
/* Do the settings, the certificate and the data directory agree on which node this is? As node_open() decides it, but
 * without a change to the directory, which may be in use. Completes config->peer_listen, or empties it if only the Raft
 * log has it. 0, or an exit code and an error sentence. */
int node_check_identity(struct config *config, char error[256]);
/* Hand leadership over if this node leads, finish what is in flight (at most the request deadline), then call
 * on_drained once. New writes and reads are refused with REQUEST_STOPPING meanwhile. */
void node_drain(struct node *n, void (*on_drained)(void *ctx), void *ctx);
/* After on_drained and after the server is closed: flush the store, close everything. NULL is fine. */
void node_close(struct node *n);

/* Whom to tell that the state of this node is damaged. It then drains and ends as if told to; node_close() quarantines
 * the damaged state, and a node that is opened again gets another one. */
void node_on_damaged(struct node *n, void (*damaged)(void *ctx), void *ctx);

/* Whom to ask when a script calls INFO or PUBSUB (struct script_node). */
void node_on_script_query(struct node *n,
                          void (*ask)(void *ctx, struct bytes rights, const struct bytes *args, size_t n,
                                      struct outcome_buf *out),
                          void *ctx);

struct requests *node_requests(const struct node *n);
struct cluster *node_cluster(struct node *n);
struct listeners *node_listeners(struct node *n);
struct member_changes *node_member_changes(const struct node *n);
bool node_caches_all(const struct node *n); /* store_caches_all() */
const struct config *node_config(const struct node *n);
/* The loop's monotonic clock, as of this iteration. */
uint64_t node_now_ms(const struct node *n);
/* Call this between pieces of work that may add up to a long iteration. It sends heartbeats if they are overdue. */
void node_keep_alive(struct node *n);
/* The most time that a local command may take. Heartbeats continue during it. */
struct slice node_long_slice(struct node *n);

#define NODE_MEMBERS_MAX 16
struct node_member {
    uint64_t id;
    char peer_address[256];   /* host:port of the peer listener */
    char client_address[256]; /* host:port told at the handshake, or "" when never heard */
    bool voter, linked;       /* linked: both directions are up (self: true) */
    bool is_stalled;          /* Linked, but it has not replied for some seconds. */
    bool was_met;             /* Its data directory is known here: no other may have its id. */
    bool is_there;            /* This node has dialled it at peer_address, and is linked. */
    uint64_t match_index;     /* leader only, else 0 */
    uint64_t last_heard_ms;   /* since anything came from it; UINT64_MAX never; self: 0 */
    uint64_t round_trip_us;   /* 0: not known */
    char trouble[192];        /* Why we cannot send to it; "": we can, or have yet to try. */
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
    bool damaged;                /* Its state is not to be trusted: it is about to start again without. */
    struct damage damage;        /* The last time. */
    const struct requests_stats *requests;
    const struct histogram *sync_times; /* Of the log. */
    size_t n_members;
    struct node_member members[NODE_MEMBERS_MAX];
};
void node_status(const struct node *n, struct node_status *ret);
/* The feature level (store/codec/level.h), as far as this node has applied the log. */
unsigned node_level(const struct node *n);
/* A member that keeps it from rising. 0: it is the newest, is about to rise, or this node cannot tell yet. */
uint64_t node_level_holder(const struct node *n);
/* store_keeps_versions(), as far as this node has applied the log. */
bool node_keeps_versions(const struct node *n, unsigned database, const struct bytes *key);
/* Applies feature_level_max, leader_priority, max_value_bytes and data_quota_bytes. */
void node_take_settings(struct node *n, const struct config *changed);
/* The users as far as this node has applied the log: store_user(), store_each_user(). */
bool node_user(const struct node *n, struct bytes name, struct user *ret);
void node_each_user(const struct node *n, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx);
bool node_has_several_users(const struct node *n);
/* False while it has lost them, lacks changes that a peer had when their link came up, or has yet to learn the
 * cluster's password. */
bool node_knows_users(const struct node *n);
/* The running settings, and the hash of their requirepass or "". Call before the loop runs, and after each change. */
void node_set_access(struct node *n, struct config *running, const char *hash);
/* The node writes the policy that it inherits into `running`, which is borrowed until a call with NULL. */
void node_follow_settings(struct node *n, struct config *running);
/* The value of a setting of the policy that this node enforces. Returns true if the setting is inherited. */
bool node_policy_value(const struct node *n, const struct config *running, const struct config_setting *setting,
                       char ret[POLICY_VALUE_MAX]);
/* An inherited setting that this node cannot enforce, or NULL. */
const char *node_unenforced_policy(struct node *n, const struct config *running);
/* The requirements (enum protection_flag) that this node enforces although its settings lack them. */
unsigned node_inherited(const struct node *n);
/* The hash of an inherited password; "" while it is not known; NULL if none is inherited. */
const char *node_inherited_password(const struct node *n);
/* The setting without which this node cannot meet its cluster's requirements, and serves no client; or NULL. */
const char *node_missing_setting(const struct node *n);
/* With PROTECT_CLIENT_CERTS inherited: TLS clients that connected later showed a certificate. UINT64_MAX: none did. */
uint64_t node_asks_certificates_since_ms(const struct node *n);
/* The state file was deleted, or moved, under this node: SQLite goes on with what no longer has a name. Asks the
 * disk. */
bool node_lost_state_file(const struct node *n);
/* How many members besides the leader are known to hold log index `index`; a follower's answer counts itself if it
 * applied it, and the rest of the majority that committed it. For WAIT. */
unsigned node_replicas_at(const struct node *n, uint64_t index);
/* links_seek() */
bool node_seek(struct node *n, uint64_t id, const char *address);
/* isolation.h */
void node_set_isolated(struct node *n, bool is_isolated);
/* The highest ID of a peer that has been connected since startup. It grows when a node joins. */
uint64_t node_newest_peer(const struct node *n);
/* What the looks at the whole state file have found (scrubber.h); look now. False: no memory. */
const struct scrubber *node_scrubber(const struct node *n);
bool node_scrub(struct node *n);
/* saver.h */
struct saver *node_saver(struct node *n);
/* The saver of exports. The call first ends an export that must not continue. */
struct saver *node_exporter(struct node *n);
/* Best guess of the replicated clock now. */
uint64_t node_clock_ms(const struct node *n);
/* The argument for the functions of manual_clock.h, or NULL if the node runs on the real clock. */
struct cluster *node_manual_clock(struct node *n);
