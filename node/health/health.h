/* health.h - the health of a cluster, judged from the INFO of its nodes: who leads, who is missing, what is wrong.
 * `holdfast status` and the web UI gather INFO in different ways, and share this judgment. Nothing here does I/O. */
#pragma once
#include "node/client/client.h"
#include "node/health/naming.h"
#include "node/health/obstacle.h"

struct report_node {
    const char *address;             /* As in the node list, or as the cluster lists it. */
    char name[NODE_NAME_MAX];        /* "node 2 (n2:7401)", or the address if the ID is unknown. */
    bool is_stray;                   /* No member serves there, as far as one can tell. */
    bool up;                         /* It answered as a Holdfast node. */
    char why[240];                   /* Otherwise what it does instead: "does not respond: ...". */
    enum cause cause;                /* The same as a code. */
    const struct obstacle *obstacle; /* Not NULL: it is not up, but may be healthy. */
    const char *advice;              /* Not NULL: it is down, and this replaces the usual advice. */
    char role[16], cluster_id[40], cluster_identity[20], state_hash[20], version[24];
    int64_t id, term, leader_id, commit_index, applied_index, last_index, lag, uptime_s;
    int64_t process_id;    /* Tells two processes that claim one id from one that is listed under two names. */
    int64_t leaderless_ms; /* It has known no leader for so long; 0: it knows one. */
    int64_t disk_free, disk_reserve; /* bytes; free -1: not known */
    int64_t change_index;
    int64_t healing;                /* 1: it has no state and gets one; 2: it is about to start without. */
    int64_t wall_us, round_trip_us; /* How far its wall clock is ahead of ours, half a round trip more or less. */
    int64_t heard_ms;               /* The leader heard from it so long ago; -1: there is none, or it never did. */
    bool voter, ready, short_of_disk, draining, installing, wants_vote;
    struct resp_value *info;     /* All that it said. */
    struct resp_value *settings; /* Its reply to CONFIG GET *, or nullptr. See upgrade.h. */
};

/* A member as the cluster itself lists it. */
struct report_member {
    int64_t id, heard_ms, match_index;
    char client_address[256], peer_address[256];
    bool voter, linked, is_stalled;
};

enum finding_weight {
    FINDING_NOTE,    /* Worth knowing; nothing is wrong. */
    FINDING_WRONG,   /* The cluster serves, and somebody should do something. */
    FINDING_STOPPED, /* Nothing can be read or written. */
};
struct finding {
    enum finding_weight weight;
    char text[1024];
    char advice[800]; /* What to do about it; "": nothing of its own. */
};

/* The commands differ between clusters, so advice names the procedure. */
#define RUNBOOK_ONE_LOST "docs/operating/runbook.md#one-node-is-lost"
#define RUNBOOK_MOST_LOST "docs/operating/runbook.md#most-nodes-are-lost"
#define RUNBOOK_ALL_CORRUPT "docs/operating/runbook.md#every-node-has-corrupt-files"
#define RUNBOOK_ROLLED_BACK "docs/operating/runbook.md#disks-were-rolled-back"
#define RUNBOOK_ALL_LOST "docs/operating/runbook.md#all-nodes-are-lost"

#define REPORT_LAG_WORTH_TELLING 1000 /* Entries; less is the traffic of a moment. */
#define REPORT_CLOCK_APART_MS 1000    /* Clocks further apart than what a working NTP leaves. */
#define REPORT_FINDINGS_MAX 64
#define REPORT_SUMMARY_MAX 560
struct report {
    struct report_node nodes[CLIENT_NODES_MAX];
    int n_nodes, n_up, n_strays;
    int n_unknown;                      /* Nodes with an obstacle. */
    int leader;                         /* Index in nodes, -1: none that answers. */
    int64_t followed_id, followed_term; /* Then the leader that the others follow; 0: none. */
    struct report_member members[CLIENT_NODES_MAX];
    int n_members, n_voters, n_reachable; /* Voters the leader, or without one this command, can reach. */
    int n_ready;                          /* Reachable voters that a quorum can rely on (readiness.h). */
    bool serves;                          /* A ready leader has a majority, or a node follows one we cannot ask. */
    bool is_denied;                       /* A node runs, and will not tell this user. */
    bool is_undetermined;                 /* It may serve through the nodes that have an obstacle. */
    bool has_near_limit;                  /* Some limit of near_limits.h is nearly reached. */
    bool settings_differ;                 /* The members enforce different values. A note says which. */
    struct finding findings[REPORT_FINDINGS_MAX];
    int n_findings;
};

/* Reads a node's reply to INFO server clients holdfast, which node->info then points to. The request was sent at
 * sent_us, and the reply came at came_us, on this machine's wall clock. */
void report_read_info(struct report *r, struct report_node *node, struct resp_value *info, int64_t sent_us,
                      int64_t came_us);
/* After all nodes were read: finds the leader, measures lag, and judges. */
void report_conclude(struct report *r);
/* The obstacle of the first node that has one, or NULL. */
const struct obstacle *report_obstacle(const struct report *r);
/* "3 of 3 nodes up, leader node 1 (n1:7401), term 4" */
void report_summary(const struct report *r, char ret[REPORT_SUMMARY_MAX]);
/* The cluster serves, and no finding is more than a note. */
bool report_is_healthy(const struct report *r);
/* What to do next, each step once and the most urgent first. Returns the number of steps. */
size_t report_steps(const struct report *r, const char *ret[REPORT_FINDINGS_MAX]);
/* The first step of report_conclude(): names the nodes, finds the leader and measures lag. */
void report_assemble(struct report *r);
[[gnu::format(printf, 3, 4)]] void report_find(struct report *r, enum finding_weight weight, const char *format, ...);
/* What to do about the last finding. The advice for a note becomes part of its text, because a healthy cluster has no
 * steps to take. */
[[gnu::format(printf, 2, 3)]] void report_advise(struct report *r, const char *format, ...);
/* Adds a note if n queues and schedules wait for `holdfast resume`. `options` follows that command in the advice. */
void report_note_paused(struct report *r, int64_t n, const char *options);

/* A node that reports no cluster identity yet is compared by its cluster id alone. */
bool report_same_cluster(const struct report_node *a, const struct report_node *b);
const struct report_node *report_node_by_id(const struct report *r, int64_t id);
/* How node `by` sees member `id`. False: not at all. */
bool report_seen(const struct report_node *by, int64_t id, struct report_member *ret);
/* Returns the number of members that have responded, and lists them in the order of their IDs. */
size_t report_members_up(const struct report *r, const struct report_node *ret[CLIENT_NODES_MAX]);
/* The highest feature level that one of those members has applied, or 0. */
int64_t report_level(const struct report *r);
/* The node is running, but this client cannot log in, or cannot log in yet. */
bool report_rejects_client(const struct report_node *node);
/* A field of what the node said; 0 when there is none. */
int64_t report_number(const struct report_node *node, const char *key);
/* An address that every host takes for its own: nobody can be sent there. */
bool report_is_wildcard(const char *address);
