/* redis.h - what the readers of Redis and Valkey share. False means that the job has failed. */
#pragma once
#include "node/cli/import/redis_shard.h"
#include "node/cli/import/sources.h"
#include "node/cli/transfer/dialog.h"
#include <limits.h>
#include <sys/types.h>

/* ---- redis_server.c ---- */

/* How to connect to the servers of one source. */
struct redis_login {
    const struct source *source;
    struct job *job;
    const char *user, *password; /* NULL: none. */
    bool is_tls;
    struct address address; /* Of the URL. */
};

/* Connects and logs in. `address` must outlive the dialog, which is to be closed even after a failure. The certificate
 * must be valid for the address, for `hostname` if that is not NULL, or for the host of the URL. */
bool redis_connect(const struct redis_login *login, const struct address *address, const char *hostname,
                   struct dialog *ret);
/* The reply to INFO, to be freed by the caller. NULL: failure. */
struct resp_value *redis_info(struct dialog *d);
bool redis_info_is(const struct resp_value *info, const char *field, const char *value);
struct bytes redis_bytes(const struct resp_value *v);
/* Fails with "unexpected reply to COMMAND". */
bool redis_fail_form(struct dialog *d, const char *command);

/* ---- redis_cluster.c ---- */

/* Reads every master of the Redis Cluster that `seed` belongs to. */
bool redis_read_cluster(const struct redis_login *login, struct dialog *seed, struct sink *s);

/* ---- redis_replica.c ---- */

/* Fails for a replica that is disconnected from its master, or is synchronizing. `info` is the INFO of `d`. */
bool redis_check_link(struct dialog *d, const struct resp_value *info);
/* Waits until a replica has the writes that its master has now. It is a loss if the master cannot be asked. */
bool redis_check_replica(const struct redis_login *login, struct dialog *d, const struct resp_value *info,
                         struct sink *s);

/* ---- redis_scan.c ---- */

/* Reads all selected keys of one server. `slots` may be NULL. */
bool redis_scan(struct dialog *d, struct sink *s, struct redis_slots *slots);
/* Counts the server's function libraries as left out. */
bool redis_omit_functions(struct dialog *d, struct sink *s);

/* ---- redis_value.c ---- */

struct redis_reader {
    struct dialog *dialog;
    struct sink *sink;
    unsigned database;   /* The selected one. */
    bool can_watch;      /* Until WATCH, MULTI or EXEC is rejected. */
    bool has_field_ttls; /* The database may have hashes with TTLs on fields. */
};

/* Reads the keys, which are pieces, and puts them into the sink. */
bool redis_read_keys(struct redis_reader *r, const struct buf *keys);
/* Checks that the last reply is [cursor, [...]], and copies the cursor. */
#define REDIS_CURSOR_BYTES 32
bool redis_take_cursor(struct dialog *d, char cursor[REDIS_CURSOR_BYTES]);

/* ---- redis_stream.c ---- */

/* Adds the items of a stream to a record that has been begun. *ret_has_producers: the stream remembers IDs for XADD IDMP
 * of Redis 8.6, which a record cannot hold. */
bool redis_read_stream(struct dialog *d, struct bytes key, struct record *r, bool *ret_has_producers);

/* ---- redis_copy.c ---- */

/* A private copy of Redis data files. */
struct redis_copy {
    struct job *job;
    const char *source;       /* For messages. */
    char directory[PATH_MAX]; /* Empty: there is none. */
    int n_parts;              /* Of a multi-part AOF; 0 for a single file. */
    /* From the header of the RDB file, if there is one: */
    char writer[48]; /* "Redis 7.4.1", or empty. */
    bool is_valkey, has_slot_info;
    bool has_valkey_format; /* Of Valkey 9 or later, which older servers do not recognize as an RDB file. */
};

/* Copies an RDB file, an AOF, a manifest with its parts, or the directory of a manifest. Close it in any case. */
bool redis_copy_open(struct redis_copy *c, const struct source_file *file);
/* Makes `directory`, in which a server finds the copy as the AOF appendonly.aof. */
bool redis_copy_link(const struct redis_copy *c, const char *directory);
void redis_copy_close(struct redis_copy *c);

/* ---- rdb_header.c ---- */

/* Fills the fields of `c` that come from the header. They stay empty if the file is not an RDB file. */
void rdb_header_read(const char *path, struct redis_copy *c);

/* ---- redis_process.c ---- */

/* Starts a server that has loaded the copy, and connects `d` to it. *ret_pid is for redis_process_stop(). */
bool redis_process_start(const struct redis_copy *c, struct dialog *d, pid_t *ret_pid);
void redis_process_stop(pid_t pid);
