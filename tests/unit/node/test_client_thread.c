/* test_client_thread.c - the client's thread and its futures, against a scripted node. Also runs with ThreadSanitizer. */
#include "node/client/channel.h"
#include "node/client/client_future.h"
#include "node/client/keepalive.h"
#include "tests/support/scripted_node.h"
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#define PATIENT_MS 600000 /* Never reached unless something is wrong. */
#define N_FUTURES 40

struct fixture {
    struct fake node;
    struct client *client;
    struct client_thread *thread;
    struct client_future futures[N_FUTURES];
};

static int setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof *f);
    fake_start(&f->node);
    for (int i = 0; i < N_FUTURES; i++)
        assert_int_equal(client_future_init(&f->futures[i]), 0);
    alarm(120); /* A lost wakeup would hang. */
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    client_thread_close(f->thread);
    client_close(f->client);
    for (int i = 0; i < N_FUTURES; i++)
        client_future_release(&f->futures[i]);
    keepalive_renew_only_if(NULL);
    fake_stop(&f->node);
    test_free(f);
    return 0;
}

static void open_client(struct fixture *f, unsigned session_ttl_ms)
{
    struct client_options options = {.nodes = f->node.name, .session_ttl_ms = session_ttl_ms, .session_name = "me"};
    assert_int_equal(client_open(&options, &f->client), 0);
    f->thread = client_thread_open(f->client);
}

/* Starts ECHO text with the i-th future. */
static void start(struct fixture *f, int i, enum client_job_kind kind, unsigned timeout_ms, const char *text)
{
    const char *argv[] = {"ECHO", text};
    size_t lens[] = {4, strlen(text)};
    struct client_job job = {.kind = kind, .args = {2, argv, lens}, .timeout_ms = timeout_ms};
    assert_int_equal(client_future_start(&f->futures[i], f->thread, &job), 0);
}

static bool is_readable(struct fixture *f, int i, int ms)
{
    return poll(&(struct pollfd){.fd = client_future_fd(&f->futures[i]), .events = POLLIN}, 1, ms) == 1;
}

/* Expects this reply if rc is 0, and otherwise this part of the message. */
static void expect(struct fixture *f, int i, int rc, const char *text)
{
    struct client_result result;
    assert_true(is_readable(f, i, -1));
    assert_true(client_future_wait(&f->futures[i], 0));
    client_future_finish(&f->futures[i], &result);
    assert_false(is_readable(f, i, 0));
    assert_int_equal(result.rc, rc);
    if (rc == 0)
        assert_string_equal(result.reply->bytes, text);
    else if (strstr(result.message, text) == NULL)
        fail_msg("'%s' is not in '%s'", text, result.message);
    resp_value_free(result.reply);
}

/* Starts a write with future 0, which the node receives and never answers. */
static void start_stuck(struct fixture *f)
{
    open_client(f, 0);
    fake_says(&f->node, SILENT);
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "stuck");
    fake_await(&f->node, &f->node.n_seen, 1);
}

static void tasks_run_in_order_with_copied_arguments(void **state)
{
    struct fixture *f = *state;
    char text[] = "0";
    open_client(f, 0);
    assert_false(client_thread_is_running(f->thread));
    for (int i = 0; i < 3; i++, text[0]++)
        start(f, i, CLIENT_JOB_READ, PATIENT_MS, text);
    assert_true(client_thread_wait_idle(f->thread, PATIENT_MS));
    expect_seen(&f->node, "ECHO 0|ECHO 1|ECHO 2|");
    expect(f, 2, 0, "2");
    expect(f, 0, 0, "0");
}

static void cancel_frees_the_thread_and_skips_a_queued_task(void **state)
{
    struct fixture *f = *state;
    start_stuck(f);
    start(f, 1, CLIENT_JOB_WRITE, PATIENT_MS, "cancelled");
    assert_false(client_thread_wait_idle(f->thread, 0));
    client_future_cancel(&f->futures[1]);
    client_future_cancel(&f->futures[0]);
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "next");
    expect(f, 0, 0, "next");
    assert_false(is_readable(f, 1, 0));
    expect_seen(&f->node, "ECHO stuck|ECHO next|");
}

static void queued_task_times_out_behind_a_running_one(void **state)
{
    struct fixture *f = *state;
    start_stuck(f);
    start(f, 1, CLIENT_JOB_WRITE, PATIENT_MS, "patient");
    start(f, 2, CLIENT_JOB_WRITE, 1, "hasty");
    expect(f, 2, CLIENT_EUNAVAILABLE, "not executed within 1 ms");
    assert_false(client_future_wait(&f->futures[1], 0));
    expect_seen(&f->node, "ECHO stuck|");
}

