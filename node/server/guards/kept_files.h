/* kept_files.h - notices when another program deletes, renames or replaces a file that this node cannot do without.
 *
 * The node holds a descriptor of each such file. If a file loses its name, the node restarts itself at once, and the new
 * program copies the file back from that descriptor (restore_files.h). A thread checks all names ten times a second.
 * Any thread may call these functions, and those that check a name do not return if the file is lost. */
#pragma once
#include "raft/io_uv.h"

#define USERS_MARK_FILE "has-users" /* node/server/member/settings/users_mark.c */

struct kept_files;

/* Call it with the directory locked. `restart` executes the program again with one more environment variable, and
 * returns only if that fails. NULL: out of memory or threads. */
struct kept_files *kept_files_open(const char *dir, void (*restart)(char *variable));
/* Checks all files once more. NULL is fine. */
void kept_files_close(struct kept_files *k);

/* Reports the changes that raft/ makes to its files, and checks a file after each fsync. */
struct io_uv_watcher kept_files_watcher(struct kept_files *k);
/* For store_options. ctx is the struct kept_files. */
void kept_files_on_state(void *ctx, bool is_open);

/* Call it before acting on an error that a lost file may have caused. */
void kept_files_check(struct kept_files *k);
/* No descriptor has the bytes of a truncated segment. The node must shut down cleanly, which saves its state and its
 * remaining entries. */
bool kept_files_has_truncated_log(const struct kept_files *k);
/* The node is shutting down, so it is to exit after it has restored files. */
void kept_files_note_shutdown(struct kept_files *k);
