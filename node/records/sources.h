/* sources.h - where records come from. Each reads all that the sink wants. Failure: in the sink's job. */
#pragma once
#include "node/records/record.h"
#include "node/transfer/dialog.h"

struct source {
    const char *name;    /* A path, "-", or redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE] */
    int64_t lease_ms;    /* The time to live of etcd's keys that have a lease; 0: not given. */
    unsigned timeout_ms; /* For each of Redis's answers. */
};

/* Whatever it turns out to be. */
bool source_read(const struct source *source, struct sink *s);

/* Limits and breakers count as skipped: what they remember is of another cluster's clock. */
bool source_read_backup(const char *path, struct sink *s);
/* Our lines, an array of such, or what `etcdctl get -w json` prints. */
bool source_read_json(const struct source *source, struct bytes text, struct sink *s);
/* A Redis that runs, */
bool source_read_redis(const struct source *source, struct sink *s);
/* that is connected already, */
bool source_scan_redis(struct dialog *d, struct sink *s);
/* or that is started on a copy of an RDB file, an AOF, or the folder or manifest of one. */
bool source_read_redis_files(const struct source *source, struct sink *s);

/* For source_scan_redis(): adds the items of a stream to a record that has been begun. */
bool source_read_redis_stream(struct dialog *d, struct bytes key, struct record *r);
