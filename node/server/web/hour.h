/* hour.h - the last hour of this node, in a ring: how much was asked, and how long each phase took. Loop thread. */
#pragma once
#include "raft/io/histogram.h"
#include <jansson.h>

#define HOUR_STEP_MS 5000
#define HOUR_SAMPLES 720
#define HOUR_PHASES 6

struct server;

enum hour_count {
    HOUR_CHANGES,
    HOUR_WRITES,
    HOUR_READS,
    HOUR_UNSERVED,
    HOUR_JOBS_PUT,
    HOUR_JOBS_DONE,
    HOUR_JOBS_FAILED,
    HOUR_COUNTS
};

enum hour_size { HOUR_KEYS, HOUR_FILE_BYTES, HOUR_DIRTY_BYTES, HOUR_LOG_BYTES, HOUR_SIZES };

/* What has been counted since the start. */
struct hour_totals {
    uint64_t at_ms, counts[HOUR_COUNTS], snapshots;
    uint64_t jobs_at_ms;        /* When the jobs were counted; 0: they were not. */
    uint64_t sizes[HOUR_SIZES]; /* At at_ms. */
    bool caught_up;
    struct histogram times[HOUR_PHASES];
};

/* And between two looks at that. -1: not known, or there was nothing to time. */
struct hour_sample {
    int64_t at_ms, span_ms, counts[HOUR_COUNTS], sizes[HOUR_SIZES], p50_us[HOUR_PHASES], p99_us[HOUR_PHASES];
};

struct hour {
    struct hour_totals before;
    struct hour_sample ring[HOUR_SAMPLES];
    uint64_t n; /* Ever noted. */
};

void hour_init(struct hour *h, struct server *s);
/* Every HOUR_STEP_MS. */
void hour_note(struct hour *h, struct server *s);
/* The last n <= HOUR_SAMPLES: {columns, rows, first: the number of the first row}. NULL: no memory. */
json_t *hour_json(const struct hour *h, size_t n);
/* As hour_note(), of totals that are at hand. */
void hour_add(struct hour *h, const struct hour_totals *now);
