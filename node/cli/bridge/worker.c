/* worker.c - a table of requests. docs/internals/client.md lists their arguments and results.
 * Only the Lua module writes to the pipes, so a request that is not in the table ends the worker. */
#include "node/cli/bridge/worker.h"
#include "node/cli/bridge/handle.h"
#include "node/cli/bridge/interrupt.h"
#include "node/cli/bridge/body.h"
#include "node/cli/spawn/mailbox.h"
#include "node/client/channel.h"
#include "store/base/buf.h"
#include <assert.h>
#include <inttypes.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define HANDLES_MAX 4096
#define FIRST_REQUEST_SECONDS_MAX 60
#define IDLE_MS 3000        /* Shorter than the first renewal of a session with the default TTL. */
#define IDLE_AGAIN_MS 30000 /* A session that owned something may have lost it since. */
#define SLEEP_MS_MAX (INT64_MAX / 2)
#define BUFFER_BYTES_KEPT (16 << 10)
#define MARKER_BYTES_MAX 64
#define RESP3 3

static_assert(HANDLES_MAX == 4096 && PIPES_REQUEST_BYTES_MAX == 256u << 20, "error messages name these limits");

struct worker {
    struct pipes *pipes;
    const struct host *host;
    struct handle **handles; /* Indexed by the handle's number. NULL: the number is free. */
    size_t n_handles, handles_cap;
    struct buf parts; /* A large request, as far as it has arrived. */
    struct buf body;
    int mailbox_fd; /* Of the command that `execute` is running, or -1. */
};

/* A request without its name, and without the handle's number if it has one. */
struct job {
    struct worker *worker;
    struct handle **handle; /* NULL if the request names none. */
    struct request rest;
    struct buf *body; /* Left empty, the result is nil. */
};

static struct request after(struct request request, size_t n)
{
    return (struct request){request.args + n, request.n - n};
}

static uint64_t number_at(const struct job *job, size_t i)
{
    return handle_number(job->rest.args[i]);
}

/* ---- Requests ---- */

/* Returns HANDLES_MAX if there is no room. */
static size_t free_number(struct worker *w)
{
    for (size_t i = 0; i < w->n_handles; i++)
        if (w->handles[i] == NULL)
            return i;
    if (w->n_handles == HANDLES_MAX || !vec_reserve(&w->handles, &w->handles_cap, w->n_handles + 1))
        return HANDLES_MAX;
    w->handles[w->n_handles] = NULL;
    return w->n_handles++;
}

static void run_open(struct job *job)
{
    struct worker *w = job->worker;
    size_t number = free_number(w);
    if (number == HANDLES_MAX) {
        body_failure(job->body, "this Lua state has too many open clients (limit: 4096); close some", "unavailable");
        return;
    }
    w->handles[number] = handle_open(job->rest, w->pipes, w->host, job->body);
    if (w->handles[number] == NULL)
        return;
    const struct client *client = handle_client(w->handles[number]);
    resp_array(job->body, 2);
    resp_int(job->body, (int64_t)number);
    resp_array(job->body, (size_t)client_node_count(client));
    for (int i = 0; i < client_node_count(client); i++)
        resp_text(job->body, client_node_name(client, i));
}

static void run_close(struct job *job)
{
    handle_close(*job->handle);
    *job->handle = NULL;
}

static void run_read(struct job *job)
{
    handle_call(*job->handle, false, (unsigned)number_at(job, 0), after(job->rest, 1), job->body);
}

static void run_write(struct job *job)
{
    handle_call(*job->handle, true, (unsigned)number_at(job, 0), after(job->rest, 1), job->body);
}

static void run_lengths(struct job *job)
{
    handle_lengths(*job->handle, job->rest, job->body);
}

static void run_alive(struct job *job)
{
    int64_t left_ms = client_session_left_ms(handle_client(*job->handle), number_at(job, 0));
    resp_bool(job->body, RESP3, left_ms > (int64_t)number_at(job, 1));
}

static void run_watch_hold(struct job *job)
{
    handle_watch_hold(*job->handle, job->rest.args[0], number_at(job, 1));
}

static void run_unwatch_hold(struct job *job)
{
    handle_unwatch_hold(*job->handle, number_at(job, 0));
}

