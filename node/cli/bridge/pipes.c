/* pipes.c - the bridge holds Lua's ends of the pipes too until the first input arrives. Without them, the request pipe
 * would report end of file before Lua has opened it. */
#include "node/cli/bridge/pipes.h"
#include "node/cli/bridge/sentinel.h"
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define READ_BYTES 4096
#define ARGS_MAX (1u << 24)
#define SENTINEL_POLL_MS 100

enum { READ_END, WRITE_END };

struct pipes {
    int requests[2], replies[2]; /* -1: closed. */
    int exit_fd;
    struct sentinel sentinel;
    bool is_kept_open;
    struct buf in; /* The first `taken` bytes are requests that were returned. */
    size_t taken;
    struct resp_parser parser;
};

static const struct resp_limits limits = {.inline_bytes_max = READ_BYTES,
                                          .args_max = ARGS_MAX,
                                          .bulk_bytes_max = PIPES_REQUEST_BYTES_MAX,
                                          .request_bytes_max = PIPES_REQUEST_BYTES_MAX};

struct pipes *pipes_open(int exit_fd)
{
    struct pipes *p = malloc(sizeof *p);
    if (p == NULL)
        return NULL;
    *p = (struct pipes){.requests = {-1, -1}, .replies = {-1, -1}, .exit_fd = exit_fd, .sentinel.fd = -1};
    resp_parser_init(&p->parser, &limits);
    if (pipe2(p->requests, O_NONBLOCK) == 0 && pipe2(p->replies, O_NONBLOCK) == 0)
        return p;
    int error = errno;
    pipes_close(p);
    errno = error;
    return NULL;
}

static void close_end(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static void close_lua_ends(struct pipes *p)
{
    close_end(&p->requests[WRITE_END]);
    close_end(&p->replies[READ_END]);
}

void pipes_close(struct pipes *p)
{
    if (p == NULL)
        return;
    close_lua_ends(p);
    close_end(&p->requests[READ_END]);
    close_end(&p->replies[WRITE_END]);
    sentinel_close(&p->sentinel);
    resp_parser_release(&p->parser);
    buf_release(&p->in);
    free(p);
}

int pipes_request_fd(const struct pipes *p)
{
    return p->requests[READ_END];
}

int pipes_reply_fd(const struct pipes *p)
{
    return p->replies[WRITE_END];
}

/* A user who has very many pipes gets small ones. The other half is for requests whose replies Lua has abandoned. */
size_t pipes_capacity(const struct pipes *p)
{
    int bytes = fcntl(p->requests[READ_END], F_GETPIPE_SZ);
    return (size_t)(bytes > PIPE_BUF ? bytes : PIPE_BUF) / 2;
}

void pipes_set_sentinel(struct pipes *p, pid_t host, const char *name)
{
    sentinel_close(&p->sentinel);
    sentinel_open(&p->sentinel, host, name);
}

static void reopen_end(int *fd, int other_end, int access)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", other_end);
    if (*fd < 0)
        *fd = open(path, access | O_NONBLOCK);
}

void pipes_keep_open(struct pipes *p)
{
    p->is_kept_open = true;
    reopen_end(&p->requests[WRITE_END], p->requests[READ_END], O_WRONLY);
    reopen_end(&p->replies[READ_END], p->replies[WRITE_END], O_RDONLY);
}

static enum pipes_input poll_for(const struct pipes *p, int fd, short events, int timeout_ms)
{
    struct pollfd fds[] = {{.fd = fd, .events = events}, {.fd = p->exit_fd, .events = POLLIN}};
    if (poll(fds, 2, timeout_ms) <= 0)
        return PIPES_QUIET;
    return fds[1].revents == 0 && (fds[0].revents & events) != 0 ? PIPES_INPUT : PIPES_ENDED;
}

