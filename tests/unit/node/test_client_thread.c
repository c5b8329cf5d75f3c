/* test_client_thread.c - the client's queues, pipelines and renewals, against a scripted node. Also runs with
 * ThreadSanitizer. */
#include "node/client/channel.h"
#include "node/client/client_queue.h"
#include "node/client/keepalive.h"
#include "tests/support/scripted_node.h"
#include "tests/support/unit.h"
#include <poll.h>
#include <string.h>
#include <unistd.h>

#define PATIENT_MS 600000 /* Never reached unless something is wrong. */
#define N_TASKS 40

struct fixture {
    struct fake node;
    struct client *client, *other_client;
    struct client_queue *queue, *other_queue;
    struct bell *bell;
    struct client_task *tasks[N_TASKS];
    bool has_rung[N_TASKS];
};

static int setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof *f);
    fake_start(&f->node);
    assert_int_equal(bell_open(&f->bell), 0);
    alarm(120); /* A lost wakeup would hang. */
    *state = f;
    return 0;
}

static void cancel(struct fixture *f, int i)
{
    if (f->tasks[i] != NULL)
        client_task_cancel(f->tasks[i]);
    f->tasks[i] = NULL;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    client_queue_close(f->queue);
    client_queue_close(f->other_queue);
    client_close(f->client);
    client_close(f->other_client);
    for (int i = 0; i < N_TASKS; i++)
        cancel(f, i);
    bell_close(f->bell);
    keepalive_renew_only_if(NULL);
    fake_stop(&f->node);
    test_free(f);
    return 0;
}

static void open_client(struct fixture *f, unsigned session_ttl_ms)
{
    struct client_options options = {.nodes = f->node.name, .session_ttl_ms = session_ttl_ms, .session_name = "me"};
    assert_int_equal(client_open(&options, &f->client), 0);
    assert_int_equal(client_open(&options, &f->other_client), 0);
    f->queue = client_queue_open(f->client, NULL);
    f->other_queue = client_queue_open(f->other_client, f->queue);
}

/* Starts ECHO text as the i-th task. */
static void start_in(struct fixture *f, struct client_queue *q, int i, enum client_job_kind kind, unsigned timeout_ms,
                     const char *text)
{
    const char *argv[] = {"ECHO", text};
    size_t lens[] = {4, strlen(text)};
    struct client_job job = {.kind = kind, .args = {2, argv, lens}, .timeout_ms = timeout_ms};
    cancel(f, i);
    f->has_rung[i] = false;
    f->tasks[i] = client_queue_submit(q, &job, f->bell, (uint32_t)i);
}

static void start(struct fixture *f, int i, enum client_job_kind kind, unsigned timeout_ms, const char *text)
{
    start_in(f, f->queue, i, kind, timeout_ms, text);
}

static void take_rings(struct fixture *f, int ms)
{
    size_t n;
    poll(&(struct pollfd){.fd = bell_fd(f->bell), .events = POLLIN}, 1, ms);
    const uint32_t *ids = bell_take(f->bell, &n);
    for (size_t i = 0; i < n; i++)
        f->has_rung[ids[i]] = true;
}

/* Expects this reply if rc is 0, and otherwise this part of the message. */
static void expect(struct fixture *f, int i, int rc, const char *text)
{
    struct client_result result;
    while (!f->has_rung[i] || !client_task_is_done(f->tasks[i]))
        take_rings(f, -1);
    client_task_finish(f->tasks[i], &result);
    f->tasks[i] = NULL;
    assert_int_equal(result.rc, rc);
    if (rc == 0)
        assert_string_equal(result.reply->bytes, text);
    else if (strstr(result.message, text) == NULL)
        fail_msg("'%s' is not in '%s'", text, result.message);
    resp_value_free(result.reply);
}

/* Starts a write as task 0, which the node receives and never answers. */
static void start_stuck(struct fixture *f)
{
    open_client(f, 0);
    fake_says(&f->node, SILENT);
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "stuck");
    fake_await(&f->node, &f->node.n_seen, 1);
}

