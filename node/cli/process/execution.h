/* execution.h - one supervised run of a command that has its own input and variables, and whose output is kept. */
#pragma once
#include "node/cli/process/capture.h"
#include "node/cli/process/supervisor.h"

#define EXECUTION_FAILURE_BYTES 3000
#define EXECUTION_TRACE_BYTES 4096

struct execution {
    struct supervisor supervisor; /* Always strict. */
    char **argv;
    char **variables; /* As in struct spawn. */
    int input_fd;
    struct capture output; /* With a limit of 0, the command writes directly to this process's stdout. */

    /* Results. */
    int status;
    struct capture errors; /* The end of stderr. All of stderr is passed on. */
};

/* If the command could not be executed, supervisor.child.error is set and the reason has been printed. */
void execution_run(struct execution *e);
/* Writes `how` the command ended (NULL: its status or signal) and the end of its stderr. Returns the length. */
size_t execution_describe(const struct execution *e, const char *how, char ret[EXECUTION_FAILURE_BYTES]);
/* Writes a longer end of stderr than execution_describe(). Returns the length, which is 0 if there is none. */
size_t execution_trace(const struct execution *e, char ret[EXECUTION_TRACE_BYTES]);
void execution_release(struct execution *e);
