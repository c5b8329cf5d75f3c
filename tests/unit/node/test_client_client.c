/* test_client_client.c - the client against scripted nodes. The tests run inside a simulated process, on virtual time.
 * Those named real_* need fork() or the environment, so they run on the real machine, and never reach a deadline. */
#include "node/client/client.h"
#include "node/client/channel.h"
#include "node/client/client_job.h"
#include "node/client/fields.h"
#include "node/client/keepalive.h"
#include "tests/sim/disks.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/os/wrap.h"
#include "tests/sim/testbed.h"
#include "tests/support/scripted_node.h"
#include "tests/support/unit.h"
#include <fcntl.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define TIMEOUT_MS 1500
#define REAL_TIMEOUT_MS 120000
#define VIRTUAL_MS_MAX 600000 /* For all tests together. */
#define LONG_TTL_MS 600000    /* So long that no renewal comes in between. */
#define SHORT_TTL_MS 3000
#define DEFAULT_TTL_MS 10000
#define HEARTBEAT_MS 1300 /* A beat, and the time to try another node. */

#define NO_LEADER "-CLUSTERDOWN no leader\r\n"
#define LOST "-UNKNOWN outcome not known: leader lost\r\n"
#define DENIED "-NOPERM not you\r\n"
#define EXPIRED "-SESSIONEXPIRED gone\r\n"
#define SESSION_7 ":7\r\n"
#define OPENED "SESSION OPEN TTL 600000 NAME me|"

/* ---- The fixture: two nodes, a port that refuses connections, and a client ---- */

static struct fake a, b;
static char refuser[32];
static int refuser_fd;
static struct client *client;
static int64_t took_ms; /* By the last call. */

static int setup(void **state)
{
    (void)state;
    fake_start(&a);
    fake_start(&b);
    refuser_fd = bind_port(refuser);
    client = NULL;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    client_close(client);
    keepalive_renew_only_if(NULL);
    fake_stop(&a);
    fake_stop(&b);
    return close(refuser_fd);
}

/* `second` may be NULL. */
static void open_with(struct client_options options, const char *first, const char *second)
{
    char names[80];
    snprintf(names, sizeof names, "%s %s", first, second != NULL ? second : "");
    options.nodes = names;
    options.timeout_ms = process_current() != NULL ? TIMEOUT_MS : REAL_TIMEOUT_MS;
    options.session_name = "me";
    assert_int_equal(client_open(&options, &client), 0);
}

static void open_client(const char *first, const char *second)
{
    open_with((struct client_options){0}, first, second);
}

static void open_with_session(unsigned ttl_ms)
{
    open_with((struct client_options){.session_ttl_ms = ttl_ms}, a.name, NULL);
}

enum kind { READ, WRITE, SESSION_WRITE };

static int call(enum kind kind, struct resp_value **ret)
{
    int64_t start_ms = channel_now_ms();
    int rc = client_call(client, kind != READ, 3, (const char *const[]){"SET", "x", "1"}, NULL, ret);
    took_ms = channel_now_ms() - start_ms;
    return rc;
}

/* Expects this reply if rc is 0, and otherwise this part of the message. */
static void expect(enum kind kind, int rc, const char *text)
{
    struct resp_value *v = NULL;
    assert_int_equal(call(kind, &v), rc);
    if (rc == 0)
        assert_string_equal(v->bytes, text);
    else if (v != NULL || strstr(client_message(client), text) == NULL)
        fail_msg("expected no reply, and '%s' in '%s'", text, client_message(client));
    resp_value_free(v);
}

static void expect_write_at(const struct fake *node)
{
    expect(WRITE, 0, "OK");
    assert_string_equal(client_node(client), node->name);
}

static void reports(struct fake *node, const char *role, const char *field, const char *value)
{
    snprintf(node->info, sizeof node->info, "# Holdfast\r\nrole:%s\r\n%s:%s\r\n", role, field, value);
}

static void follows(struct fake *node, const char *leader)
{
    reports(node, leader == node->name ? "leader" : "follower", "leader_client_address", leader);
}

static void belongs_to(struct fake *node, const char *cluster)
{
    reports(node, "leader", "cluster_id", cluster);
}

/* ---- One call, and what node a replies to it ---- */

#define ANY (-1)

