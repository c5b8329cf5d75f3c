/* test_client_client.c - the client against nodes that do what a script says: a thread each, on ports of their own. */
#include "node/client/client.h"
#include "node/client/channel.h"
#include "node/client/fields.h"
#include "node/resp/resp.h"
#include "tests/support/scripted_node.h"
#include "tests/support/unit.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* ---- The fixture: two nodes that answer, one port that refuses, a client ---- */

struct fixture {
    struct fake a, b;
    int refusing;
    char refuser[32];
    struct client *client;
};

static int setup(void **state)
{
    struct fixture *f = test_calloc(1, sizeof *f);
    fake_start(&f->a);
    fake_start(&f->b);
    f->refusing = bind_port(f->refuser);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    client_close(f->client);
    fake_stop(&f->a);
    fake_stop(&f->b);
    close(f->refusing);
    test_free(f);
    return 0;
}

static void open_client(struct fixture *f, unsigned timeout_ms, const char *first, const char *second)
{
    char nodes[80];
    snprintf(nodes, sizeof nodes, "%s%s%s", first, second != NULL ? "," : "", second != NULL ? second : "");
    struct client_options options = {.nodes = nodes, .timeout_ms = timeout_ms};
    assert_int_equal(client_open(&options, &f->client), 0);
}

static void open_with_session(struct fixture *f, unsigned timeout_ms, unsigned ttl_ms, const char *nodes)
{
    struct client_options options = {
        .nodes = nodes, .timeout_ms = timeout_ms, .session_ttl_ms = ttl_ms, .session_name = "me"};
    assert_int_equal(client_open(&options, &f->client), 0);
}

#define PATIENT_MS 120000 /* Never reached unless something is wrong. */
#define HASTY_MS 1500     /* Time for an answer on a busy machine, too. */

static int call(struct fixture *f, bool is_write, struct resp_value **ret)
{
    static const char *const argv[] = {"SET", "x", "1"};
    return client_call(f->client, is_write, 3, argv, NULL, ret);
}

static void expect_text(struct fixture *f, bool is_write, const char *want)
{
    struct resp_value *v = NULL;
    assert_int_equal(call(f, is_write, &v), 0);
    assert_string_equal(v->bytes, want);
    resp_value_free(v);
}

static void expect_failure(struct fixture *f, bool is_write, int rc, const char *part_of_message)
{
    struct resp_value *v = NULL;
    assert_int_equal(call(f, is_write, &v), rc);
    assert_null(v);
    if (strstr(client_message(f->client), part_of_message) == NULL)
        fail_msg("'%s' is not in '%s'", part_of_message, client_message(f->client));
}

static int64_t now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* ---- Finding a node ---- */

TEST(connection_is_kept)
{
    struct fixture *f = *state;
    open_client(f, PATIENT_MS, f->a.name, NULL);
    assert_string_equal(client_node(f->client), "");
    for (int i = 0; i < 3; i++)
        expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->a.name);
    assert_string_equal(client_message(f->client), "");
    assert_int_equal(fake_count(&f->a, &f->a.n_accepted), 1);
}

TEST(leader_is_followed)
{
    struct fixture *f = *state;
    fake_follows(&f->a, f->b.name);
    fake_leads(&f->b);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
    assert_int_equal(fake_count(&f->a, &f->a.n_seen), 0);
}

TEST(unreachable_leader_is_no_matter)
{
    struct fixture *f = *state;
    fake_follows(&f->a, f->refuser);
    open_client(f, PATIENT_MS, f->a.name, f->refuser);
    expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->a.name);
}

TEST(leader_that_hangs_up_at_once_gets_no_write)
{
    struct fixture *f = *state;
    fake_follows(&f->a, f->b.name);
    strcpy(f->b.info, CUT);
    fake_says(&f->b, CUT);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    assert_int_equal(fake_count(&f->b, &f->b.n_seen), 0);
}

static struct fake *awaited;

static bool has_signal_come(void)
{
    return fake_count(awaited, &awaited->n_seen) > 0;
}

TEST(signal_that_interrupted_no_poll_ends_a_wait)
{
    struct fixture *f = *state;
    awaited = &f->a;
    fake_says(&f->a, SILENT);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    channel_on_signal(has_signal_come);
    expect_failure(f, true, CLIENT_EUNKNOWN, "interrupted");
    channel_on_signal(NULL);
}

