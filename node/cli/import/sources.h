/* sources.h - where records come from. Each reads all that the sink wants. Failure: in the sink's job. */
#pragma once
#include "node/cli/import/sink.h"

struct source {
    const char *name;      /* A path, "-", or redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE] */
    int64_t lease_ms;      /* --ttl, for etcd's keys that have a lease; 0: not given. */
    bool has_empty_values; /* --empty-values: etcd output without any value is complete. */
    bool is_shard;         /* --shard: Redis files may be those of one node of a Redis Cluster. */
    bool is_partial;       /* --partial: lines of an export may be missing. */
    unsigned timeout_ms;   /* For each reply of Redis. */
    unsigned probe_ms;     /* For the TLS handshake with Redis, and for each step of checking a replica. */
};

/* Recognizes the kind of source, and reads it. */
bool source_read(const struct source *source, struct sink *s);
bool source_is_url(const char *name);

enum source_kind { SOURCE_JSON, SOURCE_ETCD, SOURCE_REDIS_SERVER, SOURCE_REDIS_FILES, SOURCE_SLOTH };
/* Fails with JOB_USAGE if an option would have no effect on that kind of source. */
bool source_check_options(const struct source *source, enum source_kind kind, struct job *j);

/* A source that is open, and whose first bytes have been read. */
struct source_file {
    FILE *file;
    struct bytes head;
    bool is_directory, is_manifest;
    bool has_path; /* It is not standard input. */
};

/* Fails with advice if the path is standard input, or a file of another format that can be recognized. */
bool source_check_backup(const char *path, struct job *j);
/* Rate limits and circuit breakers are left out, because their state refers to another cluster's clock. */
bool source_read_backup(const char *path, struct sink *s);
/* Fills in the jobs and users of a backup, without reading them. */
bool source_count_backup(const char *path, struct job *j, struct contents *ret);
/* JSON Lines, an array of such objects, or the output of `etcdctl get -w json` or `consul kv export`.
 * The input is `head`, followed by `rest` unless that is nullptr. */
bool source_read_json(const struct source *source, struct bytes head, FILE *rest, struct sink *s);
/* A running Redis server, or the whole Redis Cluster that it belongs to. */
bool source_read_redis(const struct source *source, struct sink *s);
/* An RDB file, an AOF, or the directory or manifest of a multi-part AOF. */
bool source_read_redis_files(const struct source *source, const struct source_file *file, struct sink *s);
/* The SQLite file of Sloth Runner's module `state`. Fails with advice for any other SQLite file. */
bool source_read_sloth(const struct source *source, const struct source_file *file, struct sink *s);