static const struct attempt {
    const char *name;
    enum kind kind;
    const char *other; /* The second node of the list, or NULL. */
    const char *replies[5];
    int rc;
    const char *text;
    int n_at_a, n_at_b; /* The requests that each node receives. */
} attempts[] = {
    {"an error reply is a reply", WRITE, b.name, {"-WRONGTYPE no\r\n"}, 0, "WRONGTYPE no", 1, 0},
    {"a denial is not retried", READ, b.name, {DENIED}, CLIENT_EDENIED, "NOPERM not you", 1, 0},

    {"a rejected write goes to the next node", WRITE, b.name, {NO_LEADER}, 0, "OK", 1, 1},
    {"each temporary error is retried",
     WRITE,
     NULL,
     {NO_LEADER, "-TRYAGAIN link is down\r\n", "-OVERLOADED\r\n", "-LOADING the state\r\n"},
     0,
     "OK",
     5,
     0},
    {"retries end at the deadline",
     WRITE,
     NULL,
     {NO_LEADER, REPEAT},
     CLIENT_EUNAVAILABLE,
     "CLUSTERDOWN no leader",
     ANY,
     0},
    /* With less time left than the last rejection took, another attempt could only end as unknown. */
    {"a write stops while it is known not to be done",
     WRITE,
     refuser,
     {SLOW, SILENT},
     CLIENT_EUNAVAILABLE,
     "CLUSTERDOWN no leader, after a while",
     1,
     0},

    {"a cut read is retried", READ, b.name, {CUT}, 0, "OK", 1, 1},
    {"an unknown write is reported",
     WRITE,
     b.name,
     {LOST},
     CLIENT_EUNKNOWN,
     "UNKNOWN outcome not known: leader lost",
     1,
     0},
    {"an unknown read is retried", READ, b.name, {LOST}, 0, "OK", 1, 1},
    {"a silent node leaves time for another", READ, b.name, {SILENT}, 0, "OK", 1, 1},
    {"a timeout hides no earlier error",
     READ,
     NULL,
     {CUT, SILENT, REPEAT},
     CLIENT_EUNAVAILABLE,
     "closed the connection",
     ANY,
     0},

    {"silence leaves a session's write unknown",
     SESSION_WRITE,
     NULL,
     {SESSION_7, SILENT},
     CLIENT_EUNKNOWN,
     "no node confirmed it",
     2,
     0},
    {"a denied retry leaves it unknown",
     SESSION_WRITE,
     NULL,
     {SESSION_7, CUT, DENIED},
     CLIENT_EUNKNOWN,
     "NOPERM not you",
     3,
     0},
    {"a full disk on a retry leaves it unknown",
     SESSION_WRITE,
     NULL,
     {SESSION_7, CUT, "-MISCONF no space\r\n", SILENT},
     CLIENT_EUNKNOWN,
     "MISCONF no space",
     ANY,
     0},
};

static void check_attempt(void **state)
{
    const struct attempt *t = *state;
    fake_add_lines(&a, t->replies);
    open_with((struct client_options){.session_ttl_ms = t->kind == SESSION_WRITE ? LONG_TTL_MS : 0}, a.name, t->other);
    expect(t->kind, t->rc, t->text);
    if (t->n_at_a != ANY)
        assert_int_equal(a.n_seen, t->n_at_a);
    assert_int_equal(b.n_seen, t->n_at_b);
    if (t->rc == 0)
        assert_string_equal(client_node(client), t->n_at_b > 0 ? b.name : a.name);
}

/* ---- Finding a node ---- */

TEST(the_connection_is_kept)
{
    open_client(a.name, NULL);
    assert_string_equal(client_node(client), "");
    for (int i = 0; i < 3; i++)
        expect_write_at(&a);
    assert_string_equal(client_message(client), "");
    assert_int_equal(a.n_accepted, 1);
}

TEST(a_short_program_stays_at_a_follower_and_a_longer_one_moves_to_the_leader)
{
    follows(&a, b.name);
    follows(&b, b.name);
    open_client(a.name, b.name);
    expect_write_at(&a);
    assert_int_equal(b.n_accepted, 0);
    poll(NULL, 0, HEARTBEAT_MS);
    expect_write_at(&b);
}

