/* round.h - runs the test command once, with its workers, a new node and an empty scratch directory. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/cli/test/crashes.h"

#define ROUND_SCRATCH_VARIABLE "HOLDFAST_TEST_DIR"

struct round_options {
    char *const *command;
    const char *const *workers; /* Shell commands. */
    size_t n_workers;
    bool skips_time;
    bool has_cluster_facade;
    bool has_points;    /* The test is crashed or canceled, so every connection must pass a proxy. */
    bool cancels;       /* At the target, cancel the runs instead of killing the worker. */
    const char *event;  /* For messages: "crash" or "cancellation". */
    int64_t timeout_ms; /* 0: none. */
    /* These two directories are created for each round, and removed afterward. */
    char node_directory[PATH_MAX], scratch_directory[PATH_MAX];
    int output_fd; /* Receives the output of the test and the workers. -1: they use the streams of this process. */
};

/* Returns the test's exit status, or an enum ctl_exit after reporting another failure in the round's output. Ends early
 * on a stop request (stop_request.h). No process of the round is left. */
int round_run(const struct round_options *o, struct crashes *crashes);
