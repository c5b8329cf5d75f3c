/* capture.c - the buffer holds twice the limit and one read, so that old bytes are dropped only now and then. */
#include "node/cli/process/capture.h"
#include "node/client/descriptor.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define READ_BYTES ((size_t)64 << 10)
#define POLL_MS 100
#define PIPE_BYTES_MAX ((size_t)1 << 20) /* The default of /proc/sys/fs/pipe-max-size. */

/* An error, such as a closed pipe, must not fail the command: its output is still needed as the result. A full disk
 * may have space again for the next bytes. */
static void echo(const struct capture *c, const char *bytes, size_t len)
{
    while (c->echo_fd >= 0 && len > 0) {
        ssize_t n = write(c->echo_fd, bytes, len);
        if (n >= 0) {
            bytes += n;
            len -= (size_t)n;
        } else if (errno == EAGAIN) {
            poll(&(struct pollfd){.fd = c->echo_fd, .events = POLLOUT}, 1, -1);
        } else if (errno != EINTR) {
            return;
        }
    }
}

static void keep_end(struct capture *c)
{
    if (c->len <= c->limit_bytes)
        return;
    memmove(c->bytes, c->bytes + c->len - c->limit_bytes, c->limit_bytes);
    c->len = c->limit_bytes;
    c->is_truncated = true;
}

/* A process that could not be killed may keep the pipe open. So once the command has ended, the thread reads no more
 * than the pipe can have held. */
static void *copy(void *arg)
{
    struct capture *c = arg;
    for (size_t late_bytes = 0; late_bytes < PIPE_BYTES_MAX;) {
        bool is_late = c->is_finishing;
        if (poll(&(struct pollfd){.fd = c->read_fd, .events = POLLIN}, 1, is_late ? 0 : POLL_MS) <= 0) {
            if (is_late)
                break;
            continue;
        }
        ssize_t n = read(c->read_fd, c->bytes + c->len, READ_BYTES);
        if (n <= 0)
            break;
        echo(c, c->bytes + c->len, (size_t)n);
        c->len += (size_t)n;
        late_bytes += is_late ? (size_t)n : 0;
        if (c->len > 2 * c->limit_bytes)
            keep_end(c);
    }
    keep_end(c);
    return NULL;
}

bool capture_start(struct capture *c)
{
    int ends[2];
    c->bytes = malloc(2 * c->limit_bytes + READ_BYTES);
    if (c->bytes == NULL || pipe2(ends, O_CLOEXEC) != 0)
        return false;
    c->read_fd = descriptor_above_standard(ends[0]);
    c->fd = descriptor_above_standard(ends[1]);
    thread_init(&c->thread);
    if (c->read_fd >= 0 && c->fd >= 0 && thread_start(&c->thread, copy, c))
        return true;
    capture_finish(c);
    errno = EAGAIN;
    return false;
}

void capture_finish(struct capture *c)
{
    c->is_finishing = true;
    if (c->fd >= 0)
        close(c->fd);
    thread_release(&c->thread);
    if (c->read_fd >= 0)
        close(c->read_fd);
}

void capture_release(struct capture *c)
{
    free(c->bytes);
    c->bytes = NULL;
}