static void expect_info_at(const struct fake *node)
{
    struct resp_value *v = NULL;
    assert_int_equal(client_call(client, false, 1, (const char *const[]){"INFO"}, NULL, &v), 0);
    assert_string_equal(client_node(client), node->name);
    resp_value_free(v);
}

TEST(a_command_about_a_node_goes_to_the_leader_at_once)
{
    follows(&a, b.name);
    follows(&b, b.name);
    open_client(a.name, b.name);
    expect_info_at(&b);
}

TEST(a_follower_serves_if_the_leader_is_unreachable)
{
    follows(&a, refuser);
    open_client(a.name, refuser);
    expect_info_at(&a);
    poll(NULL, 0, HEARTBEAT_MS);
    expect_write_at(&a);
}

TEST(a_leader_that_hangs_up_at_once_gets_no_write)
{
    follows(&a, b.name);
    strcpy(b.info, CUT);
    open_client(a.name, b.name);
    expect_info_at(&a);
    expect_write_at(&a);
    assert_int_equal(b.n_seen, 0);
}

TEST(an_unlisted_leader_is_not_followed)
{
    follows(&a, b.name);
    open_client(a.name, NULL);
    expect_write_at(&a);
    assert_int_equal(b.n_accepted, 0);
}

/* Node a replies to a write, and then closes the connection. */
static void write_and_lose_connection(const char *second)
{
    a.close_idle = true;
    open_client(a.name, second);
    expect_write_at(&a);
    poll(NULL, 0, 1);
    assert_int_equal(a.n_closed, 1);
}

TEST(the_loss_of_an_idle_connection_is_harmless)
{
    write_and_lose_connection(NULL);
    expect_write_at(&a);
    assert_int_equal(a.n_seen, 2);
}

TEST(the_new_leader_is_followed_when_the_old_one_hangs_up)
{
    follows(&a, a.name);
    write_and_lose_connection(b.name);
    follows(&a, b.name);
    follows(&b, b.name);
    poll(NULL, 0, HEARTBEAT_MS);
    expect_write_at(&b);
}

TEST(a_node_that_was_bootstrapped_again_is_used)
{
    belongs_to(&a, "one");
    write_and_lose_connection(NULL);
    belongs_to(&a, "two");
    expect_write_at(&a);
}

TEST(a_cluster_that_was_bootstrapped_again_is_used)
{
    belongs_to(&a, "one");
    write_and_lose_connection(b.name);
    belongs_to(&a, "two");
    belongs_to(&b, "two");
    fake_says(&a, NO_LEADER);
    expect_write_at(&b);
    assert_int_equal(client_replacements(client), 1);
}

TEST(a_node_of_another_cluster_gets_no_request)
{
    belongs_to(&a, "one");
    belongs_to(&b, "two");
    open_client(a.name, b.name);
    expect_write_at(&a);
    fake_says(&a, NO_LEADER, REPEAT);
    expect(WRITE, CLIENT_EUNAVAILABLE, "no leader");
    assert_int_equal(b.n_seen, 0);
}

/* The first address refuses, hangs up, or belongs to a web server. */
TEST(an_address_without_a_node_is_skipped_at_once)
{
    static const char *const infos[] = {"", CUT, GARBAGE};
    for (size_t i = 0; i < 3; i++) {
        client_close(client);
        strcpy(a.info, infos[i]);
        open_client(i == 0 ? refuser : a.name, b.name);
        expect_write_at(&b);
        assert_true(took_ms < TIMEOUT_MS / 10 && a.n_seen == 0);
    }
}

/* ---- Failures ---- */

TEST(a_list_of_wrong_servers_fails_at_once)
{
    strcpy(a.info, GARBAGE);
    strcpy(b.info, GARBAGE);
    open_client(a.name, b.name);
    expect(WRITE, CLIENT_EPROTOCOL, "not valid RESP");
    assert_true(took_ms < TIMEOUT_MS / 10);
}

static void expect_at_deadline(enum kind kind, int rc, const char *text)
{
    expect(kind, rc, text);
    assert_in_range(took_ms, TIMEOUT_MS, TIMEOUT_MS + 5);
}

TEST(a_dead_node_is_tried_until_the_deadline)
{
    open_client(refuser, NULL);
    expect_at_deadline(WRITE, CLIENT_EUNAVAILABLE, refuser);
}