static void queued_task_reports_why_the_running_one_is_late(void **state)
{
    struct fixture *f = *state;
    open_client(f, 0);
    fake_says(&f->node, "-CLUSTERDOWN no leader\r\n");
    fake_says(&f->node, SILENT);
    start(f, 0, CLIENT_JOB_READ, PATIENT_MS, "stuck");
    fake_await(&f->node, &f->node.n_seen, 2);
    start(f, 1, CLIENT_JOB_READ, 1, "hasty");
    expect(f, 1, CLIENT_EUNAVAILABLE, "CLUSTERDOWN no leader");
}

static void delay_counts_toward_the_timeout(void **state)
{
    struct fixture *f = *state;
    struct client_result result;
    const char *argv[] = {"PING"};
    struct client_job job = {.args = {1, argv, (size_t[]){4}}, .timeout_ms = PATIENT_MS, .delay_ms = PATIENT_MS - 20};
    open_client(f, 0);
    for (int i = 0; i < FAKE_SCRIPT_MAX; i++)
        fake_says(&f->node, SILENT);
    client_job_run(&job, f->client, &result);
    assert_int_equal(result.rc, CLIENT_EUNAVAILABLE);
}

static void stop_ends_all_tasks_and_the_thread_can_start_again(void **state)
{
    struct fixture *f = *state;
    start_stuck(f);
    start(f, 1, CLIENT_JOB_WRITE, PATIENT_MS, "queued");
    client_thread_stop(f->thread);
    assert_false(client_thread_is_running(f->thread));
    expect(f, 0, CLIENT_EUNKNOWN, "closed");
    expect(f, 1, CLIENT_EUNAVAILABLE, "closed");
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "again");
    expect(f, 0, 0, "again");
}

static void cancel_races_with_completion(void **state)
{
    struct fixture *f = *state;
    open_client(f, 0);
    for (int round = 0; round < 20; round++) {
        for (int i = 0; i < N_FUTURES; i++)
            start(f, i, CLIENT_JOB_READ, PATIENT_MS, i % 2 == 0 ? "kept" : "cancelled");
        for (int i = 0; i < N_FUTURES; i += 2) {
            expect(f, i, 0, "kept");
            client_future_cancel(&f->futures[i + 1]);
        }
        assert_true(client_thread_wait_idle(f->thread, PATIENT_MS));
        for (int i = 0; i < N_FUTURES; i++)
            assert_false(is_readable(f, i, 0));
    }
}

static void status_is_readable_while_the_thread_replaces_sessions(void **state)
{
    struct fixture *f = *state;
    uint64_t failures = 0;
    for (int i = 0; i < 15; i++) {
        fake_says(&f->node, ":7\r\n");
        fake_says(&f->node, "-SESSIONEXPIRED gone\r\n");
        fake_says(&f->node, "-SESSIONEXPIRED gone\r\n");
    }
    fake_says(&f->node, ":8\r\n");
    open_client(f, PATIENT_MS);
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "x");
    while (!client_future_wait(&f->futures[0], 0)) {
        uint64_t before = failures;
        failures = client_failures(f->client);
        assert_true(failures >= before && client_sessions_lost(f->client) <= 15 && client_replacements(f->client) == 0);
        assert_true(client_session_left_ms(f->client, client_session(f->client)) <= PATIENT_MS);
        assert_non_null(client_node(f->client));
    }
    expect(f, 0, 0, "OK");
    assert_int_equal(client_sessions_lost(f->client), 15);
    assert_true(client_session_alive(f->client, 8));
}

static _Atomic int n_asked;

static bool refuse_three_times(void)
{
    return ++n_asked > 3;
}

static void renewals_are_skipped_while_the_condition_is_false(void **state)
{
    struct fixture *f = *state;
    keepalive_renew_only_if(refuse_three_times);
    fake_says(&f->node, ":7\r\n");
    open_client(f, 600);
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "x");
    fake_await(&f->node, &f->node.n_seen, 3); /* The third request is a renewal. */
    assert_true(n_asked > 3);
}

static void disconnect_keeps_the_session(void **state)
{
    struct fixture *f = *state;
    fake_says(&f->node, ":7\r\n");
    open_client(f, PATIENT_MS);
    for (int i = 1; i <= 2; i++) {
        start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "x");
        assert_true(client_thread_wait_idle(f->thread, PATIENT_MS));
        expect(f, 0, 0, "OK");
        client_disconnect(f->client);
        fake_await(&f->node, &f->node.n_closed, i);
    }
    expect_seen(&f->node, "SESSION OPEN TTL 600000 NAME me|ONCE 7 1 ACK 0 ECHO x|ONCE 7 2 ACK 1 ECHO x|");
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(tasks_run_in_order_with_copied_arguments),
        T(cancel_frees_the_thread_and_skips_a_queued_task),
        T(queued_task_times_out_behind_a_running_one),
        T(queued_task_reports_why_the_running_one_is_late),
        T(delay_counts_toward_the_timeout),
        T(stop_ends_all_tasks_and_the_thread_can_start_again),
        T(cancel_races_with_completion),
        T(status_is_readable_while_the_thread_replaces_sessions),
        T(renewals_are_skipped_while_the_condition_is_false),
        T(disconnect_keeps_the_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
