/* cleanup.h - what happens if the process is killed during a job: its temporary files are removed, its child is
 * killed, and a message says how far the job got. This also works after SIGKILL, unless the watchdog process that
 * does it is killed too. Main thread only. The other functions do nothing unless cleanup_start() has succeeded. */
#pragma once
#include "node/cli/transfer/job.h"
#include <sys/types.h>

/* Starts the watchdog and handles the signals that end a process. Call it once, before any thread is started. */
bool cleanup_start(struct job *j);
/* The job has ended by itself. Stops the watchdog. */
void cleanup_stop(void);

/* Sets the line that is printed on stderr after "holdfast: interrupted: ". */
[[gnu::format(printf, 1, 2)]] void cleanup_set_message(const char *format, ...);
/* Sets a string that is appended to standard output. NULL: nothing. */
void cleanup_set_last_output(const char *text);

/* A file on which this process holds an flock(), or a directory with all its contents. */
void cleanup_add_path(const char *path);
void cleanup_forget_path(const char *path);
/* The child that uses those paths; 0: none. */
void cleanup_set_child(pid_t pid);
/* Call in that child before exec, so that the paths are not removed until the child has exited. */
void cleanup_join(void);

/* Removes a directory with all its contents now. */
void cleanup_remove_tree(const char *path);