TEST(a_write_to_a_silent_node_ends_at_the_deadline)
{
    fake_says(&a, SILENT);
    open_client(a.name, NULL);
    expect_at_deadline(WRITE, CLIENT_EUNKNOWN, "timed out");
    expect_write_at(&a); /* On a new connection: a late reply would be taken for this write's. */
    assert_int_equal(a.n_accepted, 2);
}

TEST(a_read_from_silent_nodes_ends_at_the_deadline)
{
    fake_says(&a, SILENT, REPEAT);
    fake_says(&b, SILENT, REPEAT);
    open_client(a.name, b.name);
    expect_at_deadline(READ, CLIENT_EUNAVAILABLE, "not executed within 1500 ms");
}

TEST(the_delay_of_a_job_counts_toward_its_timeout)
{
    struct client_result result;
    struct client_job job = {.args = {1, (const char *[]){"PING"}, (size_t[]){4}}, .timeout_ms = 1000, .delay_ms = 980};
    fake_says(&a, SILENT, REPEAT);
    open_client(a.name, NULL);
    int64_t start_ms = channel_now_ms();
    client_job_run(&job, client, &result);
    assert_int_equal(result.rc, CLIENT_EUNAVAILABLE);
    assert_in_range(channel_now_ms() - start_ms, 20, 25);
}

static bool has_signal_come(void)
{
    return a.n_seen > 0;
}

TEST(a_signal_that_interrupted_no_poll_ends_a_wait)
{
    fake_says(&a, SILENT);
    open_client(a.name, b.name);
    channel_on_signal(has_signal_come);
    expect(WRITE, CLIENT_EUNKNOWN, "interrupted");
    channel_on_signal(NULL);
}

TEST(a_cut_write_is_unknown)
{
    fake_says(&a, CUT);
    open_client(a.name, b.name);
    expect(WRITE, CLIENT_EUNKNOWN, "no reply arrived");
    assert_true(a.n_seen == 1 && b.n_seen == 0);
    expect(WRITE, 0, "OK");
}

TEST(half_a_reply_is_none)
{
    a.close_idle = true;
    fake_says(&a, "$5\r\nhal");
    open_client(a.name, b.name);
    expect(WRITE, CLIENT_EUNKNOWN, "closed the connection");
}

TEST(garbage_fails_only_its_own_call)
{
    fake_says(&a, GARBAGE);
    open_client(a.name, b.name);
    expect(WRITE, CLIENT_EPROTOCOL, "not valid RESP");
    expect(WRITE, 0, "OK");
}

TEST(a_dead_node_does_not_hide_a_wrong_server)
{
    strcpy(a.info, GARBAGE);
    open_client(a.name, refuser);
    expect(READ, CLIENT_EUNAVAILABLE, "not valid RESP");
}

TEST(a_dead_node_does_not_hide_a_loading_node)
{
    a.auth = "-LOADING the state\r\n";
    open_with((struct client_options){.password = "secret"}, a.name, refuser);
    expect(READ, CLIENT_EUNAVAILABLE, "LOADING the state");
}

/* ---- Credentials and other calls ---- */

TEST(credentials_are_sent)
{
    open_with((struct client_options){.user = "me", .password = "secret"}, a.name, NULL);
    expect_write_at(&a);
    assert_string_equal(a.auth_seen, "me secret ");
}

TEST(a_wrong_password_is_reported)
{
    a.auth = "-WRONGPASS no\r\n";
    open_with((struct client_options){.password = "secret"}, a.name, NULL);
    expect(WRITE, CLIENT_EDENIED, "WRONGPASS no");
    assert_int_equal(a.n_seen, 0);
}

TEST(a_large_value_travels_both_ways)
{
    static char value[8 << 20];
    struct resp_value *v = NULL;
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (char)(i * 7);
    open_client(a.name, NULL);
    assert_int_equal(client_call(client, false, 2, (const char *[]){"ECHO", value}, (size_t[]){4, sizeof value}, &v),
                     0);
    assert_int_equal(v->len, sizeof value);
    assert_memory_equal(v->bytes, value, sizeof value);
    resp_value_free(v);
}

