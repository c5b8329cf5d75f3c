/* test_client_thread.c - the client's queues and pipelines, against a scripted node. Also runs with
 * ThreadSanitizer. */
#include "node/client/channel.h"
#include "node/client/client_queue.h"
#include "tests/support/scripted_node.h"
#include "tests/support/unit.h"
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define PATIENT_MS 600000 /* Never reached unless something is wrong. */
#define N_TASKS 40
#define EXPIRED "-SESSIONEXPIRED gone\r\n"

static struct fake node;
static struct client *client, *other_client;
static struct client_queue *queue, *other_queue;
static struct bell *bell;
static struct client_task *tasks[N_TASKS];
static bool has_rung[N_TASKS];

static int setup(void **state)
{
    (void)state;
    fake_start(&node);
    assert_int_equal(bell_open(&bell), 0);
    alarm(120); /* A lost wakeup would hang. */
    return 0;
}

static void cancel(int i)
{
    if (tasks[i] != NULL)
        client_task_cancel(tasks[i]);
    tasks[i] = NULL;
}

static int teardown(void **state)
{
    (void)state;
    client_queue_close(queue);
    client_queue_close(other_queue);
    client_close(client);
    client_close(other_client);
    for (int i = 0; i < N_TASKS; i++)
        cancel(i);
    bell_close(bell);
    fake_stop(&node);
    return 0;
}

static void open_client(unsigned session_ttl_ms)
{
    struct client_options options = {.nodes = node.name, .session_ttl_ms = session_ttl_ms, .session_name = "me"};
    assert_int_equal(client_open(&options, &client), 0);
    assert_int_equal(client_open(&options, &other_client), 0);
    queue = client_queue_open(client, NULL);
    other_queue = client_queue_open(other_client, queue);
}

/* Starts ECHO text as the i-th task. */
static void start_in(struct client_queue *q, int i, enum client_job_kind kind, unsigned timeout_ms, const char *text)
{
    const char *argv[] = {"ECHO", text};
    size_t lens[] = {4, strlen(text)};
    struct client_job job = {.kind = kind, .args = {2, argv, lens}, .timeout_ms = timeout_ms};
    cancel(i);
    has_rung[i] = false;
    tasks[i] = client_queue_submit(q, &job, bell, (uint32_t)i);
}

static void start(int i, enum client_job_kind kind, unsigned timeout_ms, const char *text)
{
    start_in(queue, i, kind, timeout_ms, text);
}

static void take_rings(int ms)
{
    size_t n;
    poll(&(struct pollfd){.fd = bell_fd(bell), .events = POLLIN}, 1, ms);
    const uint32_t *ids = bell_take(bell, &n);
    for (size_t i = 0; i < n; i++)
        has_rung[ids[i]] = true;
}

/* Expects this reply if rc is 0, and otherwise this part of the message. */
static void expect(int i, int rc, const char *text)
{
    struct client_result result;
    while (!has_rung[i] || !client_task_is_done(tasks[i]))
        take_rings(-1);
    client_task_finish(tasks[i], &result);
    tasks[i] = NULL;
    assert_int_equal(result.rc, rc);
    if (rc == 0)
        assert_string_equal(result.reply->bytes, text);
    else if (strstr(result.message, text) == NULL)
        fail_msg("'%s' is not in '%s'", text, result.message);
    resp_value_free(result.reply);
}

/* Starts a write as task 0, which the node receives and never answers. */
static void start_stuck(void)
{
    open_client(0);
    fake_says(&node, SILENT);
    start(0, CLIENT_JOB_WRITE, PATIENT_MS, "stuck");
    fake_await(&node, &node.n_seen, 1);
}

/* Opens session 7 with the write "a" as task 0. The writes "b", "c" and "d" then go into one pipeline, and get these
 * replies. The node stands still while the tasks are queued. */
static void start_pipeline(const char *const *script)
{
    char text[] = "a";
    open_client(PATIENT_MS);
    fake_says(&node, ":7\r\n", "+a\r\n");
    fake_add_lines(&node, script);
    pthread_mutex_lock(&node.mutex);
    for (int i = 0; i < 4; i++, text[0]++)
        start(i, CLIENT_JOB_WRITE, PATIENT_MS, text);
    pthread_mutex_unlock(&node.mutex);
    expect(0, 0, "a");
}

#define PIPELINE_SEEN                                                                                                  \
    "SESSION OPEN TTL 600000 NAME me|ONCE 7 1 ACK 0 ECHO a|ONCE 7 2 ACK 1 ECHO b|ONCE 7 3 ACK 1 ECHO c|"

TEST(cut_pipeline_is_retried_with_the_same_serials)
{
    start_pipeline((const char *const[]){"+b\r\n", CUT, "+c\r\n", "+d\r\n", NULL});
    expect(1, 0, "b");
    expect(2, 0, "c");
    expect(3, 0, "d");
    expect_seen(&node, PIPELINE_SEEN "ONCE 7 3 ACK 2 ECHO c|ONCE 7 4 ACK 3 ECHO d|");
}

TEST(error_in_a_pipeline_concerns_only_its_own_job)
{
    start_pipeline((const char *const[]){"-NOPERM no\r\n", "-WRONGTYPE c\r\n", "+d\r\n", "-NOPERM no\r\n", NULL});
    expect(1, CLIENT_EDENIED, "NOPERM no");
    expect(2, 0, "WRONGTYPE c");
    expect(3, 0, "d");
    expect_seen(&node, PIPELINE_SEEN "ONCE 7 4 ACK 1 ECHO d|ONCE 7 2 ACK 1 ECHO b|");
}

