/* remains.h - what is left of one node: its data directory, or a backup. Only read, and held against a node's start
 * while it is open. */
#pragma once
#include "node/server/guards/apply_watch.h"
#include "raft/replica.h"
#include "store/files/copy.h"
#include <limits.h>
#include <uv.h>

struct remains {
    const char *path; /* Borrowed. */
    bool is_directory;
    bool is_joined;    /* Not a copy of its own: it has only the log that joined_add() has made. */
    bool is_in_use;    /* Another process has locked the directory. */
    bool was_rejected; /* Its peers found that it had lost entries, so its log is not that of its node. */
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
    struct cluster_identity identity;                   /* If the state lacks it, `index` may be only an upper bound. */
    uint64_t node_id;                                   /* 0: not known. */
    struct replica_member members[REPLICA_MEMBERS_MAX]; /* The last list in it. */
    size_t n_members;
    struct apply_failure failure; /* The log entry that its node could not apply. */

    bool has_state; /* One that is whole. */
    char state_path[PATH_MAX], state_trouble[256];
    struct copy_info copy;
    uint64_t runs_index, runs_term; /* Where its runs lead from there. */

    struct log *log;        /* NULL: it has none that can be read. */
    char log_trouble[256];  /* Why; or what ends it early; or "". */
    char read_failure[160]; /* The first read that failed, or "". */
    struct io *io;
    uv_loop_t loop;
};

/* Reads and checks all of it; damage is noted, and no failure. False, with a sentence: it is not there, is in use, a
 * read failed, or it was written by a newer program. Close it either way. */
bool remains_open(struct remains *r, const char *path, char error[256]);
void remains_close(struct remains *r);
bool remains_hold_anything(const struct remains *r);
/* The highest node ID that it knows of, also of a node that was removed. */
uint64_t remains_highest_id(const struct remains *r);
/* Uses this intact file as its state from now on. False, with a message: it cannot be read. */
[[nodiscard]] bool remains_replace_state(struct remains *r, const char *path, char error[256]);
/* A directory without a state may have no member list. It gets that of the latest state. */
void remains_share_members(struct remains *all, size_t n);
/* The last entry that its log had, or an upper bound if the log is damaged. It must have a log. */
struct log_id remains_log_end(const struct remains *r);
/* Reads the member list from the log's entries after this index, if they have one. */
void remains_find_members(struct remains *r, uint64_t index);