TEST(a_pipeline_keeps_its_order)
{
    enum { N = 20000 };
    static struct client_request requests[N];
    static struct resp_value *replies[N];
    static char texts[N][16];
    static const char *argvs[N][2];
    for (int i = 0; i < N; i++) {
        snprintf(texts[i], sizeof texts[i], "%d", i);
        argvs[i][0] = "ECHO";
        argvs[i][1] = texts[i];
        requests[i] = (struct client_request){.argc = 2, .argv = argvs[i]};
    }
    fake_says(&a, NO_LEADER); /* One rejection makes the client retry all of them. */
    open_client(a.name, NULL);
    assert_int_equal(client_read_many(client, N, requests, replies), 0);
    for (int i = 0; i < N; i++) {
        assert_string_equal(replies[i]->bytes, texts[i]);
        resp_value_free(replies[i]);
    }
}

static int echo_at(int node)
{
    struct resp_value *v = NULL;
    int rc = client_call_node(client, node, 2, (const char *const[]){"ECHO", "hi"}, NULL, &v);
    if (rc == 0)
        assert_string_equal(v->bytes, "hi");
    resp_value_free(v);
    return rc;
}

TEST(a_call_goes_to_a_listed_or_added_node)
{
    follows(&a, b.name);
    open_client(a.name, refuser);
    assert_int_equal(client_node_count(client), 2);
    assert_string_equal(client_node_name(client, 1), refuser);
    assert_int_equal(echo_at(0), 0);
    assert_int_equal(echo_at(1), CLIENT_EUNAVAILABLE);
    assert_non_null(strstr(client_message(client), refuser));
    assert_int_equal(client_add_node(client, "a:"), CLIENT_EINVAL);
    assert_string_equal(client_message(client), "'a:' is not host:port");
    assert_int_equal(client_add_node(client, b.name), 0);
    assert_int_equal(echo_at(2), 0);
    assert_true(a.n_seen == 1 && b.n_seen == 1);
    for (int i = client_node_count(client); i < CLIENT_NODES_MAX; i++)
        assert_int_equal(client_add_node(client, "a:1"), 0);
    assert_int_equal(client_add_node(client, "a:1"), CLIENT_EINVAL);
    assert_string_equal(client_message(client), "more than 16 nodes are listed");
}

/* ---- Sessions ---- */

TEST(the_first_write_opens_the_session)
{
    fake_says(&a, SESSION_7);
    open_with_session(LONG_TTL_MS);
    assert_true(client_session(client) == 0 && !client_session_alive(client, 0));
    expect(WRITE, 0, "OK");
    expect(READ, 0, "OK");
    expect(WRITE, 0, "OK");
    expect_seen(&a, OPENED "ONCE 7 1 ACK 0 SET x 1|SET x 1|ONCE 7 2 ACK 1 SET x 1|");
    assert_true(client_session(client) == 7 && client_session_alive(client, 7) && !client_session_alive(client, 6));
    client_close(client);
    client = NULL;
    fake_await(&a, &a.n_seen, 5); /* The client holds nothing, so it does not wait for the reply. */
    expect_seen(&a, OPENED "ONCE 7 1 ACK 0 SET x 1|SET x 1|ONCE 7 2 ACK 1 SET x 1|SESSION CLOSE 7|");
}

TEST(a_cut_write_of_a_session_goes_to_the_next_node)
{
    fake_says(&a, SESSION_7, CUT);
    fake_says(&b, "+first\r\n");
    open_with((struct client_options){.session_ttl_ms = LONG_TTL_MS}, a.name, b.name);
    expect(WRITE, 0, "first");
    expect_seen(&b, "ONCE 7 1 ACK 0 SET x 1|");
}

TEST(an_unknown_write_of_a_session_is_retried)
{
    fake_says(&a, SESSION_7, LOST, "+first\r\n");
    open_with_session(LONG_TTL_MS);
    expect(WRITE, 0, "first");
    expect_seen(&a, OPENED "ONCE 7 1 ACK 0 SET x 1|ONCE 7 1 ACK 0 SET x 1|");
}

TEST(an_expired_session_is_replaced)
{
    fake_says(&a, SESSION_7, EXPIRED, EXPIRED, ":8\r\n");
    open_with_session(LONG_TTL_MS);
    expect(WRITE, 0, "OK");
    assert_true(client_session(client) == 8 && !client_session_alive(client, 7));
    expect_seen(&a, OPENED "ONCE 7 1 ACK 0 SET x 1|SESSION KEEPALIVE 7|" OPENED "ONCE 8 1 ACK 0 SET x 1|");
}