TEST(strange_leader_is_not_followed)
{
    struct fixture *f = *state;
    fake_follows(&f->a, f->b.name);
    open_client(f, PATIENT_MS, f->a.name, NULL);
    expect_text(f, true, "OK");
    assert_int_equal(fake_count(&f->b, &f->b.n_accepted), 0);
}

TEST(new_leader_is_followed_when_the_old_one_goes)
{
    struct fixture *f = *state;
    fake_leads(&f->a);
    f->a.close_idle = true;
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    fake_await(&f->a, &f->a.n_closed, 1);
    fake_follows(&f->a, f->b.name);
    fake_leads(&f->b);
    expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
}

TEST(refusing_node_is_passed_over)
{
    struct fixture *f = *state;
    open_client(f, PATIENT_MS, f->refuser, f->a.name);
    int64_t start = now_ms();
    expect_text(f, true, "OK");
    assert_true(now_ms() - start < PATIENT_MS / 2);
}

TEST(node_that_hangs_up_is_passed_over)
{
    struct fixture *f = *state;
    strcpy(f->a.info, CUT);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
}

TEST(who_is_of_another_cluster_is_not_asked)
{
    struct fixture *f = *state;
    fake_is_of(&f->a, "one");
    fake_is_of(&f->b, "two");
    open_client(f, SLOW_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    for (int i = 0; i < FAKE_SCRIPT_MAX; i++)
        fake_says(&f->a, "-CLUSTERDOWN no leader\r\n");
    expect_failure(f, true, CLIENT_EUNAVAILABLE, "no leader");
    assert_int_equal(fake_count(&f->b, &f->b.n_seen), 0);
}

TEST(a_node_that_was_founded_anew_is_gone_on_with)
{
    struct fixture *f = *state;
    fake_is_of(&f->a, "one");
    f->a.close_idle = true;
    open_client(f, PATIENT_MS, f->a.name, NULL);
    expect_text(f, true, "OK");
    fake_await(&f->a, &f->a.n_closed, 1);
    fake_is_of(&f->a, "two");
    expect_text(f, true, "OK");
}

TEST(a_cluster_that_was_founded_anew_is_gone_on_with)
{
    struct fixture *f = *state;
    fake_is_of(&f->a, "one");
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    fake_is_of(&f->a, "two");
    fake_is_of(&f->b, "two");
    fake_says(&f->a, "-CLUSTERDOWN no leader\r\n");
    expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
}

/* A wrong port in the list, say that of a web server. */
TEST(who_is_no_node_is_passed_over)
{
    struct fixture *f = *state;
    strcpy(f->a.info, GARBAGE);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
    assert_int_equal(f->a.n_seen, 0);
}

TEST(nobody_is_a_node)
{
    struct fixture *f = *state;
    strcpy(f->a.info, GARBAGE);
    strcpy(f->b.info, GARBAGE);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    int64_t start = now_ms();
    expect_failure(f, true, CLIENT_EPROTOCOL, "not valid RESP");
    assert_true(now_ms() - start < PATIENT_MS / 2);
}

TEST(nobody_there)
{
    struct fixture *f = *state;
    open_client(f, HASTY_MS, f->refuser, NULL);
    int64_t start = now_ms();
    expect_failure(f, true, CLIENT_EUNAVAILABLE, f->refuser);
    assert_in_range(now_ms() - start, HASTY_MS, HASTY_MS + PATIENT_MS);
}

/* ---- Not done: tried again ---- */

TEST(not_now_goes_to_the_next_node)
{
    struct fixture *f = *state;
    fake_says(&f->a, "-CLUSTERDOWN no leader\r\n");
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
}

TEST(not_now_is_waited_out)
{
    struct fixture *f = *state;
    fake_says(&f->a, "-CLUSTERDOWN no leader\r\n");
    fake_says(&f->a, "-TRYAGAIN link is down\r\n");
    fake_says(&f->a, "-OVERLOADED\r\n");
    fake_says(&f->a, "-LOADING the state\r\n");
    open_client(f, PATIENT_MS, f->a.name, NULL);
    expect_text(f, true, "OK");
    assert_int_equal(fake_count(&f->a, &f->a.n_seen), 5);
}

TEST(not_now_until_the_deadline)
{
    struct fixture *f = *state;
    for (int i = 0; i < FAKE_SCRIPT_MAX; i++)
        fake_says(&f->a, "-CLUSTERDOWN no quorum\r\n");
    open_client(f, HASTY_MS, f->a.name, NULL);
    expect_failure(f, true, CLIENT_EUNAVAILABLE, "CLUSTERDOWN no quorum");
}

/* With less time left than the last refusal took, another attempt could only end as unknown. */
TEST(write_stops_while_known_not_done)
{
    struct fixture *f = *state;
    fake_says(&f->a, SLOW);
    fake_says(&f->a, SILENT);
    open_client(f, HASTY_MS, f->a.name, f->refuser);
    expect_failure(f, true, CLIENT_EUNAVAILABLE, "CLUSTERDOWN no leader, after a while");
    assert_int_equal(fake_count(&f->a, &f->a.n_seen), 1);
}

TEST(idle_connection_cut_is_harmless)
{
    struct fixture *f = *state;
    f->a.close_idle = true;
    open_client(f, PATIENT_MS, f->a.name, NULL);
    expect_text(f, true, "OK");
    fake_await(&f->a, &f->a.n_closed, 1);
    expect_text(f, true, "OK");
    assert_int_equal(fake_count(&f->a, &f->a.n_seen), 2);
}

/* ---- Perhaps done ---- */

TEST(cut_write_is_unknown)
{
    struct fixture *f = *state;
    fake_says(&f->a, CUT);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_failure(f, true, CLIENT_EUNKNOWN, "no reply arrived");
    assert_int_equal(fake_count(&f->a, &f->a.n_seen), 1);
    assert_int_equal(fake_count(&f->b, &f->b.n_seen), 0);
    expect_text(f, true, "OK");
}

TEST(cut_read_is_repeated)
{
    struct fixture *f = *state;
    fake_says(&f->a, CUT);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, false, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
}

TEST(half_an_answer_is_none)
{
    struct fixture *f = *state;
    f->a.close_idle = true;
    fake_says(&f->a, "$5\r\nhal");
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_failure(f, true, CLIENT_EUNKNOWN, "closed the connection");
}

TEST(unknown_write_is_told)
{
    struct fixture *f = *state;
    fake_says(&f->a, "-UNKNOWN outcome not known: leader lost\r\n");
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_failure(f, true, CLIENT_EUNKNOWN, "UNKNOWN outcome not known: leader lost");
    assert_int_equal(fake_count(&f->b, &f->b.n_seen), 0);
}

TEST(unknown_read_is_repeated)
{
    struct fixture *f = *state;
    fake_says(&f->a, "-UNKNOWN outcome not known: leader lost\r\n");
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, false, "OK");
}

