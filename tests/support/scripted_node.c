/* scripted_node.c - one thread polls the listener and all connections. */
#include "tests/support/scripted_node.h"
#include "node/resp/resp.h"
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <cmocka.h>

struct fake_conn {
    int fd;
    struct buf in;
    struct resp_parser parser;
};

static const struct resp_limits fake_limits = {64 << 10, 1 << 20, 64 << 20, 128 << 20, false};

static void conn_close(struct fake *f, struct fake_conn *conn)
{
    close(conn->fd);
    buf_release(&conn->in);
    resp_parser_release(&conn->parser);
    conn->fd = -1;
    f->n_closed++;
    pthread_cond_broadcast(&f->changed);
}

static bool arg_is(const struct bytes *arg, const char *word)
{
    return arg->len == strlen(word) && memcmp(arg->base, word, arg->len) == 0;
}

static void note_auth(struct fake *f, const struct resp_parser *p)
{
    size_t len = 0;
    for (size_t i = 1; i < p->n_args; i++)
        len += (size_t)snprintf(f->auth_seen + len, sizeof f->auth_seen - len, "%.*s ", (int)p->args[i].len,
                                p->args[i].base);
}

static void note_seen(struct fake *f, const struct resp_parser *p)
{
    size_t len = strlen(f->seen);
    for (size_t i = 0; i < p->n_args && len < sizeof f->seen; i++)
        len += (size_t)snprintf(f->seen + len, sizeof f->seen - len, "%.*s%s", (int)p->args[i].len, p->args[i].base,
                                i + 1 < p->n_args ? " " : "|");
}

static const char *next_line(struct fake *f, const struct resp_parser *p, struct buf *out)
{
    note_seen(f, p);
    f->n_seen++;
    pthread_cond_broadcast(&f->changed);
    if (f->at_script < f->n_script) {
        const char *line =
            strcmp(f->script[f->at_script], REPEAT) == 0 ? f->script[f->at_script - 1] : f->script[f->at_script++];
        if (strcmp(line, SLOW) == 0)
            poll(NULL, 0, SLOW_MS);
        return line;
    }
    if (!arg_is(&p->args[0], "ECHO"))
        return "+OK\r\n";
    resp_bulk(out, p->args[1].base, p->args[1].len);
    return "";
}

/* The answer into out; CUT and SILENT are given back. */
static const char *answer(struct fake *f, const struct resp_parser *p, struct buf *out)
{
    const char *line = "";
    bool asks_identity = arg_is(&p->args[0], "INFO") || arg_is(&p->args[0], "MEMBER");
    if (asks_identity && (strcmp(f->info, CUT) == 0 || strcmp(f->info, GARBAGE) == 0 || strcmp(f->info, SILENT) == 0))
        line = f->info;
    else if (asks_identity && f->info[0] == '\0')
        line = "-ERR no such section\r\n";
    else if (asks_identity)
        resp_text(out, f->info);
    else if (arg_is(&p->args[0], "CLIENT") || arg_is(&p->args[0], "SELECT"))
        line = "+OK\r\n";
    else if (arg_is(&p->args[0], "AUTH"))
        note_auth(f, p), line = f->auth;
    else
        line = next_line(f, p, out);
    if (strcmp(line, CUT) != 0 && strcmp(line, SILENT) != 0)
        buf_append(out, line, strlen(line));
    return line;
}

static void send_all(int fd, const struct buf *out)
{
    for (size_t sent = 0; sent < out->len;) {
        ssize_t n = send(fd, out->text + sent, out->len - sent, MSG_NOSIGNAL);
        if (n > 0)
            sent += (size_t)n;
        else if (errno == EAGAIN)
            poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        else
            return;
    }
}

/* All whole requests of the buffer, under the mutex. */
static void conn_serve(struct fake *f, struct fake_conn *conn)
{
    struct buf out = {0};
    size_t at = 0, used = 0;
    f->n_reads++;
    bool closes = false;
    for (; !closes && resp_parse(&conn->parser, conn->in.text + at, conn->in.len - at, &used) == RESP_REQUEST;
         at += used)
        closes = strcmp(answer(f, &conn->parser, &out), CUT) == 0 || (f->close_idle && f->n_seen > 0);
    conn->in.len -= at;
    memmove(conn->in.text, conn->in.text + at, conn->in.len);
    send_all(conn->fd, &out);
    buf_release(&out);
    if (closes) {
        f->close_idle = false;
        conn_close(f, conn);
    }
}