TEST(a_session_that_expires_under_a_write_leaves_it_unknown)
{
    fake_says(&a, SESSION_7, CUT, EXPIRED, EXPIRED);
    open_with_session(LONG_TTL_MS);
    expect(WRITE, CLIENT_EUNKNOWN, "session expired or was closed");
    assert_true(client_session(client) == 0);
}

TEST(sessions_that_expire_at_once_end_the_call)
{
    for (int i = 0; i < FAKE_SCRIPT_MAX / 3; i++)
        fake_says(&a, SESSION_7, EXPIRED, EXPIRED);
    open_with_session(LONG_TTL_MS);
    expect(WRITE, CLIENT_EPROTOCOL, "cannot open a session"); /* After the script, OPEN gets the reply OK. */
}

TEST(a_session_is_renewed_until_the_node_reports_its_end)
{
    fake_says(&a, SESSION_7);
    open_with_session(SHORT_TTL_MS);
    expect(WRITE, 0, "OK");
    poll(NULL, 0, 2 * SHORT_TTL_MS);
    assert_true(client_session_alive(client, 7));
    expect(WRITE, 0, "OK");
    fake_says(&a, EXPIRED);
    poll(NULL, 0, SHORT_TTL_MS / 2);
    assert_false(client_session_alive(client, 7));
    assert_true(client_session(client) == 7); /* The next write opens another. */
}

static int n_asked;

static bool refuse_three_times(void)
{
    return ++n_asked > 3;
}

TEST(renewals_are_skipped_while_the_condition_is_false)
{
    keepalive_renew_only_if(refuse_three_times);
    fake_says(&a, SESSION_7);
    open_with_session(SHORT_TTL_MS);
    expect(WRITE, 0, "OK");
    fake_await(&a, &a.n_seen, 3); /* The third request is a renewal. */
    assert_int_equal(n_asked, 4);
}

/* ---- Slow and silent nodes ---- */

TEST(a_silent_node_delays_the_first_request_only_briefly)
{
    strcpy(a.info, SILENT);
    open_client(a.name, b.name);
    expect_write_at(&b);
    assert_in_range(took_ms, 0, 150);
}

TEST(nodes_that_are_slow_to_shake_hands_get_one_connection_each)
{
    strcpy(a.info, SILENT);
    strcpy(b.info, SILENT);
    open_client(a.name, b.name);
    client_set_timeout(client, 0);
    expect(READ, CLIENT_EUNAVAILABLE, "timed out");
    assert_true(a.n_accepted == 1 && b.n_accepted == 1);
}

TEST(the_handshake_and_a_first_read_are_one_write)
{
    struct resp_value *v = NULL;
    follows(&a, a.name);
    open_with((struct client_options){.password = "secret", .database = "3"}, a.name, NULL);
    client_set_name(client, "me");
    assert_int_equal(client_call(client, false, 2, (const char *const[]){"GET", "x"}, NULL, &v), 0);
    assert_int_equal(a.n_reads, 1);
    resp_value_free(v);
}

TEST(a_slow_handshake_outlives_the_call_that_began_it)
{
    follows(&a, a.name);
    a.delay_ms = 400;
    open_client(a.name, NULL);
    client_set_timeout(client, 300);
    expect(READ, CLIENT_EUNAVAILABLE, "timed out");
    a.delay_ms = 0;
    expect(READ, 0, "OK");
    assert_int_equal(a.n_accepted, 1);
}

/* Opens a session at node a, and lets the client measure that node. */
static void open_with_two_nodes(unsigned ttl_ms)
{
    follows(&a, a.name);
    follows(&b, a.name);
    fake_says(&a, SESSION_7);
    open_with((struct client_options){.session_ttl_ms = ttl_ms}, a.name, b.name);
    client_set_timeout(client, 0);
    expect_write_at(&a);
}

TEST(a_slow_write_gets_a_copy_with_the_same_number)
{
    open_with_two_nodes(LONG_TTL_MS);
    fake_says(&a, SILENT);
    expect_write_at(&b);
    assert_in_range(took_ms, 100, 150);
    expect_seen(&b, "ONCE 7 2 ACK 1 SET x 1|");
}

