/* config.h - a node's settings: one list of names for the file, the flags and the environment.
 * Precedence: --flag, then HOLDFAST_NAME, then the file (--config), then the default. Unknown, repeated or bad settings
 * stop the start with where they stand (file:line, flag or variable) and the reason. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define CONFIG_SETTINGS_MAX 128
#define CONFIG_VALUE_BYTES 4096 /* Enough for any of the cluster's settings. */
#define CONFIG_SLOWLOG_MAX 100000
#define CONFIG_MEMBERS_MAX 16
struct config_member {
    uint64_t id;
    char address[256]; /* host:port of its peer listener */
};

#define JOIN_FILE "join" /* In the data directory of a node that joined or was recovered. It has the node's ID. */
#define CONFIG_WHICH_MEMBER "node_id is missing: members names %zu nodes; set node_id to the id of this node"

/* The steps by which a running cluster takes up a proof between its nodes. */
enum config_step { STEP_UNKNOWN = -1, STEP_NO, STEP_ACCEPT, STEP_SEND, STEP_REQUIRE };
enum config_step config_step_named(const char *name);

enum config_origin : uint8_t {
    ORIGIN_DEFAULT,
    ORIGIN_FILE,
    ORIGIN_VARIABLE,
    ORIGIN_FLAG,
    ORIGIN_COMMAND,
    ORIGIN_CLUSTER
};

struct config {
    char file[4096];          /* What it was read from; "": no file. */
    uint64_t node_id;         /* node_id = 1; 0: to be given by the cluster that is joined */
    bool listens_by_members;  /* peer_listen was left out: it is this node's entry there, */
    bool listens_by_default;  /* or, without members, the default. */
    bool node_id_is_guessed;  /* Nothing said it: a directory knows better. */
    char cluster_name[64];    /* cluster_name = holdfast: with `members` it makes the cluster id */
    char data_dir[4096];      /* data_dir */
    char listen[256];         /* listen = 127.0.0.1:7401, clients */
    char advertise[256];      /* advertise: what peers and clients are told; default: listen */
    char metrics_listen[256]; /* metrics_listen: HTTP for /metrics, /livez, /readyz; default: none */
    char metrics_token_hash[65];
    bool metrics_listens;   /* No setting: this process does so already. */
    bool page_lock_names;   /* page_lock_names: the page shows them; default: no */
    bool expose_job_names;  /* expose_job_names: in the web UI, the metrics and INFO; default: no */
    bool expose_job_errors; /* expose_job_errors: in the web UI; default: no */
    char peer_listen[256];  /* peer_listen = 127.0.0.1:7501; default: own entry of members */
    struct config_member members[CONFIG_MEMBERS_MAX]; /* members = 1=127.0.0.1:7501,2=...: the first, fixed set */
    size_t n_members;
    /* join = host:port,...: client addresses of a running cluster; on an empty directory, be taken in */
    char join[1024];
    char join_token[128];       /* sent when joining; and what others may send to this node, besides tokens it made */
    bool allow_bootstrap;       /* an empty directory may start a new cluster */
    bool auto_join;             /* on an empty directory: found, join or replace, as the others say */
    bool learner;               /* joining: stay without a vote */
    uint64_t replace;           /* joining: the node whose place it takes; 0: nobody's */
    bool read_lease;            /* raft/lease.h; default: no */
    bool manual_clock;          /* Time moves only with CLOCK ADVANCE. */
    bool manual_clock_runs;     /* And at the real pace. */
    unsigned feature_level_max; /* 0: none */
    unsigned leader_priority;   /* 0 */
    unsigned election_timeout_ms, heartbeat_ms; /* 600, 60 */
    unsigned request_timeout_ms;                /* 1500: a request's deadline */
    size_t max_key_bytes, max_value_bytes, max_request_bytes, max_args, max_inline_bytes; /* 64K 8M 16M 65536 64K */
    size_t max_pipeline;           /* 10000 commands under way per connection */
    size_t max_output_bytes;       /* 64M per connection */
    size_t max_tracking_bytes;     /* 64M of keys that clients cache */
    unsigned max_clients;          /* 60000 */
    size_t max_queue_bytes;        /* 256M of requests waiting in this node: past it -OVERLOADED */
    size_t history_bytes;          /* 16M of changes for HISTORY */
    size_t history_value_bytes;    /* 16M of their values */
    size_t cache_bytes;            /* row cache */
    unsigned flush_interval_ms;    /* 10000 */
    size_t checkpoint_bytes;       /* 64M */
    size_t segment_bytes;          /* 32M log segment */
    size_t log_memory_bytes;       /* 64M */
    uint64_t log_keep_entries;     /* 100000 behind the checkpoint, for slow followers */
    uint64_t log_keep_bytes;       /* CONFIG_UNSET until config_cross_check() */
    bool log_keeps_on_demand;      /* log_keep_bytes was not set. */
    uint64_t snapshot_bytes_per_s; /* 64M; 0: no limit */
    uint64_t data_quota_bytes;     /* 0: none */
    uint64_t disk_reserve_bytes;   /* 64M */
    unsigned disk_timeout_ms;      /* 30000; 0: none */
    unsigned script_timeout_ms;    /* 1000 */
    unsigned apply_timeout_ms;     /* 20000; 0: none */
    unsigned scrub_interval_s;     /* 86400: how often all of the state file is looked at; 0: only when asked */
    char log_level[16];            /* error warning info debug */
    char log_file[4096];           /* default: standard error */
    bool log_json;                 /* default: text */
    unsigned tcp_backlog;          /* 511 */
    unsigned tcp_keepalive_s;      /* 300; 0: none */
    unsigned isolation_timeout_s;  /* 0: an isolated node keeps its clients */
    unsigned client_idle_s;        /* 0: idle clients are not closed */

