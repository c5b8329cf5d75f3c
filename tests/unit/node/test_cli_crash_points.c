/* test_cli_crash_points.c - a write is a crash point even if its worker or its round ends before the reply is read.
 * The test plays both the worker and the node, so that it decides the order of the events. */
#include "node/cli/test/proxy.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <cmocka.h>

/* An entry of the reply to COMMAND, with only the parts that the proxy reads. */
#define ROW(name, flags) "*10\r\n+" name "\r\n:0\r\n" flags ":0\r\n:0\r\n:0\r\n*0\r\n*0\r\n*0\r\n*0\r\n"
static const char commands[] = "*2\r\n" ROW("incr", "*1\r\n+write\r\n") ROW("blpop", "*2\r\n+write\r\n+blocking\r\n");

struct fixture {
    struct local_node node;
    struct resp_value *commands;
    struct crashes crashes;
    struct proxy proxy;
    int worker_fd, node_fd;
};

static int setup(void **state)
{
    struct fixture *f = *state = test_calloc(1, sizeof *f);
    struct local_port *port = &f->node.ports[PORT_CLIENT];
    size_t len;
    local_node_init(&f->node, "", 1);
    assert_true(local_port_open(port));
    assert_int_equal(listen(port->fd, 1), 0);
    assert_int_equal(resp_value_parse(commands, strlen(commands), &len, &f->commands), RESP_VALUE_DONE);

    f->crashes.lists_points = true;
    f->proxy = (struct proxy){1, epoll_create1(0), &f->node, f->commands, &f->crashes};
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    f->worker_fd = ends[0];
    proxy_add(&f->proxy, ends[1]);
    f->node_fd = accept(port->fd, NULL, NULL);
    return 0;
}

/* Each test has closed the proxy. */
static int teardown(void **state)
{
    struct fixture *f = *state;
    close(f->worker_fd);
    close(f->node_fd);
    close(f->proxy.epoll_fd);
    local_node_close(&f->node);
    resp_value_free(f->commands);
    free(f->crashes.points);
    test_free(f);
    return 0;
}

static void send_text(int fd, const char *text)
{
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
}

/* Runs the proxy until the node has the request. */
static void worker_sends(struct fixture *f, const char *request)
{
    char bytes[64];
    send_text(f->worker_fd, request);
    while (recv(f->node_fd, bytes, sizeof bytes, MSG_DONTWAIT) <= 0)
        proxy_run(&f->proxy);
}

static void a_write_counts_after_the_round_has_ended(void **state)
{
    struct fixture *f = *state;
    worker_sends(f, "INCR a\r\n");
    send_text(f->node_fd, ":1\r\n");
    proxy_close(&f->proxy);
    assert_int_equal(f->crashes.n_points, 2);
}

static void a_write_counts_after_its_worker_has_exited(void **state)
{
    struct fixture *f = *state;
    worker_sends(f, "INCR a\r\n");
    send_text(f->node_fd, ":1\r\n");
    proxy_reset(&f->proxy);
    assert_int_equal(f->crashes.n_points, 2);
    proxy_close(&f->proxy);
}

static void a_late_reply_reaches_the_target(void **state)
{
    struct fixture *f = *state;
    f->crashes.lists_points = false;
    assert_true(crash_point_parse("after:blpop:1", &f->crashes.target));
    worker_sends(f, "BLPOP q 0\r\n");
    send_text(f->node_fd, ">1\r\n+message\r\n*2\r\n+q\r\n+job\r\n");
    proxy_close(&f->proxy);
    assert_true(f->crashes.was_tested);
}

static void a_dropped_request_does_not_count(void **state)
{
    struct fixture *f = *state;
    worker_sends(f, "BLPOP q 0\r\n");
    shutdown(f->node_fd, SHUT_WR);
    proxy_close(&f->proxy);
    assert_int_equal(f->crashes.n_points, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_write_counts_after_the_round_has_ended, setup, teardown),
        cmocka_unit_test_setup_teardown(a_write_counts_after_its_worker_has_exited, setup, teardown),
        cmocka_unit_test_setup_teardown(a_late_reply_reaches_the_target, setup, teardown),
        cmocka_unit_test_setup_teardown(a_dropped_request_does_not_count, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
