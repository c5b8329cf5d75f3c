/* operator_command.h - runs an operator's command to its end, within a time limit, and keeps its output for the case that it
 * fails. Unlike child.h, it leaves alone whatever the command starts. The command ignores SIGINT and SIGHUP, so that
 * Ctrl-C cannot cut it short. It shares our standard input and terminal, and so can ask for a password. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define OPERATOR_COMMAND_WHY_MAX 1200

struct operator_command {
    char **argv;
    char **variables; /* "NAME=value", then NULL. They override the variables of this process. */
    int64_t timeout_ms;
    bool (*is_aborted)(void); /* Polled. If it returns true, the command is stopped as after the timeout. */
};

/* True if the command has exited with 0. Otherwise `why` has the reason and the end of the output. */
bool operator_command_run(const struct operator_command *command, char why[OPERATOR_COMMAND_WHY_MAX]);
