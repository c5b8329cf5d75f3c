/* backup.h - the copies of a node's state: snapshots for Raft, and the backups and exports of saver.h. Loop thread. */
#pragma once
#include "node/server/member/backup/saver.h"
#include "node/server/member/node.h"

enum node_work { WORK_NONE, WORK_MAKING, WORK_CHECKING };

struct node_backups {
    struct saver saver, exporter;

    /* The snapshot that a thread of libuv is making or checking. */
    uv_work_t work;
    enum node_work working;
    bool check_waits; /* A received snapshot waits for the one that is being made. */
    struct snapshot_info made;
    char work_error[256];
    int work_rc;
    atomic_bool stop_work;
};

/* Starts making a snapshot on a thread, and reports the result to the cluster. `ctx` is the node. Returns -1 if
 * such work is already running, or memory runs out. */
int node_make_snapshot(void *ctx);
/* The same for checking a received snapshot. The check waits for a snapshot that is being made. */
int node_check_snapshot(void *ctx);

struct saver *node_saver(struct node *n);
/* The saver of exports. The call first ends an export that must not continue. */
struct saver *node_exporter(struct node *n);
/* Call it periodically. */
void node_tick_saver(struct node *n);