TEST(write_that_was_sent_never_moves_to_another_session)
{
    start_pipeline((const char *const[]){"+b\r\n", CUT, EXPIRED, EXPIRED, NULL});
    expect(2, CLIENT_EUNKNOWN, "session expired");
    expect(3, CLIENT_EUNKNOWN, "session expired");
    expect_seen(&node, PIPELINE_SEEN "ONCE 7 3 ACK 2 ECHO c|SESSION KEEPALIVE 7|");
}

TEST(rejected_write_moves_to_a_new_session)
{
    start_pipeline(
        (const char *const[]){"+b\r\n", EXPIRED, EXPIRED, EXPIRED, EXPIRED, ":8\r\n", "+c\r\n", "+d\r\n", NULL});
    expect(2, 0, "c");
    expect(3, 0, "d");
    assert_int_equal(client_session(client), 8);
    assert_int_equal(client_sessions_lost(client), 1);
}

TEST(stuck_queue_does_not_hold_up_its_sibling)
{
    start_stuck();
    start_in(other_queue, 1, CLIENT_JOB_READ, PATIENT_MS, "other");
    expect(1, 0, "other");
    assert_false(client_task_is_done(tasks[0]));
}

TEST(tasks_run_in_order_with_copied_arguments)
{
    char text[] = "0";
    open_client(0);
    assert_false(client_queue_has_threads(queue));
    for (int i = 0; i < 3; i++, text[0]++)
        start(i, CLIENT_JOB_READ, PATIENT_MS, text);
    assert_true(client_queue_wait_idle(queue, PATIENT_MS));
    expect_seen(&node, "ECHO 0|ECHO 1|ECHO 2|");
    expect(2, 0, "2");
    expect(0, 0, "0");
}

TEST(cancel_frees_the_thread_and_skips_a_queued_task)
{
    start_stuck();
    start(1, CLIENT_JOB_WRITE, PATIENT_MS, "cancelled");
    assert_false(client_queue_wait_idle(queue, 0));
    cancel(1);
    cancel(0);
    start(0, CLIENT_JOB_WRITE, PATIENT_MS, "next");
    expect(0, 0, "next");
    assert_false(has_rung[1]);
    expect_seen(&node, "ECHO stuck|ECHO next|");
}

TEST(queued_task_times_out_behind_a_running_one)
{
    start_stuck();
    start(1, CLIENT_JOB_WRITE, PATIENT_MS, "patient");
    start(2, CLIENT_JOB_WRITE, 1, "hasty");
    expect(2, CLIENT_EUNAVAILABLE, "not executed within 1 ms");
    assert_false(client_task_is_done(tasks[1]));
    expect_seen(&node, "ECHO stuck|");
}

TEST(queued_task_reports_why_the_running_one_is_late)
{
    open_client(0);
    fake_says(&node, "-CLUSTERDOWN no leader\r\n", SILENT);
    start(0, CLIENT_JOB_READ, PATIENT_MS, "stuck");
    fake_await(&node, &node.n_seen, 2);
    start(1, CLIENT_JOB_READ, 1, "hasty");
    expect(1, CLIENT_EUNAVAILABLE, "CLUSTERDOWN no leader");
}

TEST(stop_ends_all_tasks_and_the_thread_can_start_again)
{
    start_stuck();
    start(1, CLIENT_JOB_WRITE, PATIENT_MS, "queued");
    client_queue_stop_pool(queue);
    assert_false(client_queue_has_threads(queue));
    expect(0, CLIENT_EUNKNOWN, "closed");
    expect(1, CLIENT_EUNAVAILABLE, "closed");
    start(0, CLIENT_JOB_WRITE, PATIENT_MS, "again");
    expect(0, 0, "again");
}

TEST(cancel_races_with_completion)
{
    open_client(0);
    for (int round = 0; round < 20; round++) {
        for (int i = 0; i < N_TASKS; i++)
            start(i, CLIENT_JOB_READ, PATIENT_MS, i % 2 == 0 ? "kept" : "cancelled");
        for (int i = 0; i < N_TASKS; i += 2) {
            expect(i, 0, "kept");
            cancel(i + 1);
        }
        assert_true(client_queue_wait_idle(queue, PATIENT_MS));
        take_rings(0);
    }
}

TEST(status_is_readable_while_the_thread_replaces_sessions)
{
    uint64_t failures = 0;
    for (int i = 0; i < 15; i++)
        fake_says(&node, ":7\r\n", EXPIRED, EXPIRED);
    fake_says(&node, ":8\r\n");
    open_client(PATIENT_MS);
    start(0, CLIENT_JOB_WRITE, PATIENT_MS, "x");
    while (!client_task_is_done(tasks[0])) {
        uint64_t before = failures;
        failures = client_failures(client);
        assert_true(failures >= before && client_sessions_lost(client) <= 15 && client_replacements(client) == 0);
        assert_true(client_session_left_ms(client, client_session(client)) <= PATIENT_MS);
    }
    expect(0, 0, "OK");
    assert_int_equal(client_sessions_lost(client), 15);
    assert_true(client_session_alive(client, 8));
}

TEST(disconnect_keeps_the_session)
{
    fake_says(&node, ":7\r\n");
    open_client(PATIENT_MS);
    for (int i = 1; i <= 2; i++) {
        struct resp_value *reply;
        assert_int_equal(client_call(client, true, 2, (const char *const[]){"ECHO", "x"}, NULL, &reply), 0);
        resp_value_free(reply);
        client_disconnect(client);
        fake_await(&node, &node.n_closed, i);
    }
    expect_seen(&node, "SESSION OPEN TTL 600000 NAME me|ONCE 7 1 ACK 0 ECHO x|ONCE 7 2 ACK 1 ECHO x|");
}

int main(void)
{
    return unit_run(setup, teardown);
}
