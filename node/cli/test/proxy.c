/* proxy.c - a connection has one request at the node at a time, so a crash can fall between two writes of a pipeline.
 */
#include "node/cli/test/proxy.h"
#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#define READ_BYTES 65536
#define NODE_TIMEOUT_MS 30000

/* The node enforces its own limits. */
static const struct resp_limits limits = {
    .inline_bytes_max = INT_MAX, .args_max = INT_MAX, .bulk_bytes_max = INT_MAX, .request_bytes_max = INT_MAX};

struct link {
    struct link *next;
    int fd;                      /* To the worker. */
    struct channel node;         /* Its replies are read here, so that their bytes can be passed on. */
    struct buf requests, output; /* From and to the worker. */
    struct resp_parser parser;
    struct resp_scan scan;
    struct request_reader reader;
    struct request request;
    bool awaits_reply;
    bool watches_locks;
    bool is_opaque; /* After CLIENT REPLY OFF or SKIP, a request may have no reply. */
};

static bool watch(const struct proxy *p, int fd)
{
    return epoll_ctl(p->epoll_fd, EPOLL_CTL_ADD, fd, &(struct epoll_event){.events = EPOLLIN | EPOLLOUT | EPOLLET}) ==
           0;
}

/* Forked processes have copies of the descriptors, so close() alone would not end the connections. */
static void link_close(struct link *l)
{
    shutdown(l->fd, SHUT_RDWR);
    close(l->fd);
    channel_shut_down(&l->node);
    channel_close(&l->node);
    buf_release(&l->requests);
    buf_release(&l->output);
    resp_parser_release(&l->parser);
    free(l);
}

void proxy_add(struct proxy *p, int fd)
{
    struct link *l = malloc(sizeof *l);
    if (l == nullptr) {
        close(fd);
        return;
    }
    p->has_connected = true;
    *l = (struct link){p->links, fd, .reader = {p->commands, &p->last_step}};
    resp_parser_init(&l->parser, &limits);
    channel_init(&l->node);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    if (local_node_connect(p->node, &l->node) && watch(p, fd) && watch(p, l->node.fd))
        p->links = l;
    else
        link_close(l);
}

/* Returns false at the end of the connection. */
static bool receive(int fd, struct buf *to)
{
    while (buf_reserve(to, READ_BYTES)) {
        ssize_t len = recv(fd, to->base + to->len, READ_BYTES, MSG_DONTWAIT);
        if (len <= 0)
            return len < 0 && errno == EAGAIN;
        to->len += (size_t)len;
    }
    return false;
}

static void consume(struct buf *b, size_t len)
{
    b->len -= len;
    memmove(b->base, b->base + len, b->len);
}

/* Only a worker's write whose reply is awaited can have crash points. */
static void note_missed_write(const struct proxy *p, const struct request *q)
{
    char *why = p->crashes->missed_write;
    size_t size = sizeof p->crashes->missed_write;
    if (p->worker == PROXY_OF_UNKNOWN)
        snprintf(why, size,
                 "an unknown process %s at the node's advertised address; run the workers and the test as this "
                 "user, outside containers, or let them connect only to HOLDFAST_NODES",
                 q->text);
    else
        snprintf(why, size, "worker %d %s after CLIENT REPLY, which hides the crash points; remove that command",
                 p->worker, q->text);
}

static void on_request(struct proxy *p, struct link *l)
{
    struct request *q = &l->request;
    request_read(&l->reader, l->parser.args, l->parser.n_args, q);
    q->is_write &= p->worker != PROXY_OF_TEST;
    l->watches_locks |= request_is(q, "lock-watch");
    l->is_opaque |= request_is(q, "client-reply") && !bytes_is_word(l->parser.args[l->parser.n_args - 1], "on");
    l->awaits_reply = !l->is_opaque && !request_is(q, "*subscribe");
    p->has_asked_for_work |= q->is_take || q->may_block || request_is(q, "*subscribe");
    if (q->is_write && (l->is_opaque || p->worker == PROXY_OF_UNKNOWN)) {
        note_missed_write(p, q);
        q->is_write = false;
    }
    p->wants_crash = crashes_on_request(p->crashes, p->worker, q);
}

