/* mailbox.c - each field has a fixed place. A read can overlap with a write, so the deadlines are stored twice, and
 * count only if the two copies are equal. */
#include "node/cli/spawn/mailbox.h"
#include "node/cli/spawn/proc_stat.h"
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define NAME "holdfast-mailbox"

constexpr off_t STOP_AT = 16;
constexpr off_t STATE_AT = 17;
constexpr off_t DEADLINES_AT = 32;
constexpr int POLL_MS = 10;
constexpr int START_MS_MAX = 1000; /* Until the shell writes the supervisor's process ID. */

static_assert(DEADLINES_AT + 2 * MAILBOX_DEADLINES_BYTES == MAILBOX_BODY_AT);

int mailbox_create(void)
{
    return memfd_create(NAME, MFD_CLOEXEC);
}

int mailbox_open(const char *path)
{
    return open(path, O_RDWR | O_CLOEXEC);
}

void mailbox_close_inherited(int kept_fd)
{
    DIR *fds = opendir("/proc/self/fd");
    if (fds == nullptr)
        return;
    int directory = dirfd(fds);
    for (struct dirent *e; directory >= 0 && (e = readdir(fds)) != nullptr;) {
        char target[64] = "";
        if (readlinkat(directory, e->d_name, target, sizeof target - 1) > 0 &&
            strcmp(target, "/memfd:" NAME " (deleted)") == 0 && atoi(e->d_name) != kept_fd)
            close(atoi(e->d_name));
    }
    closedir(fds);
}

struct mailbox_header mailbox_read_header(int fd)
{
    char bytes[MAILBOX_BODY_AT] = "";
    struct mailbox_header h = {.pid = -1};
    if (pread(fd, bytes, sizeof bytes, 0) < 0)
        return h;
    const char *deadlines = bytes + DEADLINES_AT;
    size_t n_digits = 0;
    while (n_digits < STOP_AT - 1 && bytes[n_digits] >= '0' && bytes[n_digits] <= '9')
        n_digits++;
    if (bytes[n_digits] == '\n')
        h.pid = (pid_t)strtol(bytes, nullptr, 10);
    h.asks_to_stop = bytes[STOP_AT] != '\0';
    h.state = bytes[STATE_AT];
    h.has_deadlines = memcmp(deadlines, deadlines + MAILBOX_DEADLINES_BYTES, MAILBOX_DEADLINES_BYTES) == 0;
    memcpy(h.deadlines, deadlines, MAILBOX_DEADLINES_BYTES);
    return h;
}

static bool write_at(int fd, struct bytes bytes, off_t at)
{
    for (size_t done = 0; done < bytes.len;) {
        ssize_t n = pwrite(fd, bytes.base + done, bytes.len - done, at + (off_t)done);
        if (n < 0)
            return false;
        done += (size_t)n;
    }
    return true;
}

bool mailbox_set_state(int fd, enum mailbox_state state)
{
    return write_at(fd, bytes_at(&state, 1), STATE_AT);
}

bool mailbox_write_result(int fd, const struct bytes *parts, size_t n_parts)
{
    off_t at = MAILBOX_BODY_AT;
    for (size_t i = 0; i < n_parts; at += (off_t)parts[i++].len)
        if (!write_at(fd, parts[i], at))
            return false;
    return ftruncate(fd, at) == 0 && mailbox_set_state(fd, MAILBOX_DONE);
}

void mailbox_stop(int fd)
{
    write_at(fd, bytes_of_text("s"), STOP_AT); /* If this fails, the last deadline stops the command. */
    pid_t pid;
    for (int ms = 0; (pid = mailbox_read_header(fd).pid) < 0 && ms < START_MS_MAX; ms += POLL_MS)
        usleep(POLL_MS * 1000);
    while (proc_stat_of(pid).state != PROCESS_EXITED)
        usleep(POLL_MS * 1000);
}
