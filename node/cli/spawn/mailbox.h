/* mailbox.h - the file in memory through which Lua or Python talks to `holdfast supervise`. It has no name, and needs
 * no space in any file system. docs/internals/client.md has its layout. Any thread. */
#pragma once
#include "store/base/bytes.h"
#include <sys/types.h>

constexpr size_t MAILBOX_DEADLINES_BYTES = 240;
constexpr off_t MAILBOX_BODY_AT = 512; /* The request, and later the result. */

/* Only the supervisor writes the state. */
enum mailbox_state : char {
    MAILBOX_NEW = '\0',
    MAILBOX_OPENED = 'o',
    MAILBOX_KILLING = 'k', /* SIGKILL was sent, but some processes may still run. */
    MAILBOX_DONE = 'd',    /* The result is complete. */
};

struct mailbox_header {
    pid_t pid; /* The supervisor's guard. -1: not known yet. 0: none will be started. */
    bool asks_to_stop;
    enum mailbox_state state;
    bool has_deadlines; /* False while they are being replaced. */
    char deadlines[MAILBOX_DEADLINES_BYTES + 1];
};

/* Both return a close-on-exec descriptor, or -1 with errno. */
int mailbox_create(void);
int mailbox_open(const char *path);
/* Closes this process's descriptors of all mailboxes, except `kept_fd`. Plain Lua cannot set close-on-exec. */
void mailbox_close_inherited(int kept_fd);

struct mailbox_header mailbox_read_header(int fd);
/* Both return false with errno. */
bool mailbox_set_state(int fd, enum mailbox_state state);
bool mailbox_write_result(int fd, const struct bytes *parts, size_t n_parts);
/* Asks the supervisor to stop its command, and waits until the supervisor has exited. */
void mailbox_stop(int fd);