/* Returns false if the link cannot go on. */
static bool forward_requests(struct proxy *p, struct link *l)
{
    while (!l->awaits_reply && !p->wants_crash && l->requests.len > 0) {
        size_t len;
        enum resp_parse parsed = resp_parse(&l->parser, l->requests.text, l->requests.len, &len);
        if (parsed != RESP_REQUEST)
            return parsed == RESP_MORE;
        if (l->parser.n_args > 0)
            on_request(p, l);
        if (!p->wants_crash && channel_send(&l->node, l->requests.base, len, channel_now_ms() + NODE_TIMEOUT_MS) != 0)
            return false;
        consume(&l->requests, len);
    }
    return true;
}

static bool is_message(const struct link *l, const struct resp_value *v)
{
    bool may_be_grant = l->watches_locks && v->type == RESP_ARRAY && v->n == 5 && v->parts[0].type == RESP_BULK;
    return v->type == RESP_PUSH || (may_be_grant && strcmp(v->parts[0].bytes, "lock") == 0);
}

static void on_reply(struct proxy *p, struct link *l, const struct resp_value *reply)
{
    l->awaits_reply = false;
    if (request_is(&l->request, "session-open") && reply->type == RESP_INT &&
        vec_reserve(&p->sessions, &p->sessions_cap, p->n_sessions + 1))
        p->sessions[p->n_sessions++] = reply->n;
    p->wants_crash = crashes_on_reply(p->crashes, p->worker, &l->request, reply);
}

/* Returns false if the link cannot go on. */
static bool forward_replies(struct proxy *p, struct link *l)
{
    struct buf *replies = &l->node.in;
    while (!p->wants_crash && replies->len > 0) {
        struct resp_value *value;
        l->scan.has_no_total_limit = true;
        enum resp_value_status status = resp_value_scan(&l->scan, replies->text, replies->len);
        if (status != RESP_VALUE_DONE || resp_value_build(&l->scan, replies->text, &value) != RESP_VALUE_DONE)
            return status == RESP_VALUE_MORE;
        if (l->awaits_reply && !is_message(l, value))
            on_reply(p, l, value);
        resp_value_free(value);
        if (!p->wants_crash && !buf_append(&l->output, replies->base, l->scan.pos))
            return false;
        consume(replies, l->scan.pos);
        l->scan = (struct resp_scan){0};
    }
    return true;
}

/* The test can see a write's effect, and exit, before the write's reply has been read here. Without that reply, the
 * write would have no crash points. At the end of its input, the node sends the replies that it owes, and drops a
 * request that is blocked. */
static void await_last_reply(struct proxy *p, struct link *l)
{
    int64_t deadline_ms = channel_now_ms() + NODE_TIMEOUT_MS;
    struct resp_value *value;
    shutdown(l->node.fd, SHUT_WR);
    l->node.takes_any_size = true;
    while (l->awaits_reply && channel_receive(&l->node, deadline_ms, &value) == 0) {
        if (!is_message(l, value))
            on_reply(p, l, value);
        resp_value_free(value);
    }
}

/* Removes the link at `at` from the proxy's list. */
static void end_link(struct proxy *p, struct link **at)
{
    struct link *l = *at;
    *at = l->next;
    if (l->awaits_reply && crashes_need_reply(p->crashes, &l->request))
        await_last_reply(p, l);
    link_close(l);
}

/* Returns false when the link has ended. */
static bool link_run(struct proxy *p, struct link *l)
{
    bool has_worker = receive(l->fd, &l->requests), has_node = receive(l->node.fd, &l->node.in);
    bool is_intact = forward_replies(p, l) && forward_requests(p, l);
    if (p->wants_crash)
        return true;
    for (ssize_t len; l->output.len > 0 && (len = send(l->fd, l->output.base, l->output.len, MSG_NOSIGNAL)) > 0;)
        consume(&l->output, (size_t)len);
    return is_intact && has_node && (has_worker || (l->awaits_reply && !l->request.may_block));
}

void proxy_run(struct proxy *p)
{
    for (struct link **at = &p->links, *l; !p->wants_crash && (l = *at) != NULL;) {
        if (link_run(p, l))
            at = &l->next;
        else
            end_link(p, at);
    }
}

void proxy_reset(struct proxy *p)
{
    while (p->links != NULL)
        end_link(p, &p->links);
    while (p->n_sessions > 0) {
        char command[48];
        snprintf(command, sizeof command, "SESSION CLOSE %" PRId64, p->sessions[--p->n_sessions]);
        resp_value_free(local_node_ask(p->node, command));
    }
    p->wants_crash = false;
}

void proxy_close(struct proxy *p)
{
    p->n_sessions = 0;
    proxy_reset(p);
    free(p->sessions);
}
