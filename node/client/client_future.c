/* client_future.c - an eventfd and a task. */
#include "node/client/client_future.h"
#include "node/client/descriptor.h"
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Puts a new eventfd under the number of fd. Closing first makes room in a process that has no descriptor to spare. */
static int reopen(int fd)
{
    close(fd);
    int fresh = descriptor_open_event();
    if (fresh < 0 || fresh == fd)
        return fresh;
    int same = fcntl(fresh, F_DUPFD_CLOEXEC, fd);
    close(fresh);
    return same;
}

/* A forked child shares the eventfd with its parent, so each would receive the other's wakeups. */
static void check_process(struct client_future *f)
{
    if ((f->fd < 0 && !f->is_polled) || f->pid == getpid())
        return;
    f->pid = getpid();
    f->fd = f->is_polled ? -1 : reopen(f->fd);
    if (f->state == CLIENT_FUTURE_IDLE)
        return;
    f->state = CLIENT_FUTURE_FORKED;
    eventfd_write(f->fd, 1);
}

static void become_idle(struct client_future *f)
{
    eventfd_read(f->fd, &(eventfd_t){0});
    f->state = CLIENT_FUTURE_IDLE;
    f->task = NULL;
}

int client_future_init(struct client_future *f)
{
    *f = (struct client_future){.pid = getpid(), .fd = descriptor_open_event()};
    return f->fd >= 0 ? 0 : errno;
}

void client_future_init_polled(struct client_future *f)
{
    *f = (struct client_future){.pid = getpid(), .fd = -1, .is_polled = true};
}

void client_future_release(struct client_future *f)
{
    client_future_cancel(f);
    if (f->fd >= 0)
        close(f->fd);
    f->fd = -1;
    f->is_polled = false;
}

int client_future_fd(struct client_future *f)
{
    check_process(f);
    return f->fd;
}

bool client_future_is_busy(const struct client_future *f)
{
    return f->state != CLIENT_FUTURE_IDLE;
}

int client_future_start(struct client_future *f, struct client_thread *t, const struct client_job *job)
{
    assert(f->state == CLIENT_FUTURE_IDLE);
    check_process(f);
    int error = f->fd >= 0 || f->is_polled ? client_thread_submit(t, job, f->fd, &f->task) : EBADF;
    if (error == 0)
        f->state = CLIENT_FUTURE_STARTED;
    return error;
}

bool client_future_wait(struct client_future *f, int ms)
{
    check_process(f);
    if (f->state != CLIENT_FUTURE_STARTED)
        return f->state == CLIENT_FUTURE_FORKED;
    if (ms > 0)
        poll(&(struct pollfd){.fd = f->fd, .events = POLLIN}, 1, ms);
    return client_task_is_done(f->task);
}

void client_future_finish(struct client_future *f, struct client_result *ret)
{
    assert(f->state != CLIENT_FUTURE_IDLE);
    check_process(f);
    if (f->state == CLIENT_FUTURE_STARTED)
        client_task_finish(f->task, ret);
    else
        client_result_fail(ret, CLIENT_EUNKNOWN, "the outcome is unknown: the request belongs to the parent process");
    become_idle(f);
}

void client_future_cancel(struct client_future *f)
{
    if (f->state == CLIENT_FUTURE_IDLE)
        return;
    check_process(f);
    if (f->state == CLIENT_FUTURE_STARTED)
        client_task_cancel(f->task);
    become_idle(f);
}
