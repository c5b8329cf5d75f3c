/* snapshot.h - the whole state as one file. store_install() puts one in place. */
#pragma once
#include "store/rows/state_file.h"
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define SNAPSHOT_CONF_BYTES_MAX 8192
struct snapshot_info {
    uint64_t applied, applied_term, bytes, revision, hash;
    uint64_t conf_index; /* The configuration that was in force there, as store_configure() had it. */
    size_t conf_len;
    uint8_t conf[SNAPSHOT_CONF_BYTES_MAX];
};
/* How gently, for what takes long beside a node that serves. NULL: as fast as it goes, to the end. */
struct snapshot_pace {
    uint64_t bytes_per_s;    /* 0: as fast as it goes. */
    uint64_t reserve_bytes;  /* Of disk space that a copy leaves to others. */
    const atomic_bool *stop; /* Ends early, with some error, once it is true; never NULL. */
};
/* Write a consistent copy of the state file at db_dir/state.db to dest (replaced if it exists), synced.
 * Any thread: it opens its own connection. The copy is at some applied index >= the last finished flush. */
int snapshot_make(const char *db_dir, const char *dest, const struct snapshot_pace *pace, char error[256],
                  struct snapshot_info *ret);
/* Open a snapshot file and check that it is whole, ours and of this cluster. Any thread. Of the pace only `stop`. */
int snapshot_check(const char *path, const uint8_t *cluster_id, const struct snapshot_pace *pace, char error[256],
                   struct snapshot_info *ret);
/* The same of one that is open. has_journal: not all of its pages need be in the file. */
struct sqlite3;
int snapshot_check_open(struct sqlite3 *db, bool has_journal, char error[256], struct snapshot_info *ret);