/* Node b rejects its copy, and node a confirms the write much later. */
TEST(a_rejected_copy_does_not_end_the_first_attempt)
{
    static const char *const rejections[] = {NO_LEADER, "-ANSWERNOTKEPT too large\r\n", "-MISCONF no space\r\n"};
    open_with_two_nodes(LONG_TTL_MS);
    for (size_t i = 0; i < 3; i++) {
        b.n_script = b.at_script = 0;
        fake_says(&b, rejections[i], REPEAT);
        int n_seen = b.n_seen;
        a.delay_ms = 3000;
        expect_write_at(&a);
        assert_true(b.n_seen > n_seen);
        a.delay_ms = 0;
        poll(NULL, 0, 4 * HEARTBEAT_MS);
    }
}

TEST(a_write_with_a_silent_copy_is_unknown_if_its_session_has_ended)
{
    open_with_two_nodes(LONG_TTL_MS);
    fake_says(&a, SILENT, REPEAT);
    fake_says(&b, EXPIRED, EXPIRED);
    expect(WRITE, CLIENT_EUNKNOWN, "session expired or was closed");
}

TEST(a_write_without_a_session_gets_no_copy)
{
    open_client(a.name, b.name);
    expect_write_at(&a);
    fake_says(&a, SILENT);
    expect_at_deadline(WRITE, CLIENT_EUNKNOWN, "timed out");
    assert_int_equal(b.n_seen, 0);
}

TEST(a_blocked_request_stays_while_its_node_answers_and_then_follows_the_heartbeat)
{
    static const char *const argv[] = {"BLPOP", "x", "5"};
    struct resp_value *v = NULL;
    open_with_two_nodes(LONG_TTL_MS);
    fake_says(&a, SILENT, REPEAT);
    client_set_timeout(client, 1);
    assert_int_equal(client_call_wait(client, true, 5000, 3, argv, NULL, &v), CLIENT_EUNKNOWN);
    assert_int_equal(b.n_accepted, 0);

    client_set_timeout(client, 0);
    poll(NULL, 0, HEARTBEAT_MS);
    expect_info_at(&a);
    strcpy(a.info, SILENT);
    int64_t start_ms = channel_now_ms();
    assert_int_equal(client_call_wait(client, true, 60000, 3, argv, NULL, &v), 0);
    assert_in_range(channel_now_ms() - start_ms, 0, HEARTBEAT_MS);
    resp_value_free(v);
}

TEST(a_session_outlives_its_ttl_at_a_slow_node)
{
    open_with_two_nodes(DEFAULT_TTL_MS);
    a.delay_ms = b.delay_ms = 1200;
    for (int i = 0; i < 300; i++) {
        poll(NULL, 0, 100);
        assert_true(client_session_left_ms(client, 7) > DEFAULT_TTL_MS / 5);
    }
    a.delay_ms = b.delay_ms = 0;
}

TEST(a_lease_counts_from_its_request_and_not_from_the_handshake)
{
    a.delay_ms = 400;
    fake_says(&a, SESSION_7);
    open_with_session(LONG_TTL_MS);
    expect_write_at(&a);
    assert_true(took_ms >= 800);
    assert_in_range(channel_now_ms() - client_sent_ms(client), 400, 800);
    a.delay_ms = 0;
}

TEST(a_silent_renewal_is_repeated_on_a_second_connection_to_the_only_node)
{
    fake_says(&a, SESSION_7, "+OK\r\n", SILENT);
    open_with_session(DEFAULT_TTL_MS);
    expect_write_at(&a);
    poll(NULL, 0, DEFAULT_TTL_MS);
    assert_true(client_session_left_ms(client, 7) > DEFAULT_TTL_MS / 2);
}

TEST(an_idle_client_sends_less_than_one_command_a_second)
{
    open_with_two_nodes(DEFAULT_TTL_MS);
    poll(NULL, 0, DEFAULT_TTL_MS);
    int n_reads = a.n_reads;
    poll(NULL, 0, 30000);
    assert_in_range(a.n_reads - n_reads, 20, 29);
    assert_int_equal(a.n_accepted - a.n_closed + b.n_accepted - b.n_closed, 2);
}

/* ---- Child processes ---- */