TEST(silent_node_keeps_the_deadline)
{
    struct fixture *f = *state;
    fake_says(&f->a, SILENT);
    open_client(f, HASTY_MS, f->a.name, NULL);
    int64_t start = now_ms();
    expect_failure(f, true, CLIENT_EUNKNOWN, "timed out");
    assert_in_range(now_ms() - start, HASTY_MS, HASTY_MS + PATIENT_MS);
    expect_text(f, true, "OK"); /* On a new connection: a late answer would be taken for this one's. */
    assert_int_equal(fake_count(&f->a, &f->a.n_accepted), 2);
}

TEST(silent_node_leaves_time_for_another)
{
    struct fixture *f = *state;
    fake_says(&f->a, SILENT);
    open_client(f, 2 * HASTY_MS, f->a.name, f->b.name);
    expect_text(f, false, "OK");
    assert_string_equal(client_node(f->client), f->b.name);
}

TEST(silence_to_reads_everywhere)
{
    struct fixture *f = *state;
    for (int i = 0; i < FAKE_SCRIPT_MAX; i++) {
        fake_says(&f->a, SILENT);
        fake_says(&f->b, SILENT);
    }
    open_client(f, HASTY_MS, f->a.name, f->b.name);
    int64_t start = now_ms();
    expect_failure(f, false, CLIENT_EUNAVAILABLE, "not executed within 1500 ms");
    assert_in_range(now_ms() - start, HASTY_MS, HASTY_MS + PATIENT_MS);
}

/* ---- The error that is reported when the time runs out ---- */

TEST(timeout_does_not_hide_an_earlier_error)
{
    struct fixture *f = *state;
    fake_says(&f->a, CUT);
    for (int i = 1; i < FAKE_SCRIPT_MAX; i++)
        fake_says(&f->a, SILENT);
    open_client(f, HASTY_MS, f->a.name, NULL);
    expect_failure(f, false, CLIENT_EUNAVAILABLE, "closed the connection");
}