    /* TLS, and what peers prove: */
    char tls_cert_file[1024], tls_key_file[1024], tls_ca_file[1024], peer_secret_file[1024];
    char tls_listen[256];
    bool tls_only, tls_client_certs, metrics_tls, peer_auth_required;
    bool web_login, web_actions, web_login_without_tls, web_login_without_password;
    unsigned web_login_idle_s, web_login_max_s;
    char peer_tls[16], peer_secret_use[16]; /* config_step_named(); the second may be "": by whether there is one */

    /* What is slow: */
    int64_t slowlog_log_slower_than;    /* 10000 us; -1: no slow log */
    size_t slowlog_max_len;             /* 128 */
    unsigned latency_monitor_threshold; /* 100 ms; 0: none */

    char requirepass[1025], requirepass_hash[65], requirepass_file[4096], join_token_file[4096];
    bool protected_mode;   /* node/server/tls/exposure.h; default: yes */
    char audit_file[4096]; /* "-": standard error; default: none */

    bool cluster_facade;    /* CLUSTER as in Redis Cluster: the leader has all slots */
    char sentinel_name[64]; /* mymaster */
    char notify_keyspace_events[16];

    /* Where the settings came from. */
    struct {
        bool has_file, has_data_dir;   /* A file was read; data_dir was set. */
        bool has_env_file;             /* --check has read the environment file of the systemd unit. */
        bool lacks_unit_data_dir;      /* --check: data_dir is that of the systemd unit, and does not exist. */
        bool has_allow_bootstrap;      /* Otherwise config_cross_check() derives it from the addresses. */
        unsigned n_variables, n_flags; /* Those that set a setting. */
        /* By config_setting_index(): the source that has won, and whether it overrides another value in the file. */
        enum config_origin origins[CONFIG_SETTINGS_MAX];
        bool overrides_file[CONFIG_SETTINGS_MAX];
    } sources;
};

#define CONFIG_UNSET UINT64_MAX /* For a setting whose default depends on whether it is set. */
#define CONFIG_ERROR_MAX 512

/* What the command line asked for besides settings. */
enum config_action { CONFIG_RUN, CONFIG_CHECK, CONFIG_HELP, CONFIG_VERSION };

/* Read everything: defaults, then the file, the environment and the flags; then check what only makes sense together.
 * environ may be NULL (none). 0, or -1 with a sentence in error. */
int config_load(int argc, char *const *argv, char *const *environment, struct config *ret,
                enum config_action *ret_action, char error[CONFIG_ERROR_MAX]);

/* The list of settings, by number from 0; NULL past the end. */
struct config_setting;
const struct config_setting *config_setting_at(size_t i);
const struct config_setting *config_setting_find(const char *name, size_t len);
/* For a name in the source code. */
const struct config_setting *config_setting_named(const char *name);
const char *config_setting_name(const struct config_setting *setting);
size_t config_setting_index(const struct config_setting *setting);
/* Is it the cluster's (node/settings/cluster/), and not the machine's? */
bool config_setting_is_shared(const struct config_setting *setting);
bool config_setting_is_path(const struct config_setting *setting);
/* May CONFIG SET change it while the node runs? */
bool config_setting_is_live(const struct config_setting *setting);
bool config_setting_is_secret(const struct config_setting *setting);
/* Its value as the file would have it. Returns the length snprintf() would. */
int config_format(const struct config *config, const struct config_setting *setting, char *text, size_t cap);
/* Set one from text. 0, or -1 with the reason (without the setting's name) in error; then nothing is changed. */
int config_set(struct config *config, const struct config_setting *setting, const char *value,
               char error[CONFIG_ERROR_MAX]);
/* Rewrites a value as config_format() would write it. Returns false, and changes nothing, if it is invalid. */
bool config_normalize(const struct config_setting *setting, char value[CONFIG_VALUE_BYTES]);
/* Has it one value in both? */
bool config_same(const struct config *a, const struct config *b, const struct config_setting *setting);
/* Of a live setting. */
void config_copy(struct config *to, const struct config *from, const struct config_setting *setting);
/* Raises the limits that must be large enough for other ones. */
void config_raise_limits(struct config *config);
/* Fails if one of those limits was given, and is too small. */
int config_check_limits(const struct config *config, char error[CONFIG_ERROR_MAX]);
/* What must hold between settings: 0, or -1 with a sentence. Fills in defaults that depend on others. */
int config_cross_check(struct config *config, char error[CONFIG_ERROR_MAX]);

/* The --help text, from the same list, to standard output. */
void config_print_help(void);

/* "host:port" or "[v6]:port" in two; false when it is neither or does not fit. host may be empty (any). */
bool config_split_address(const char *address, char *host, size_t host_cap, char *port, size_t port_cap);
/* A number of bytes: digits with k, m or g (1024s) and an optional b after it. */
bool config_bytes_from_text(const char *text, uint64_t *ret);
