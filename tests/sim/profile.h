/* profile.h - what a run is like, decided by chance before it begins. Each run is made of a few extremes rather than of
 * a little of everything: that is where the seldom met meets. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define VOTERS_ALL 64

struct profile {
    int n_nodes;
    uint64_t delay_us, jitter_us; /* Of a frame. */
    unsigned late_percent;        /* Frames held up for late_us at most. */
    uint64_t late_us;
    bool stragglers;  /* After a reset, frames of the old connection still come, some of them twice. */
    uint64_t disk_us; /* Longest normal disk job. */
    unsigned disk_slow_percent;
    uint64_t segment_bytes, log_memory_bytes, keep_entries, keep_bytes;
    bool keeps_always;             /* The log keeps that much even while no follower needs it. */
    uint64_t snapshot_bytes_per_s; /* 0: no limit. */
    size_t cache_bytes, checkpoint_bytes;
    unsigned flush_percent;                /* Of the times housekeeping comes by. */
    uint64_t think_us;                     /* Longest pause of a client between requests. */
    size_t value_bytes;                    /* Values are padded to at most so many. */
    uint64_t clock_slowest, clock_fastest; /* Rates of the nodes' clocks, in thousandths. */
    unsigned lease_ms;                     /* Of reads; 0: none. */
    bool minority_stays_down;              /* Through healing and calm: a majority alone must get on. */
    bool applies_singly;                   /* One entry in a turn of the loop: the others are committed, and wait. */
    bool turns_last;                       /* Pauses may be in the middle of one: nodes.h. */
    bool turns_gather;                     /* One takes in several frames and requests, as on a busy machine. */
    bool reads_ahead;                      /* Rows come into memory before anybody asks for them. */
    uint64_t quota_bytes;                  /* 0 until a fault sets it. */
    size_t backlog_bytes; /* Of unmerged rows, at which a node stops applying. 0: its memory has no limits. */
    bool flushes_last;    /* Entries are applied while rows are flushed. */
    unsigned database;    /* That the clients' keys are in. */
    bool upgrades;        /* Each node restarts once early in the run. */
    bool operators;       /* The members change: operators.h. */
    bool disks_lost;      /* Disks are lost then, or come back as they were. */
    unsigned changes_troubled_percent; /* Acts that are rather trouble for those that follow. */
    bool crowd;                        /* All clients queue for one lock, or all use lists. Set by the run. */
    bool revoke;                       /* Users are revoked while they wait. Set by the run. */
    bool types;                        /* All clients use sets, sorted sets or streams. Set by the run. */
    bool jobs;                         /* All clients use queues, workflows or schedules. Set by the run. */
    bool anything;                     /* Clients ask for all there is. Set by the run. */
    bool pages_lost;                   /* Pages of state files turn into zeros. Set by the run. */
    bool logs_lost;                    /* Logs lose fsynced entries. Set by the run. */
    bool priorities;                   /* See priorities.h. Set by the run, */
    uint64_t priority_bits;            /* with two bits for each node. */
    bool whole;                        /* The nodes are whole processes (daemons.h). Set by profile_make_whole(). */
    unsigned split_percent;            /* With whole nodes: the share of writes that arrive in two pieces, */
    size_t client_window_bytes;        /* and how much a client's connection buffers; 0: the default. */
    bool scenarios;                    /* They replace the schedule of faults. Set by scenarios_draw(). */
    bool directed;                     /* A test injects all faults: no random stalls, flushes or feature levels. */
    const struct workload *workload;   /* Of all clients; NULL: they are drawn. Set by the run. */
    size_t voters_min;                 /* Operators leave so many, */
    uint64_t operators_us;             /* and think no longer than that between acts. */
};
extern struct profile profile;
/* operators: in every run, not only in some. */
void profile_begin(bool operators);
/* Changes the profile to one with whole nodes, and drops what only the other kind of node supports. */
void profile_make_whole(void);