static void run_ended_holds(struct job *job)
{
    handle_ended_holds(*job->handle, job->body);
}

static void run_on_interrupt(struct job *job)
{
    handle_on_interrupt(*job->handle, job->rest);
}

static void run_set_cleanup(struct job *job)
{
    handle_set_cleanup(*job->handle, number_at(job, 0) != 0);
}

static void run_set_timeout(struct job *job)
{
    client_set_timeout(handle_client(*job->handle), (unsigned)number_at(job, 0));
}

static void run_end_session(struct job *job)
{
    client_end_session(handle_client(*job->handle));
}

/* "sleep 0" reads the clock, which every reply carries. */
static void run_sleep(struct job *job)
{
    struct worker *w = job->worker;
    int64_t left_ms = number_at(job, 0) < SLEEP_MS_MAX ? (int64_t)number_at(job, 0) : SLEEP_MS_MAX;
    int64_t until_ms = channel_now_ms() + left_ms + 1; /* The clock rounds down. */
    while (left_ms > INTERRUPT_HEARTBEAT_MS) {
        if (pipes_wait(w->pipes, INTERRUPT_HEARTBEAT_MS) != PIPES_QUIET || !interrupt_heartbeat(w->pipes, w->host))
            return;
        left_ms = until_ms - channel_now_ms();
    }
    if (left_ms > 0)
        pipes_wait(w->pipes, (int)left_ms);
}

static void run_part(struct job *job)
{
    struct buf *parts = &job->worker->parts;
    struct bytes part = job->rest.args[0];
    bool fits = part.len <= PIPES_REQUEST_BYTES_MAX - parts->len;
    if (fits)
        buf_append(parts, part.base, part.len);
    if (fits && !parts->failed)
        return;
    body_failure(job->body, "the request is too large for the bridge (limit: 256 MiB)", "too_large");
    buf_release(parts);
}

static void run_sentinel(struct job *job)
{
    char name[NAME_MAX + 1];
    snprintf(name, sizeof name, "%.*s", (int)job->rest.args[0].len, (const char *)job->rest.args[0].base);
    pipes_set_sentinel(job->worker->pipes, job->worker->host->pid, name);
}

static void run_set_command(struct job *job)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%.*s", (int)job->rest.args[0].len, (const char *)job->rest.args[0].base);
    if (job->worker->mailbox_fd >= 0)
        close(job->worker->mailbox_fd);
    job->worker->mailbox_fd = mailbox_open(path);
}

static void run_keep(struct job *job)
{
    pipes_keep_open(job->worker->pipes);
}

static const struct request_type {
    const char *name;
    bool has_handle;
    size_t rest_min;
    void (*run)(struct job *job);
} request_types[] = {
    {"read", true, 2, run_read},
    {"write", true, 2, run_write},
    {"sleep", false, 1, run_sleep},
    {"alive", true, 2, run_alive},
    {"watch_hold", true, 2, run_watch_hold},
    {"unwatch_hold", true, 1, run_unwatch_hold},
    {"ended_holds", true, 0, run_ended_holds},
    {"lengths", true, 0, run_lengths},
    {"on_interrupt", true, 1, run_on_interrupt},
    {"set_cleanup", true, 1, run_set_cleanup},
    {"set_timeout", true, 1, run_set_timeout},
    {"end_session", true, 0, run_end_session},
    {"open", false, 0, run_open},
    {"close", true, 0, run_close},
    {"part", false, 1, run_part},
    {"sentinel", false, 1, run_sentinel},
    {"set_command", true, 1, run_set_command},
    {"keep", false, 0, run_keep},
};

/* ---- Serving ---- */

static bool is_named(struct request request, const char *name)
{
    return bytes_equal(request.args[0], bytes_of_text(name));
}

static const struct request_type *find_type(struct request request)
{
    for (size_t i = 0; i < countof(request_types); i++) {
        const struct request_type *type = &request_types[i];
        if (is_named(request, type->name))
            return request.n > type->has_handle + type->rest_min ? type : NULL;
    }
    return NULL;
}

static void recycle(struct buf *buffer)
{
    if (buffer->cap > BUFFER_BYTES_KEPT)
        buf_release(buffer);
    buffer->len = 0;
}

