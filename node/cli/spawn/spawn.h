/* spawn.h - starts another program in a child process. */
#pragma once
#include <sys/types.h>

/* Only argv is required. */
struct spawn {
    char *const *argv;
    const char *path; /* The program (default: argv[0], searched in PATH). */
    /* Changes to the environment: each "NAME=VALUE" sets a variable, and each "NAME" removes it. Ends with NULL. */
    char *const *variables;
    const int *streams; /* The descriptors for stdin, stdout and stderr (default: those of this process). */
    bool dies_with_parent;

    /* These run in the child, and may call _exit(). */
    void (*prepare)(const void *ctx);
    void (*on_exec_error)(const void *ctx); /* errno has the reason. */
    const void *ctx;
};

/* Returns the child's process ID, or -1 with errno. As in a shell, the child exits with 127 if the program is missing,
 * and with 126 if the program cannot be executed. */
pid_t spawn_start(const struct spawn *s);
/* Waits for a result of spawn_start(), even -1. Returns the wait status, or -1 with errno. */
int spawn_wait(pid_t pid);
/* For prepare(): opens `path` as the descriptor `fd`. */
bool spawn_redirect(int fd, const char *path, int flags);