static enum pipes_input wait_for(const struct pipes *p, int fd, short events, int timeout_ms)
{
    for (int left_ms = timeout_ms;;) {
        bool is_last = p->sentinel.fd < 0 || (left_ms >= 0 && left_ms <= SENTINEL_POLL_MS);
        enum pipes_input input = poll_for(p, fd, events, is_last ? left_ms : SENTINEL_POLL_MS);
        if (input == PIPES_QUIET && sentinel_is_gone(&p->sentinel))
            return PIPES_ENDED;
        if (input != PIPES_QUIET || is_last)
            return input;
        left_ms -= left_ms > 0 ? SENTINEL_POLL_MS : 0;
    }
}

enum pipes_input pipes_wait(struct pipes *p, int timeout_ms)
{
    return p->taken < p->in.len ? PIPES_INPUT : wait_for(p, p->requests[READ_END], POLLIN, timeout_ms);
}

static enum pipes_input read_more(struct pipes *p, int timeout_ms)
{
    enum pipes_input input = wait_for(p, p->requests[READ_END], POLLIN, timeout_ms);
    if (input != PIPES_INPUT)
        return input;
    if (!buf_reserve(&p->in, READ_BYTES))
        return PIPES_ENDED;
    ssize_t len = read(p->requests[READ_END], p->in.text + p->in.len, p->in.cap - p->in.len);
    if (len <= 0)
        return len < 0 && errno == EAGAIN ? PIPES_INPUT : PIPES_ENDED;
    p->in.len += (size_t)len;
    if (!p->is_kept_open)
        close_lua_ends(p);
    return PIPES_INPUT;
}

static bool take_request(const struct pipes *p, enum resp_parse result, struct request *ret)
{
    *ret = (struct request){p->parser.args, p->parser.n_args};
    return result == RESP_REQUEST && ret->n > 0;
}

enum pipes_input pipes_receive(struct pipes *p, int timeout_ms, struct request *ret)
{
    if (p->taken == p->in.len)
        p->taken = p->in.len = 0;
    for (;;) {
        size_t used = 0, len = p->in.len - p->taken;
        enum resp_parse result = len > 0 ? resp_parse(&p->parser, p->in.text + p->taken, len, &used) : RESP_MORE;
        if (result != RESP_MORE) {
            p->taken += used;
            return take_request(p, result, ret) ? PIPES_INPUT : PIPES_ENDED;
        }
        enum pipes_input input = read_more(p, timeout_ms);
        if (input != PIPES_INPUT)
            return input;
    }
}

bool pipes_parse(struct pipes *p, const struct buf *whole, struct request *ret)
{
    size_t used = 0;
    return whole->len > 0 && take_request(p, resp_parse(&p->parser, whole->text, whole->len, &used), ret);
}

bool pipes_send(struct pipes *p, const void *bytes, size_t len)
{
    for (size_t sent = 0; sent < len;) {
        ssize_t n = write(p->replies[WRITE_END], (const char *)bytes + sent, len - sent);
        if (n >= 0)
            sent += (size_t)n;
        else if (errno != EAGAIN || wait_for(p, p->replies[WRITE_END], POLLOUT, -1) == PIPES_ENDED)
            return false;
    }
    return true;
}

bool pipes_send_reply(struct pipes *p, const char *head, struct bytes body)
{
    char first[PIPE_BUF];
    size_t len = body.len < PIPES_PIECE_BYTES ? body.len : PIPES_PIECE_BYTES;
    assert(strlen(head) <= sizeof first - PIPES_PIECE_BYTES);
    char *end = mempcpy(mempcpy(first, head, strlen(head)), body.base, len);
    bool ok = pipes_send(p, first, (size_t)(end - first));
    for (size_t at = len; ok && at < body.len; at += len) {
        len = body.len - at < PIPES_PIECE_BYTES ? body.len - at : PIPES_PIECE_BYTES;
        ok = pipes_send(p, body.base + at, len);
    }
    return ok;
}

size_t pipes_unread(const struct pipes *p)
{
    int bytes = 0;
    return ioctl(p->replies[WRITE_END], FIONREAD, &bytes) == 0 ? (size_t)bytes : 0;
}
