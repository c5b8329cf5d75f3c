/* run.h - one run of the simulator: a cluster under faults, then healed, then calm, then silent, then judged. */
#pragma once
#include "tests/sim/faults.h"

struct run_options {
    uint64_t fault_ms;               /* How long faults may begin; then healing and judging take 15 s more. */
    bool operators;                  /* In every run. */
    bool lose_logs;                  /* See lost_logs.h. */
    bool lose_pages;                 /* Of the nodes' state files, which then heal. */
    bool strangers;                  /* Speak to the nodes. */
    bool anything;                   /* In every run. */
    bool crowd;                      /* In every run. */
    bool revoke;                     /* In every run. */
    bool types;                      /* In every run. */
    bool jobs;                       /* In every run. */
    bool scenarios;                  /* In every run. */
    bool priorities;                 /* See priorities.h. */
    bool whole;                      /* See whole/whole.h. */
    bool neighbors;                  /* See neighbors.h. */
    const char *program;             /* With whole: of all clients; NULL: each run draws its programs. */
    const struct workload *workload; /* Of all clients; NULL: each run draws its workloads. */
    const bool *skip;                /* Faults to leave out; NULL: none. */
};
#define RUN_FAULT_MS 15000

/* Returns the digest of everything that happened; does not return when a promise was broken. */
uint64_t run_seed(uint64_t seed, const struct run_options *o);