TEST(dead_node_does_not_hide_a_wrong_server)
{
    struct fixture *f = *state;
    strcpy(f->a.info, GARBAGE);
    open_client(f, HASTY_MS, f->a.name, f->refuser);
    expect_failure(f, false, CLIENT_EUNAVAILABLE, "not valid RESP");
}

TEST(dead_node_does_not_hide_a_loading_node)
{
    struct fixture *f = *state;
    char nodes[80];
    snprintf(nodes, sizeof nodes, "%s,%s", f->a.name, f->refuser);
    struct client_options options = {.nodes = nodes, .timeout_ms = HASTY_MS, .password = "secret"};
    f->a.auth = "-LOADING the state\r\n";
    assert_int_equal(client_open(&options, &f->client), 0);
    expect_failure(f, false, CLIENT_EUNAVAILABLE, "LOADING the state");
}

/* ---- Answers ---- */

TEST(refusal_is_an_answer)
{
    struct fixture *f = *state;
    fake_says(&f->a, "-WRONGTYPE not that kind\r\n");
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_text(f, true, "WRONGTYPE not that kind");
}

TEST(garbage_is_told)
{
    struct fixture *f = *state;
    fake_says(&f->a, GARBAGE);
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_failure(f, true, CLIENT_EPROTOCOL, "not valid RESP");
    expect_text(f, true, "OK");
}

TEST(denial_is_told)
{
    struct fixture *f = *state;
    fake_says(&f->a, "-NOPERM not you\r\n");
    open_client(f, PATIENT_MS, f->a.name, f->b.name);
    expect_failure(f, false, CLIENT_EDENIED, "NOPERM not you");
    assert_int_equal(fake_count(&f->b, &f->b.n_seen), 0);
}

TEST(credentials_are_sent)
{
    struct fixture *f = *state;
    struct client_options options = {.nodes = f->a.name, .user = "me", .password = "secret"};
    assert_int_equal(client_open(&options, &f->client), 0);
    expect_text(f, true, "OK");
    assert_string_equal(f->a.auth_seen, "me secret ");
}

TEST(wrong_password_is_told)
{
    struct fixture *f = *state;
    f->a.auth = "-WRONGPASS no\r\n";
    struct client_options options = {.nodes = f->a.name, .password = "secret"};
    assert_int_equal(client_open(&options, &f->client), 0);
    expect_failure(f, true, CLIENT_EDENIED, "WRONGPASS no");
    assert_int_equal(fake_count(&f->a, &f->a.n_seen), 0);
}

TEST(large_value_both_ways)
{
    struct fixture *f = *state;
    size_t len = 8 << 20;
    char *value = malloc(len);
    for (size_t i = 0; i < len; i++)
        value[i] = (char)(i * 7);
    const char *argv[] = {"ECHO", value};
    const size_t lens[] = {4, len};
    struct resp_value *v = NULL;
    open_client(f, PATIENT_MS, f->a.name, NULL);
    assert_int_equal(client_call(f->client, false, 2, argv, lens, &v), 0);
    assert_int_equal(v->len, len);
    assert_memory_equal(v->bytes, value, len);
    resp_value_free(v);
    free(value);
}

#define N_PIPELINED 20000

static void fill_requests(struct client_request *requests, char texts[][16], const char *argvs[][2])
{
    for (int i = 0; i < N_PIPELINED; i++) {
        snprintf(texts[i], 16, "%d", i);
        argvs[i][0] = "ECHO";
        argvs[i][1] = texts[i];
        requests[i] = (struct client_request){.argc = 2, .argv = argvs[i]};
    }
}

TEST(pipeline_keeps_its_order)
{
    struct fixture *f = *state;
    struct client_request *requests = calloc(N_PIPELINED, sizeof *requests);
    char(*texts)[16] = calloc(N_PIPELINED, sizeof *texts);
    const char *(*argvs)[2] = calloc(N_PIPELINED, sizeof *argvs);
    struct resp_value **replies = calloc(N_PIPELINED, sizeof *replies);
    fill_requests(requests, texts, argvs);
    fake_says(&f->a, "-CLUSTERDOWN no leader\r\n"); /* One of them is enough to ask for all of them again. */
    open_client(f, PATIENT_MS, f->a.name, NULL);
    assert_int_equal(client_read_many(f->client, N_PIPELINED, requests, replies), 0);
    for (int i = 0; i < N_PIPELINED; i++) {
        assert_string_equal(replies[i]->bytes, texts[i]);
        resp_value_free(replies[i]);
    }
    free(requests);
    free(texts);
    free(argvs);
    free(replies);
}

