/* compare.h - detects states that are intact but have diverged. Every few seconds the leader sends an index and its
 * store_fingerprint() at that index, and each node replies with its own. The state of a majority of the voters counts
 * as correct; learners do not count, because they may have copied a wrong state. The leader notifies the nodes that
 * differ. If no majority agrees, nothing is repaired and no node serves data.
 *
 * Each reply also says how much disk space the node has, so that a leader with too little can choose a successor.
 * Loop thread. */
#pragma once
#include "raft/replica.h"

#define COMPARE_PAST 256

struct compare {
    struct replica *replica;
    uint64_t self;
    uint64_t (*now_ms)(void *ctx);
    void (*log)(void *ctx, int level, const char *text);
    void (*odd)(void *ctx, const char *why); /* Ours is the wrong one. */
    void *ctx;

    struct compare_print {
        uint64_t index, print;           /* index 0: none. */
    } past[COMPARE_PAST];                /* By the index. */
    uint64_t asked_by;                   /* The leader that waits for a reply; 0: none. */
    struct compare_print asked, replied; /* The leader's last request, and this node's last reply. */
    bool differs;                        /* From the leader's state, and no verdict has arrived yet. */

    bool running; /* Leader: a round. */
    struct compare_print of;
    uint64_t began_ms;
    bool is_due; /* Start the next round without a pause. */
    struct {
        uint64_t id, print, space;
        bool voter;
    } answers[REPLICA_MEMBERS_MAX];
    size_t n_answers;

    uint64_t rounds;          /* Leader: ended with an answer of another node. */
    uint64_t agreed_index;    /* Leader: the last at which all who answered agreed, */
    size_t agreed_nodes;      /* so many. */
    uint64_t roomy;           /* Leader: a voter that had the right state and disk space in the last round; 0: none. */
    uint64_t snapshot_sender; /* The same, with room for a snapshot. */
    bool can_send_snapshot;   /* This node has that room, and the leader's version understands such a reply. */
    bool lacks_space;         /* This node led without its reserve at the last tick. */
    bool is_split;            /* The voters differ, and no majority has agreed since. */
    uint64_t said_ms;
};

/* The fields up to ctx are filled in. */
void compare_init(struct compare *x);
/* Our state stands at index. */
void compare_applied(struct compare *x, uint64_t index, uint64_t print);
/* It was replaced as a whole. */
void compare_forget(struct compare *x);
/* A peer has connected, or the leader has changed: compare without waiting for the next round. */
void compare_soon(struct compare *x);
/* Now and then. */
void compare_tick(struct compare *x);
void compare_message(struct compare *x, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
/* Do the voters differ, without a majority that agrees? */
bool compare_is_split(const struct compare *x);
/* Is this state known to differ from another that may be the right one? The node must then serve no data. */
bool compare_is_in_doubt(const struct compare *x);

/* ---- Marks: the state hash at the last few round indexes. By them `holdfast check` compares nodes that are never at
 * the same index in the same moment, without an entry of the log. ---- */

#define MARKS_EVERY 512 /* Entries; on all nodes the same, or they have no index in common. */
#define MARKS_KEPT 64

struct marks {
    struct mark {
        uint64_t index, hash; /* index 0: none yet. */
    } list[MARKS_KEPT];
};

/* The state has this hash after the entry at `index`. */
void marks_note(struct marks *m, uint64_t index, uint64_t hash);
/* The state was replaced as a whole: what it was before is not its past. */
void marks_forget(struct marks *m);