static bool send_reply(struct worker *w, struct handle *handle)
{
    char status[HANDLE_STATUS_MAX] = "", head[HANDLE_STATUS_MAX + 48];
    if (handle != NULL)
        handle_status(handle, status);
    if (w->body.len == 0)
        resp_nil(&w->body, RESP3);
    snprintf(head, sizeof head, "%zu\n%" PRId64 "\n%s\n", w->body.len, channel_now_ms(), status);
    bool ok = !w->body.failed && pipes_send_reply(w->pipes, head, buf_bytes(&w->body));
    recycle(&w->body);
    return ok;
}

static bool run(struct worker *w, struct request request)
{
    const struct request_type *type = find_type(request);
    if (type == NULL)
        return false;
    struct job job = {.worker = w, .rest = after(request, 1 + type->has_handle), .body = &w->body};
    if (type->has_handle) {
        uint64_t number = handle_number(request.args[1]);
        if (number >= w->n_handles || w->handles[number] == NULL)
            return false;
        job.handle = &w->handles[number];
    }
    type->run(&job);
    return send_reply(w, job.handle != NULL ? *job.handle : NULL);
}

/* Lua has lost its place in the replies, and skips lines until it reads the marker. Lua 5.1 joins a line that contains
 * a NUL with the next line, hence the second newline. */
static bool resync(struct worker *w, struct bytes marker)
{
    buf_release(&w->parts);
    char lines[MARKER_BYTES_MAX + 4];
    if (marker.len > MARKER_BYTES_MAX)
        return false;
    int len = snprintf(lines, sizeof lines, "\n\n%.*s\n", (int)marker.len, (const char *)marker.base);
    return pipes_send(w->pipes, lines, (size_t)len);
}

static bool serve(struct worker *w, struct request request)
{
    if (is_named(request, "resync"))
        return request.n == 2 && resync(w, request.args[1]);
    if (is_named(request, "end"))
        return false;
    if (!is_named(request, "join"))
        return run(w, request);
    struct buf whole = w->parts;
    w->parts = (struct buf){0};
    bool ok = pipes_parse(w->pipes, &whole, &request) && run(w, request);
    buf_release(&whole);
    return ok;
}

/* Returns when to do this again, or -1 for never. */
static int rest_handles(struct worker *w)
{
    bool has_session = false;
    for (size_t i = 0; i < w->n_handles && pipes_wait(w->pipes, 0) == PIPES_QUIET; i++)
        has_session |= w->handles[i] != NULL && !handle_rest(w->handles[i]);
    return has_session ? IDLE_AGAIN_MS : -1;
}

/* Time during which the host is stopped does not count. */
static bool await_first_request(struct worker *w)
{
    enum pipes_input input = PIPES_QUIET;
    for (int s = 0; input == PIPES_QUIET && s < FIRST_REQUEST_SECONDS_MAX; s += host_state(w->host) != PROCESS_STOPPED)
        input = pipes_wait(w->pipes, 1000);
    return input == PIPES_INPUT;
}

void worker_run(struct pipes *pipes, const struct host *host)
{
    struct worker w = {.pipes = pipes, .host = host, .mailbox_fd = -1};
    int timeout_ms = IDLE_MS;
    for (bool is_open = await_first_request(&w); is_open;) {
        struct request request;
        enum pipes_input input = pipes_receive(pipes, timeout_ms, &request);
        timeout_ms = input == PIPES_QUIET ? rest_handles(&w) : IDLE_MS;
        is_open = input == PIPES_QUIET || (input == PIPES_INPUT && serve(&w, request));
    }
    for (size_t i = 0; i < w.n_handles; i++)
        if (w.handles[i] != NULL)
            handle_warn_of_locks(w.handles[i]);
    if (w.mailbox_fd >= 0) { /* The locks of the state must outlast its command. */
        mailbox_stop(w.mailbox_fd);
        close(w.mailbox_fd);
    }
    for (size_t i = 0; i < w.n_handles; i++)
        handle_close(w.handles[i]);
    free(w.handles);
    buf_release(&w.parts);
    buf_release(&w.body);
}