TEST(one_node_is_asked)
{
    struct fixture *f = *state;
    const char *const argv[] = {"ECHO", "hi"};
    struct resp_value *v = NULL;
    fake_follows(&f->a, f->b.name);
    open_client(f, PATIENT_MS, f->a.name, f->refuser);
    assert_int_equal(client_node_count(f->client), 2);
    assert_string_equal(client_node_name(f->client, 1), f->refuser);
    assert_int_equal(client_call_node(f->client, 0, 2, argv, NULL, &v), 0);
    assert_string_equal(v->bytes, "hi");
    resp_value_free(v);
    assert_int_equal(client_call_node(f->client, 1, 2, argv, NULL, &v), CLIENT_EUNAVAILABLE);
    assert_non_null(strstr(client_message(f->client), f->refuser));
}

TEST(added_node_is_asked)
{
    struct fixture *f = *state;
    const char *const argv[] = {"ECHO", "hi"};
    struct resp_value *v = NULL;
    open_client(f, PATIENT_MS, f->refuser, NULL);
    assert_int_equal(client_add_node(f->client, "a:"), CLIENT_EINVAL);
    assert_string_equal(client_message(f->client), "'a:' is not host:port");
    assert_int_equal(client_add_node(f->client, f->a.name), 0);
    assert_int_equal(client_call_node(f->client, 1, 2, argv, NULL, &v), 0);
    assert_string_equal(v->bytes, "hi");
    resp_value_free(v);
    for (int i = client_node_count(f->client); i < CLIENT_NODES_MAX; i++)
        assert_int_equal(client_add_node(f->client, "a:1"), 0);
    assert_int_equal(client_add_node(f->client, "a:1"), CLIENT_EINVAL);
    assert_string_equal(client_message(f->client), "more than 16 nodes are listed");
}

/* ---- Processes ---- */

TEST(child_makes_its_own_connection)
{
    struct fixture *f = *state;
    int status = 0;
    open_client(f, PATIENT_MS, f->a.name, NULL);
    expect_text(f, true, "OK");
    pid_t child = fork();
    if (child == 0) {
        struct resp_value *v = NULL;
        _exit(call(f, true, &v) == 0 && strcmp(v->bytes, "OK") == 0 ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    expect_text(f, true, "OK");
    assert_int_equal(fake_count(&f->a, &f->a.n_accepted), 2);
    assert_int_equal(fake_count(&f->a, &f->a.n_seen), 3);
}

/* What is printed then fails, instead of being sent to a node. */
TEST(who_has_no_standard_output_does_not_get_the_connection_for_it)
{
    struct fixture *f = *state;
    int status = 0;
    open_client(f, PATIENT_MS, f->a.name, NULL);
    pid_t child = fork();
    if (child == 0) {
        struct resp_value *v = NULL;
        for (int fd = 0; fd <= STDERR_FILENO; fd++)
            close(fd);
        int rc = call(f, true, &v);
        for (int fd = 0; fd <= STDERR_FILENO; fd++)
            rc |= fcntl(fd, F_GETFD) >= 0;
        _exit(rc == 0 ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

/* ---- Sessions ---- */

#define LONG_TTL_MS 600000 /* So long that no keep-alive comes in between. */
#define SHORT_TTL_MS 3000
#define OPENED "SESSION OPEN TTL 600000 NAME me|"

TEST(first_write_opens_the_session)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, f->a.name);
    assert_true(client_session(f->client) == 0);
    assert_false(client_session_alive(f->client, 0));
    expect_text(f, true, "OK");
    expect_text(f, false, "OK");
    expect_text(f, true, "OK");
    expect_seen(&f->a, OPENED "ONCE 7 1 ACK 0 SET x 1|SET x 1|ONCE 7 2 ACK 1 SET x 1|");
    assert_true(client_session(f->client) == 7);
    assert_true(client_session_alive(f->client, 7));
    assert_false(client_session_alive(f->client, 6));
    client_close(f->client);
    f->client = NULL;
    expect_seen(&f->a, OPENED "ONCE 7 1 ACK 0 SET x 1|SET x 1|ONCE 7 2 ACK 1 SET x 1|SESSION CLOSE 7|");
}

TEST(cut_once_goes_to_the_next_node)
{
    struct fixture *f = *state;
    char nodes[80];
    snprintf(nodes, sizeof nodes, "%s,%s", f->a.name, f->b.name);
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, CUT);
    fake_says(&f->b, "+first\r\n");
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, nodes);
    expect_text(f, true, "first");
    expect_seen(&f->b, "ONCE 7 1 ACK 0 SET x 1|");
}

TEST(unknown_once_is_asked_about)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, "-UNKNOWN outcome not known\r\n");
    fake_says(&f->a, "+first\r\n");
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, f->a.name);
    expect_text(f, true, "first");
    expect_seen(&f->a, OPENED "ONCE 7 1 ACK 0 SET x 1|ONCE 7 1 ACK 0 SET x 1|");
}