static void conn_read(struct fake *f, struct fake_conn *conn)
{
    buf_reserve(&conn->in, 1 << 20);
    ssize_t n = recv(conn->fd, conn->in.text + conn->in.len, conn->in.cap - conn->in.len, 0);
    if (n > 0 && f->delay_ms > 0)
        poll(NULL, 0, f->delay_ms);
    pthread_mutex_lock(&f->mutex);
    if (n > 0)
        conn->in.len += (size_t)n;
    if (n > 0)
        conn_serve(f, conn);
    else
        conn_close(f, conn);
    pthread_mutex_unlock(&f->mutex);
}

static void fake_accept(struct fake *f, struct fake_conn *conns)
{
    int i = 0;
    while (conns[i].fd >= 0)
        i++;
    conns[i] = (struct fake_conn){.fd = accept(f->listener, NULL, NULL)};
    resp_parser_init(&conns[i].parser, &fake_limits);
    pthread_mutex_lock(&f->mutex);
    f->n_accepted++;
    pthread_cond_broadcast(&f->changed);
    pthread_mutex_unlock(&f->mutex);
}

static void *fake_run(void *arg)
{
    struct fake *f = arg;
    struct fake_conn conns[FAKE_CONNS_MAX];
    for (int i = 0; i < FAKE_CONNS_MAX; i++)
        conns[i].fd = -1;
    for (;;) {
        struct pollfd fds[FAKE_CONNS_MAX + 2];
        for (int i = 0; i < FAKE_CONNS_MAX; i++)
            fds[i] = (struct pollfd){.fd = conns[i].fd, .events = POLLIN};
        fds[FAKE_CONNS_MAX] = (struct pollfd){.fd = f->listener, .events = POLLIN};
        fds[FAKE_CONNS_MAX + 1] = (struct pollfd){.fd = f->stop.fd, .events = POLLIN};
        poll(fds, FAKE_CONNS_MAX + 2, -1);
        if (fds[FAKE_CONNS_MAX + 1].revents != 0)
            break;
        for (int i = 0; i < FAKE_CONNS_MAX; i++) {
            if (conns[i].fd >= 0 && fds[i].revents != 0)
                conn_read(f, &conns[i]);
        }
        if (fds[FAKE_CONNS_MAX].revents != 0)
            fake_accept(f, conns);
    }
    for (int i = 0; i < FAKE_CONNS_MAX; i++) {
        if (conns[i].fd >= 0)
            conn_close(f, &conns[i]);
    }
    return NULL;
}

/* A port of our own; without listening it refuses connections and nobody else can have it. */
int bind_port(char name[32])
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &len), 0);
    snprintf(name, 32, "127.0.0.1:%d", ntohs(address.sin_port));
    return fd;
}

void fake_start(struct fake *f)
{
    *f = (struct fake){.auth = "+OK\r\n", .stop = WAKER_CLOSED};
    pthread_mutex_init(&f->mutex, NULL);
    pthread_cond_init(&f->changed, NULL);
    f->listener = bind_port(f->name);
    assert_int_equal(listen(f->listener, 16), 0);
    assert_int_equal(waker_open(&f->stop), 0);
    assert_int_equal(pthread_create(&f->thread, NULL, fake_run, f), 0);
}

void fake_stop(struct fake *f)
{
    waker_wake(&f->stop);
    pthread_join(f->thread, NULL);
    waker_close(&f->stop);
    close(f->listener);
    pthread_cond_destroy(&f->changed);
    pthread_mutex_destroy(&f->mutex);
}

void fake_add_lines(struct fake *f, const char *const *lines)
{
    pthread_mutex_lock(&f->mutex);
    for (; *lines != NULL; lines++) {
        assert_true(f->n_script < FAKE_SCRIPT_MAX);
        f->script[f->n_script++] = *lines;
    }
    pthread_mutex_unlock(&f->mutex);
}

int fake_count(struct fake *f, const int *which)
{
    pthread_mutex_lock(&f->mutex);
    int n = *which;
    pthread_mutex_unlock(&f->mutex);
    return n;
}

void fake_await(struct fake *f, const int *which, int n)
{
    pthread_mutex_lock(&f->mutex);
    while (*which < n)
        pthread_cond_wait(&f->changed, &f->mutex);
    pthread_mutex_unlock(&f->mutex);
}

void expect_seen(struct fake *f, const char *want)
{
    pthread_mutex_lock(&f->mutex);
    assert_string_equal(f->seen, want);
    pthread_mutex_unlock(&f->mutex);
}