/* Opens session 7 with the write "a" as task 0. The writes "b", "c" and "d" then go into one pipeline, and get these
 * replies. The node stands still while the tasks are queued. */
static void start_pipeline(struct fixture *f, const char *const *script)
{
    char text[] = "a";
    open_client(f, PATIENT_MS);
    fake_says(&f->node, ":7\r\n");
    fake_says(&f->node, "+a\r\n");
    for (; *script != NULL; script++)
        fake_says(&f->node, *script);
    pthread_mutex_lock(&f->node.mutex);
    for (int i = 0; i < 4; i++, text[0]++)
        start(f, i, CLIENT_JOB_WRITE, PATIENT_MS, text);
    pthread_mutex_unlock(&f->node.mutex);
    expect(f, 0, 0, "a");
}

#define PIPELINE_SEEN                                                                                                  \
    "SESSION OPEN TTL 600000 NAME me|ONCE 7 1 ACK 0 ECHO a|ONCE 7 2 ACK 1 ECHO b|ONCE 7 3 ACK 1 ECHO c|"

TEST(cut_pipeline_is_retried_with_the_same_serials)
{
    struct fixture *f = *state;
    start_pipeline(f, (const char *const[]){"+b\r\n", CUT, "+c\r\n", "+d\r\n", NULL});
    expect(f, 1, 0, "b");
    expect(f, 2, 0, "c");
    expect(f, 3, 0, "d");
    expect_seen(&f->node, PIPELINE_SEEN "ONCE 7 3 ACK 2 ECHO c|ONCE 7 4 ACK 3 ECHO d|");
}

TEST(error_in_a_pipeline_concerns_only_its_own_job)
{
    struct fixture *f = *state;
    start_pipeline(f, (const char *const[]){"-NOPERM no\r\n", "-WRONGTYPE c\r\n", "+d\r\n", "-NOPERM no\r\n", NULL});
    expect(f, 1, CLIENT_EDENIED, "NOPERM no");
    expect(f, 2, 0, "WRONGTYPE c");
    expect(f, 3, 0, "d");
    expect_seen(&f->node, PIPELINE_SEEN "ONCE 7 4 ACK 1 ECHO d|ONCE 7 2 ACK 1 ECHO b|");
}

TEST(write_that_was_sent_never_moves_to_another_session)
{
    struct fixture *f = *state;
    const char *gone = "-SESSIONEXPIRED gone\r\n";
    start_pipeline(f, (const char *const[]){"+b\r\n", CUT, gone, gone, NULL});
    expect(f, 2, CLIENT_EUNKNOWN, "session expired");
    expect(f, 3, CLIENT_EUNKNOWN, "session expired");
    expect_seen(&f->node, PIPELINE_SEEN "ONCE 7 3 ACK 2 ECHO c|SESSION KEEPALIVE 7|");
}

TEST(rejected_write_moves_to_a_new_session)
{
    struct fixture *f = *state;
    const char *gone = "-SESSIONEXPIRED gone\r\n";
    start_pipeline(f, (const char *const[]){"+b\r\n", gone, gone, gone, gone, ":8\r\n", "+c\r\n", "+d\r\n", NULL});
    expect(f, 2, 0, "c");
    expect(f, 3, 0, "d");
    assert_int_equal(client_session(f->client), 8);
    assert_int_equal(client_sessions_lost(f->client), 1);
}

TEST(stuck_queue_does_not_hold_up_its_sibling)
{
    struct fixture *f = *state;
    start_stuck(f);
    start_in(f, f->other_queue, 1, CLIENT_JOB_READ, PATIENT_MS, "other");
    expect(f, 1, 0, "other");
    assert_false(client_task_is_done(f->tasks[0]));
}

TEST(tasks_run_in_order_with_copied_arguments)
{
    struct fixture *f = *state;
    char text[] = "0";
    open_client(f, 0);
    assert_false(client_queue_has_threads(f->queue));
    for (int i = 0; i < 3; i++, text[0]++)
        start(f, i, CLIENT_JOB_READ, PATIENT_MS, text);
    assert_true(client_queue_wait_idle(f->queue, PATIENT_MS));
    expect_seen(&f->node, "ECHO 0|ECHO 1|ECHO 2|");
    expect(f, 2, 0, "2");
    expect(f, 0, 0, "0");
}