TEST(silence_leaves_a_once_unknown)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, SILENT);
    open_with_session(f, HASTY_MS, LONG_TTL_MS, f->a.name);
    expect_failure(f, true, CLIENT_EUNKNOWN, "no node confirmed it");
}

TEST(denied_retry_leaves_a_once_unknown)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, CUT);
    fake_says(&f->a, "-NOPERM not you\r\n");
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, f->a.name);
    expect_failure(f, true, CLIENT_EUNKNOWN, "NOPERM not you");
}

TEST(full_disk_on_retry_leaves_a_once_unknown)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, CUT);
    fake_says(&f->a, "-MISCONF no space\r\n");
    fake_says(&f->a, SILENT);
    open_with_session(f, HASTY_MS, LONG_TTL_MS, f->a.name);
    expect_failure(f, true, CLIENT_EUNKNOWN, "MISCONF no space");
}

TEST(ended_session_is_replaced)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, "-SESSIONEXPIRED gone\r\n");
    fake_says(&f->a, "-SESSIONEXPIRED gone\r\n");
    fake_says(&f->a, ":8\r\n");
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, f->a.name);
    expect_text(f, true, "OK");
    assert_true(client_session(f->client) == 8);
    assert_false(client_session_alive(f->client, 7));
    expect_seen(&f->a, OPENED "ONCE 7 1 ACK 0 SET x 1|SESSION KEEPALIVE 7|" OPENED "ONCE 8 1 ACK 0 SET x 1|");
}

TEST(session_that_ends_under_a_write_leaves_it_unknown)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, CUT);
    fake_says(&f->a, "-SESSIONEXPIRED gone\r\n");
    fake_says(&f->a, "-SESSIONEXPIRED gone\r\n");
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, f->a.name);
    expect_failure(f, true, CLIENT_EUNKNOWN, "session expired or was closed");
    assert_true(client_session(f->client) == 0);
}

TEST(sessions_that_end_at_once_end_the_call)
{
    struct fixture *f = *state;
    for (int i = 0; i < FAKE_SCRIPT_MAX / 3; i++) {
        fake_says(&f->a, ":7\r\n");
        fake_says(&f->a, "-SESSIONEXPIRED gone\r\n");
        fake_says(&f->a, "-SESSIONEXPIRED gone\r\n");
    }
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, f->a.name);
    expect_failure(f, true, CLIENT_EPROTOCOL, "cannot open a session"); /* The script has ended: OPEN is answered OK. */
}

TEST(session_is_kept_alive)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    open_with_session(f, PATIENT_MS, SHORT_TTL_MS, f->a.name);
    expect_text(f, true, "OK");
    fake_await(&f->a, &f->a.n_seen, 2 + 4); /* Longer than it would live. */
    assert_true(client_session_alive(f->client, 7));
    expect_text(f, true, "OK");
    assert_true(client_session(f->client) == 7);
}

TEST(keepalive_hears_that_it_is_over)
{
    struct fixture *f = *state;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, "+OK\r\n");
    fake_says(&f->a, "-SESSIONEXPIRED gone\r\n");
    open_with_session(f, PATIENT_MS, SHORT_TTL_MS, f->a.name);
    expect_text(f, true, "OK");
    fake_await(&f->a, &f->a.n_seen, 3);
    while (client_session_alive(f->client, 7))
        poll(NULL, 0, 1);
    assert_true(client_session(f->client) == 7); /* The next write finds out and opens another. */
}