static void expect_in_child(bool (*holds)(void))
{
    int status = 0;
    pid_t child = fork();
    if (child == 0)
        _exit(holds() ? 0 : 1);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static bool writes(void)
{
    struct resp_value *v = NULL;
    return call(WRITE, &v) == 0 && strcmp(v->bytes, "OK") == 0;
}

TEST(real_child_makes_its_own_connection)
{
    open_client(a.name, NULL);
    expect_write_at(&a);
    expect_in_child(writes);
    expect_write_at(&a);
    assert_int_equal(fake_count(&a, &a.n_accepted), 2);
    assert_int_equal(fake_count(&a, &a.n_seen), 3);
}

static bool writes_without_standard_descriptors(void)
{
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        close(fd);
    bool holds = writes();
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        holds = holds && fcntl(fd, F_GETFD) < 0;
    return holds;
}

/* Output to a closed standard descriptor must fail, instead of being sent to a node. */
TEST(real_connection_gets_no_standard_descriptor)
{
    open_client(a.name, NULL);
    expect_in_child(writes_without_standard_descriptors);
}

static bool writes_in_a_new_session(void)
{
    return !client_session_alive(client, 7) && writes() && client_session_alive(client, 8);
}

TEST(real_child_opens_its_own_session)
{
    fake_says(&a, SESSION_7, "+OK\r\n", ":8\r\n");
    open_with_session(LONG_TTL_MS);
    expect_write_at(&a);
    expect_in_child(writes_in_a_new_session);
    assert_true(client_session_alive(client, 7));
    expect_write_at(&a);
    expect_seen(&a, OPENED "ONCE 7 1 ACK 0 SET x 1|" OPENED "ONCE 8 1 ACK 0 SET x 1|ONCE 7 2 ACK 1 SET x 1|");
}

/* ---- Options and INFO's text ---- */

static void expect_nodes(const char *names, const char *want)
{
    struct client_options options = {.nodes = names};
    struct client *c = NULL;
    char got[256] = "";
    if (client_open(&options, &c) != 0)
        snprintf(got, sizeof got, "%s", client_message(c));
    for (int i = 0; i < client_node_count(c); i++)
        snprintf(got + strlen(got), sizeof got - strlen(got), "%s%s", i > 0 ? "," : "", client_node_name(c, i));
    assert_string_equal(got, want);
    client_close(c);
}

static bool guesses_nodes(const char *names)
{
    struct client *c = NULL;
    assert_int_equal(client_open(&(struct client_options){.nodes = names}, &c), 0);
    bool guesses = client_guesses_nodes(c);
    client_close(c);
    return guesses;
}

TEST_WITH(real_node_lists, NULL, NULL)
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

/* ---- The simulated process ---- */

/* Whole nodes listen through libuv, so the simulator lacks these two calls. */
WRAPPED(listen);
int __wrap_listen(int fd, int backlog)
{
    if (tcp_of(fd) == NULL)
        return __real_listen(fd, backlog);
    tcp_listen(tcp_of(fd));
    return 0;
}

WRAPPED(accept);
int __wrap_accept(int fd, __SOCKADDR_ARG ret, socklen_t *len)
{
    return tcp_of(fd) == NULL ? __real_accept(fd, ret, len) : tcp_accept(tcp_of(fd))->fd;
}

static void *run_simulated_tests(void *ret_failures)
{
    cmocka_set_test_filter("*");
    cmocka_set_skip_filter("real_*");
    *(int *)ret_failures = unit_run(setup, teardown);
    return NULL;
}

int main(void)
{
    static struct process process = {.host = PROCESS_CLIENT_HOST};
    int simulated_failures = 1; /* Remains if the tests do not end in time. */
    unsetenv("HOLDFAST_USER");
    unsetenv("HOLDFAST_PASSWORD");
    for (size_t i = 0; i < countof(attempts); i++)
        unit_add((struct CMUnitTest){attempts[i].name, check_attempt, setup, teardown, (void *)&attempts[i]});
    cmocka_set_test_filter("real_*");
    int real_failures = unit_run(setup, teardown);

    disks_init();
    testbed_begin(&(struct testbed_options){.seed = 1, .n_nodes = 1}); /* For its clock and network. */
    process_start(&process, run_simulated_tests, &simulated_failures);
    testbed_run_ms(VIRTUAL_MS_MAX);
    testbed_end();
    return real_failures + simulated_failures;
}