TEST(cancel_frees_the_thread_and_skips_a_queued_task)
{
    struct fixture *f = *state;
    start_stuck(f);
    start(f, 1, CLIENT_JOB_WRITE, PATIENT_MS, "cancelled");
    assert_false(client_queue_wait_idle(f->queue, 0));
    cancel(f, 1);
    cancel(f, 0);
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "next");
    expect(f, 0, 0, "next");
    assert_false(f->has_rung[1]);
    expect_seen(&f->node, "ECHO stuck|ECHO next|");
}

TEST(queued_task_times_out_behind_a_running_one)
{
    struct fixture *f = *state;
    start_stuck(f);
    start(f, 1, CLIENT_JOB_WRITE, PATIENT_MS, "patient");
    start(f, 2, CLIENT_JOB_WRITE, 1, "hasty");
    expect(f, 2, CLIENT_EUNAVAILABLE, "not executed within 1 ms");
    assert_false(client_task_is_done(f->tasks[1]));
    expect_seen(&f->node, "ECHO stuck|");
}

TEST(queued_task_reports_why_the_running_one_is_late)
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

TEST(delay_counts_toward_the_timeout)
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

TEST(stop_ends_all_tasks_and_the_thread_can_start_again)
{
    struct fixture *f = *state;
    start_stuck(f);
    start(f, 1, CLIENT_JOB_WRITE, PATIENT_MS, "queued");
    client_queue_stop_pool(f->queue);
    assert_false(client_queue_has_threads(f->queue));
    expect(f, 0, CLIENT_EUNKNOWN, "closed");
    expect(f, 1, CLIENT_EUNAVAILABLE, "closed");
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "again");
    expect(f, 0, 0, "again");
}

TEST(cancel_races_with_completion)
{
    struct fixture *f = *state;
    open_client(f, 0);
    for (int round = 0; round < 20; round++) {
        for (int i = 0; i < N_TASKS; i++)
            start(f, i, CLIENT_JOB_READ, PATIENT_MS, i % 2 == 0 ? "kept" : "cancelled");
        for (int i = 0; i < N_TASKS; i += 2) {
            expect(f, i, 0, "kept");
            cancel(f, i + 1);
        }
        assert_true(client_queue_wait_idle(f->queue, PATIENT_MS));
        take_rings(f, 0);
    }
}

TEST(status_is_readable_while_the_thread_replaces_sessions)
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
    while (!client_task_is_done(f->tasks[0])) {
        uint64_t before = failures;
        failures = client_failures(f->client);
        assert_true(failures >= before && client_sessions_lost(f->client) <= 15 && client_replacements(f->client) == 0);
        assert_true(client_session_left_ms(f->client, client_session(f->client)) <= PATIENT_MS);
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

TEST(renewals_are_skipped_while_the_condition_is_false)
{
    struct fixture *f = *state;
    keepalive_renew_only_if(refuse_three_times);
    fake_says(&f->node, ":7\r\n");
    open_client(f, 600);
    start(f, 0, CLIENT_JOB_WRITE, PATIENT_MS, "x");
    fake_await(&f->node, &f->node.n_seen, 3); /* The third request is a renewal. */
    assert_true(n_asked > 3);
}

TEST(disconnect_keeps_the_session)
{
    struct fixture *f = *state;
    fake_says(&f->node, ":7\r\n");
    open_client(f, PATIENT_MS);
    for (int i = 1; i <= 2; i++) {
        struct resp_value *reply;
        assert_int_equal(client_call(f->client, true, 2, (const char *const[]){"ECHO", "x"}, NULL, &reply), 0);
        resp_value_free(reply);
        client_disconnect(f->client);
        fake_await(&f->node, &f->node.n_closed, i);
    }
    expect_seen(&f->node, "SESSION OPEN TTL 600000 NAME me|ONCE 7 1 ACK 0 ECHO x|ONCE 7 2 ACK 1 ECHO x|");
}

int main(void)
{
    return unit_run(setup, teardown);
}