TEST(child_opens_its_own_session)
{
    struct fixture *f = *state;
    int status = 0;
    fake_says(&f->a, ":7\r\n");
    fake_says(&f->a, "+OK\r\n");
    fake_says(&f->a, ":8\r\n");
    open_with_session(f, PATIENT_MS, LONG_TTL_MS, f->a.name);
    expect_text(f, true, "OK");
    pid_t child = fork();
    if (child == 0) {
        struct resp_value *v = NULL;
        bool gone = !client_session_alive(f->client, 7);
        bool ok = call(f, true, &v) == 0 && client_session_alive(f->client, 8);
        _exit(gone && ok ? 0 : 1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_true(client_session_alive(f->client, 7));
    expect_text(f, true, "OK");
    expect_seen(&f->a, OPENED "ONCE 7 1 ACK 0 SET x 1|" OPENED "ONCE 8 1 ACK 0 SET x 1|ONCE 7 2 ACK 1 SET x 1|");
}

/* ---- Options and INFO's text ---- */

static void expect_nodes(const char *nodes, const char *want)
{
    struct client_options options = {.nodes = nodes};
    struct client *c = NULL;
    char got[256] = "";
    if (client_open(&options, &c) != 0)
        snprintf(got, sizeof got, "%s", client_message(c));
    for (int i = 0; i < client_node_count(c); i++)
        snprintf(got + strlen(got), sizeof got - strlen(got), "%s%s", i > 0 ? "," : "", client_node_name(c, i));
    assert_string_equal(got, want);
    client_close(c);
}

static bool guesses_nodes(const char *nodes)
{
    struct client *c = NULL;
    assert_int_equal(client_open(&(struct client_options){.nodes = nodes}, &c), 0);
    bool guesses = client_guesses_nodes(c);
    client_close(c);
    return guesses;
}

TEST_WITH(node_lists, NULL, NULL)
{
    unsetenv("HOLDFAST_NODES");
    expect_nodes(NULL, "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403");
    expect_nodes("a:1, b:2 c", "a:1,b:2,c:7401");
    expect_nodes(":7402,[::1]:7403,[::1]", "127.0.0.1:7402,[::1]:7403,[::1]:7401");
    expect_nodes("", "nodes: the list of nodes is empty"); /* Of a script's unset variable: not this machine, then. */
    expect_nodes(" , ", "nodes: the list of nodes is empty");
    expect_nodes("a:0", "nodes: 'a:0' is not host:port");
    expect_nodes("a:65536", "nodes: 'a:65536' is not host:port");
    expect_nodes("a:1x", "nodes: 'a:1x' is not host:port");
    expect_nodes("a:", "nodes: 'a:' is not host:port");
    expect_nodes("::1", "nodes: '::1' is not host:port");
    expect_nodes("[::1", "nodes: '[::1' is not host:port");
    expect_nodes("[::1]7401", "nodes: '[::1]7401' is not host:port");
    expect_nodes("1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17", "nodes: more than 16 nodes are listed");
    assert_true(guesses_nodes(NULL));
    assert_false(guesses_nodes("127.0.0.1:7401"));
    setenv("HOLDFAST_NODES", "c:3", 1);
    assert_false(guesses_nodes(NULL));
    expect_nodes(NULL, "c:3");
    unsetenv("HOLDFAST_NODES");
}

TEST_WITH(info_fields, NULL, NULL)
{
    const char *text = "# Holdfast\r\nrole:leader\r\nterm:4\r\nroles:x\r\naddress:a:1\r\nlast:";
    char value[8];
    int64_t n = 0;
    assert_true(fields_copy(text, "role", value, sizeof value));
    assert_string_equal(value, "leader");
    assert_true(fields_copy(text, "address", value, sizeof value));
    assert_string_equal(value, "a:1");
    assert_true(fields_copy(text, "last", value, sizeof value));
    assert_string_equal(value, "");
    assert_false(fields_copy(text, "rol", value, sizeof value));
    assert_true(fields_number(text, "term", &n));
    assert_int_equal(n, 4);
    assert_false(fields_number(text, "role", &n));
    assert_false(fields_number(text, "last", &n));
}

int main(void)
{
    unsetenv("HOLDFAST_USER");
    unsetenv("HOLDFAST_PASSWORD");
    return unit_run(setup, teardown);
}
