/* copy.h - a state file that no node has open: a backup, or that of a stopped node. Any thread. Errors: enum store_err
 * and a sentence. */
#pragma once
#include "store/files/snapshot.h"

struct copy_jobs {
    int64_t queues, workflows, schedules;
};

struct copy_info {
    struct snapshot_info state;
    uint8_t cluster_id[STORE_CLUSTER_ID_BYTES];
    struct cluster_identity identity;
    uint64_t keys, level, clock_ms;
    struct copy_jobs jobs; /* Counted only when the file is verified. */
    int64_t made_s;        /* Unix time of a backup; 0: it is none. */
    int64_t highest_id;    /* Of any node up to a backup; 0: not recorded. */
    bool is_clean;         /* store/dump/clean_copy.h has made it, */
    uint64_t source_hash;  /* from a state with this hash. Otherwise this is the file's own hash. */
};

/* Any file, byte for byte, to a new one for the owner alone; synced. */
int copy_bytes(const char *source, const char *target, char error[256]);

/* Read only; with its journal, if it has one. */
struct sqlite3;
int copy_open(const char *path, char error[256], struct sqlite3 **ret);
/* What it says of itself. verifies: every page and row is checked; else `state` has only its
 * index, term and revision. */
int copy_look(const char *path, bool verifies, char error[256], struct copy_info *ret);
/* The policy text of a backup, cut to cap - 1 bytes. Empty if it has none. */
int copy_policy(const char *path, char error[256], char *ret, size_t cap);
/* The Unix time of the backup, or else of the last change of the file. 0: unknown. */
int64_t copy_made_ms(const char *path, const struct copy_info *info);
/* Could `later` have developed from `earlier`, in one cluster? Without a cluster identity in both, true only means that
 * nothing speaks against it. */
bool copy_may_precede(const struct copy_info *earlier, const struct copy_info *later);
/* May the backup `by` replace the file at path? Only if that is an earlier backup of the same cluster and feature
 * level: a backup of a lower level is the only way back from an upgrade. If the file could not be read, the answer is
 * no and `error` says why. Otherwise `error` is empty. */
bool copy_is_superseded(const char *path, const struct copy_info *by, char error[256]);
/* Advances the index, term and configuration of a state through the runs in that directory. */
void copy_follow_runs(const char *dir, struct snapshot_info *state);

/* Moves its WAL, if it has one, into the file, and syncs the file. */
int copy_checkpoint(const char *path, char error[256]);

/* Both leave one synced file, without a journal. It is a backup made at that time, by a node with that policy
 * and that highest node ID; */
int copy_stamp(const char *path, int64_t made_s, const char *policy, uint64_t highest_id, char error[256]);
/* or the state of another cluster, none of whose nodes has written yet. It gives no node ID up to highest_id again, so
 * that the certificate of no former member can join. */
int copy_hand_over(const char *path, const uint8_t *cluster_id, uint64_t highest_id, char error[256]);
/* Replaces that ID, before any node has run on the file. */
int copy_set_highest_id(const char *path, uint64_t highest_id, char error[256]);
