/* loader.h - records into a cluster that runs. All are read and held against its limits before the first is written.
 * Each key is written whole and once, through changes of leader; one loader works at a time. */
#pragma once
#include "node/cli/import/loader_jobs.h"
#include "node/cli/import/sink.h"
#include "node/cli/transfer/draft.h"
#include "node/settings/config.h"

enum setting_fate : uint8_t {
    SETTING_SAME, /* Or the backup has no value. */
    SETTING_BEFORE_DATA,
    SETTING_AFTER_DATA,
    SETTING_WRITTEN,
    SETTING_KEPT,
    SETTING_CONCERNS_ACCESS,
    SETTING_NEEDS_LEVEL,
};

struct loader_settings {
    struct buf map;                               /* The backup's. The caller releases it. */
    enum setting_fate fates[CONFIG_SETTINGS_MAX]; /* By config_setting_index(). */
};

struct loader_users {
    /* Does the cluster's directory have exactly this user? Set it before the source is read. It gets the loader's ctx. */
    bool (*is_confirmed)(void *ctx, struct bytes name, struct bytes text);
    bool are_from_recovery; /* The source is the result of `recover`, which may have disabled all of them. */
    /* In a dry run, these three describe what would be written. */
    uint64_t n_written, n_replaced;
    struct buf disabled; /* Pieces: the written users that the backup has enabled. The caller releases it. */
    bool has_begun;      /* All keys and jobs are written, and a user has been sent. */

    char own_name[USER_NAME_BYTES_MAX + 1];
    struct resp_value *existing; /* The reply to ACL LIST. */
    uint64_t n_new;
    int64_t backup_age_ms;
    struct buf pending; /* Pieces: see loader_users.c. */
};

#define USERS_ARE_PARTIAL                                                                                              \
    "only %" PRIu64 " users were written; to write the rest, run the command again with --only-users"

/* The versions of one key, as the arguments of VERSIONS LOAD. */
struct key_versions {
    unsigned database;
    size_t n, len;
    struct version newest; /* Its bytes have only their lengths. */
    size_t value_at;       /* Of the newest, counted back from the end of the arguments. */
};

struct loader_versions {
    uint64_t n_written, n_rules_written;
    bool is_writing; /* The keys are in place, and the versions are not complete. */

    struct buf rules; /* Of struct loader_rule. */
    struct draft spool;
    uint64_t n_keys;
    struct key_set seen;
    struct key_versions current; /* They are in `held`, from the offset `oldest` on. */
    struct buf key, held;        /* Pieces. */
    size_t oldest;
    enum omission refusal; /* The reason for the last rejected request. */
};

#define VERSIONS_ARE_PARTIAL                                                                                           \
    "the keys are in place, but only some of their versions; run the same command again%s to write the rest"

/* A place in the spool of keys, and the records before it that have expired. */
struct loader_position {
    uint64_t index;
    off_t offset;
    struct omission_row expired;
    uint64_t n_expired;
};

struct loader {
    struct job *job;
    struct client *client; /* With a session. */
    bool replaces;         /* Keys that are there already. */
    bool is_dry;           /* All is checked, and nothing written. */
    bool takes_versions;
    /* Returns a client without a session for that database, or NULL. */
    struct client *(*connect)(void *ctx, unsigned database);
    void *ctx;
    uint64_t revision;         /* The cluster continues from it, if it is higher. Set it before the source is read. */
    uint64_t identity;         /* Of the cluster, after loader_open(); 0: unknown. */
    int64_t level;             /* Its feature level; 0: unknown. */
    uint64_t n, n_written;     /* Records. */
    uint64_t n_expired;        /* Records whose TTL ran out before they were written. */
    bool is_staging;           /* For a full restore. */
    bool has_filled;           /* A full restore has put all keys in place at once. */
    const char *retry_options; /* What a second run needs in addition, with a leading blank, or "". */
    struct loader_jobs jobs;
    struct loader_users users;
    struct loader_settings settings;
    struct loader_versions versions;

    struct sink *sink;
    struct draft spool;
    struct loader_position current, unwritten; /* Of the record in hand, and of the first one in the request. */
    bool has_script_failed;
    struct buf scripts; /* Pieces. */
    bool uses[DATABASES];
    unsigned places[DATABASES]; /* Where the keys of each database are written. */
    int64_t key_max, value_max, args_max, bytes_max, change_bytes_max;
    char token[24];
    struct client *plain_clients[DATABASES];
    struct buf request; /* Pieces: */
    int n_args;         /* so many. */
    struct resp_value *reply;
    struct loader_pipeline *pipeline; /* If set, `request` holds its requests, and it gets the replies. */
};

/* Become where the sink puts its records. Close it, also when this fails. */
bool loader_open(struct loader *l, struct sink *sink);
/* Call these before the source is read, to take its scripts or its users too. */
void loader_want_scripts(struct loader *l);
bool loader_users_open(struct loader *l, int64_t backup_age_ms);
/* The same for the settings of the backup at this path, which loader_fill() writes. */
bool loader_settings_plan(struct loader *l, const char *path, uint64_t backup_level);
/* The records that were not written because their keys exist. */
uint64_t loader_count_kept(const struct loader *l);
/* Add them to what the cluster has. Broken off, some keys are there, and doing it again brings the rest. */
bool loader_merge(struct loader *l);
/* Installs the loaded keys and the scripts atomically in a cluster without keys.
 * Queues, workflows and schedules follow, so that no job runs without the keys. Versions come last. */
bool loader_fill(struct loader *l);
/* Call it last, so that no client of these users writes while a full restore needs an empty cluster. */
bool loader_users_write(struct loader *l);
void loader_close(struct loader *l);
