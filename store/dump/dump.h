/* dump.h - the keys, scripts, queues, workflows, schedules and users of a state file that no node has open, as clients
 * would see them. Any thread. */
#pragma once
#include "store/codec/job_items.h"
#include "store/codec/version.h"

/* A stream is a sequence of items, each with the parts listed here. Every group is followed by its consumers and its
 * pending entries. The entries follow the last group, and the counters come last. Numbers and IDs are text. */
enum stream_item {
    STREAM_ITEM_GROUP = 'g',    /* name, last delivered ID, entries read or -1 */
    STREAM_ITEM_CONSUMER = 'c', /* group, name */
    STREAM_ITEM_PENDING = 'p',  /* group, consumer, ID, idle time in milliseconds, deliveries */
    STREAM_ITEM_ENTRY = 'e',    /* ID, then alternating fields and values */
    STREAM_ITEM_COUNTERS = 'n', /* last ID, entries added, greatest deleted ID */
};

struct dump_user {
    struct bytes name, text; /* The text consists of rules of ACL SETUSER. */
    bool has_recorded_hosts;
    /* A password rotation that was in progress. The hashes are a part of `text`, and the new hash follows them. */
    struct bytes old_hashes, awaited_hosts;
    int64_t rotation_left_ms;
};

struct dump_key {
    unsigned database;
    struct bytes name;
    enum value_type type;
    int64_t ttl_ms, expires_at_ms; /* What was left, and the Unix time of PEXPIRETIME. Both are 0 without a TTL. */
    uint64_t version;
    bool is_ephemeral;
};

/* One holder of a lock, or one waiter. */
struct dump_lock_request {
    struct bytes name;          /* Of the lock. */
    struct bytes client, owner; /* The name of its session, and the owner or run that it names. Either may be empty. */
    uint64_t session, token;
    uint32_t permits; /* 0: the lock is not a semaphore. */
    bool holds, is_shared;
    int64_t since_ms, until_ms; /* Unix times. until_ms is 0 without a limit. */
};

/* Bytes are borrowed for the call. `end`, `script`, `job_item` and `user` return whether to go on. */
struct dump_calls {
    void *ctx;
    /* ttl_ms: what was left when the copy was made; 0: it stays. True: its parts and its end are wanted. */
    bool (*key)(void *ctx, unsigned database, struct bytes key, enum value_type type, int64_t ttl_ms);
    /* A value, an element, a member, alternating fields and values, or alternating members and scores. */
    void (*part)(void *ctx, struct bytes part);
    /* The next n_parts parts form one item of a stream. */
    void (*item)(void *ctx, enum stream_item item, size_t n_parts);
    bool (*end)(void *ctx);
    /* Scripts that only EVAL has stored are not dumped, because the cluster may evict them at any time. */
    bool (*script)(void *ctx, struct bytes sha, struct bytes source);
    /* Is the queue, workflow or schedule of that name wanted? Its head then comes before its parts. */
    bool (*job_name)(void *ctx, struct bytes name);
    bool (*job_item)(void *ctx, const struct job_item *item);
    /* Optional. An ephemeral key is not dumped. */
    void (*ephemeral_key)(void *ctx, unsigned database, struct bytes key);
    /* Optional. Only the names of locks are dumped. */
    void (*lock)(void *ctx, struct bytes name);
    /* Optional. It includes `default` once any user has been changed. */
    bool (*user)(void *ctx, const struct dump_user *user);
    /* Optional, and both return whether to go on. The rules come first. The versions follow by database and key, and
     * those of one key oldest first. */
    bool (*version_rule)(void *ctx, const struct version_rule *rule);
    bool (*version)(void *ctx, unsigned database, struct bytes key, const struct version *version);
    /* Optional. The first call: the revision and the Unix time of the state. */
    void (*snapshot)(void *ctx, uint64_t revision, int64_t time_ms);
    /* Optional. It replaces `key` and `ephemeral_key`, and can ask for the parts of an ephemeral key too. */
    bool (*any_key)(void *ctx, const struct dump_key *key);
    /* Optional, and returns whether to go on. Holders come first, and then the waiters in their order. */
    bool (*lock_request)(void *ctx, const struct dump_lock_request *request);
};
/* Keys are not read if `key` and `any_key` are NULL. The same holds for `script` and for `job_name`. */

/* Passes a key to `any_key`, `key` or `ephemeral_key`. True: its parts and its end are wanted. */
bool dump_offer_key(const struct dump_calls *calls, const struct dump_key *key);

/* The file may also be an extract (extract.h). Errors: enum store_err, with a sentence. Being told to stop is none. */
int dump_file(const char *path, const struct dump_calls *calls, char error[256]);
/* Counts the jobs of all queues, and the users apart from `default`. Errors: the same. */
int dump_count(const char *path, char error[256], uint64_t *ret_jobs, uint64_t *ret_users);
/* Appends the cluster's settings (store/codec/settings_map.h), which no other dump has. Errors: the same. */
int dump_settings(const char *path, char error[256], struct buf *ret);
