/* test_raft_link.c - links between nodes of one loop on 127.0.0.1, and between a node and sockets that misbehave. */
#include "tests/support/seed.h"
#include "raft/link/link_internal.h"
#include "raft/log/crc32c.h"
#include "tests/support/chance.h"
#include "tests/support/unit.h"
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define PATIENCE_MS 120000 /* A condition that is not met by then has failed. */
#define NODES 4
#define TEXT_BYTES 8192

static uv_loop_t *loop;
static uint64_t chance;

/* One node: its links, and what they told it. */
struct node {
    struct links *links;
    struct links_options options;
    uint64_t id, start;
    int port; /* Kept when it is opened again. */
    char listen[32];
    bool closed;
    bool refuse_all;
    bool growing; /* Numbers of a sender must grow. */
    unsigned ups, downs, losts, refusals, lines;
    unsigned code;
    char why[256];
    char text[TEXT_BYTES]; /* All log lines. */
    uint64_t frames, bytes;
    uint64_t next; /* Number expected in the next numbered frame; 0: any. */
    uint64_t last[NODES + 1];
    uint8_t kind, part_kind;
    unsigned parts; /* Times that a part of a frame came. */
    enum { STAY, CLOSE_ON_FRAME, CLOSE_ON_UP, CLOSE_ON_DOWN, FORGET_ON_FRAME } mood;
};

static struct node nodes[NODES + 1];

static void node_closed(void *ctx)
{
    struct node *n = ctx;
    n->links = NULL;
    n->closed = true;
}

static bool node_admit(void *ctx, uint64_t peer)
{
    struct node *n = ctx;
    (void)peer;
    return !n->refuse_all;
}

/* Numbered frames carry {u64 number, bytes that follow from it}. */
static void node_frame(void *ctx, uint64_t peer, uint8_t kind, const uint8_t *payload, size_t len)
{
    struct node *n = ctx;
    assert_int_equal((uintptr_t)payload % 8, 0);
    n->frames++;
    n->bytes += len;
    n->kind = kind;
    if (kind == FRAME_OWNER && len >= 8) {
        uint64_t number;
        memcpy(&number, payload, 8);
        if (n->next != 0)
            assert_int_equal(number, n->next++);
        assert_true(n->next != 0 || !n->growing || number > n->last[peer]);
        n->last[peer] = number;
        for (size_t i = 8; i < len; i++)
            if (payload[i] != (uint8_t)number)
                fail_msg("frame %llu differs at %zu", (unsigned long long)number, i);
    }
    if (n->mood == CLOSE_ON_FRAME)
        links_close(n->links, node_closed, n);
    if (n->mood == FORGET_ON_FRAME)
        links_peer(n->links, peer, NULL);
}

static void node_bytes(void *ctx, uint64_t peer, uint8_t kind)
{
    struct node *n = ctx;
    (void)peer;
    n->parts++;
    n->part_kind = kind;
}

static void node_up(void *ctx, uint64_t peer)
{
    struct node *n = ctx;
    n->ups++;
    assert_int_not_equal(links_backlog(n->links, peer), SIZE_MAX);
    if (n->mood == CLOSE_ON_UP)
        links_close(n->links, node_closed, n);
}

static void node_down(void *ctx, uint64_t peer, const char *why)
{
    struct node *n = ctx;
    n->downs++;
    assert_int_equal(links_backlog(n->links, peer), SIZE_MAX);
    snprintf(n->why, sizeof n->why, "%s", why);
    if (n->mood == CLOSE_ON_DOWN)
        links_close(n->links, node_closed, n);
}

static void node_lost(void *ctx, uint64_t peer)
{
    struct node *n = ctx;
    (void)peer;
    n->losts++;
}

static void node_refused(void *ctx, uint64_t peer, const struct frame_greeting *g)
{
    struct node *n = ctx;
    (void)peer;
    n->refusals++;
    n->code = g->code;
    snprintf(n->why, sizeof n->why, "%s", g->text);
}

static void node_log(void *ctx, enum link_level level, const char *text)
{
    struct node *n = ctx;
    size_t len = strlen(n->text);
    n->lines++;
    snprintf(n->text + len, sizeof n->text - len, "%d %s\n", (int)level, text);
}

static int node_try(struct node *n, char error[256])
{
    snprintf(n->listen, sizeof n->listen, "127.0.0.1:%d", n->port);
    n->options.loop = loop;
    n->options.listen = n->listen;
    n->options.node_id = n->id;
    n->options.start = ++n->start;
    n->options.ctx = n;
    n->options.admit = node_admit;
    n->options.on_frame = node_frame;
    n->options.on_bytes = node_bytes;
    n->options.on_up = node_up;
    n->options.on_down = node_down;
    n->options.on_lost = node_lost;
    n->options.on_refused = node_refused;
    n->options.on_log = node_log;
    n->closed = false;
    return links_open(&n->options, error, &n->links);
}

static int port_of(const struct links *l)
{
    struct sockaddr_in6 address; /* The port has the same offset for IPv4. */
    assert_int_equal(uv_tcp_getsockname(&l->listener, (struct sockaddr *)&address, &(int){sizeof address}), 0);
    return ntohs(address.sin6_port);
}

static struct node *node_open(struct node *n)
{
    char error[256] = "";
    if (node_try(n, error) != 0)
        fail_msg("%s", error);
    n->port = port_of(n->links);
    return n;
}

/* A node with short backoffs, whose handshakes never time out; tests change n->options before node_open(). */
static struct node *node_make(uint64_t id)
{
    struct node *n = &nodes[id];
    memset(n, 0, sizeof *n);
    n->id = id;
    n->options.backoff_min_ms = 2;
    n->options.backoff_max_ms = 20;
    n->options.handshake_timeout_ms = 2 * PATIENCE_MS;
    memcpy(n->options.cluster_id, "cluster-of-tests", FRAME_CLUSTER_ID_BYTES);
    return n;
}

static void peer_at_port(struct node *n, uint64_t id, int port)
{
    char address[32];
    snprintf(address, sizeof address, "127.0.0.1:%d", port);
    links_peer(n->links, id, address);
}

static void node_peer(struct node *n, struct node *to)
{
    peer_at_port(n, to->id, to->port);
}

static void node_send(struct node *n, uint64_t to, uint64_t number, size_t len)
{
    uint8_t *bytes = malloc(len + 1);
    memset(bytes, (int)(uint8_t)number, len);
    struct blob *b = blob_own(bytes, len);
    struct io_slice slice = {.blob = b, .offset = 0, .len = len};
    links_send(n->links, to, FRAME_OWNER, &number, sizeof number, &slice, 1);
    blob_unref(b);
}

static void check_patience(uint64_t since_ms, int line, const char *condition)
{
    if (uv_now(loop) < since_ms + PATIENCE_MS)
        return;
    for (int i = 1; i <= NODES; i++)
        print_error("node %d: %s", i, nodes[i].text);
    fail_msg("line %d: not so after %d ms: %s", line, PATIENCE_MS, condition);
}

/* Run the loop until the condition holds. */
#define WAIT(condition)                                                                                                \
    for (uint64_t since_ms = uv_now(loop); !(condition); uv_run(loop, UV_RUN_ONCE))                                    \
    check_patience(since_ms, __LINE__, #condition)

static void nothing(uv_timer_t *timer)
{
    (void)timer;
}

/* For conditions on raw sockets, which the loop does not know: keep it turning. */
static uv_timer_t ticker;

static int setup(void **state)
{
    (void)state;
    memset(nodes, 0, sizeof nodes);
    loop = uv_default_loop();
    uv_timer_init(loop, &ticker);
    uv_timer_start(&ticker, nothing, 1, 1);
    return 0;
}

static void node_close(struct node *n)
{
    if (n->links == NULL)
        return;
    links_close(n->links, node_closed, n);
    WAIT(n->closed);
}

/* Everything is closed, and the loop has nothing left: no handle leaked. */
static int teardown(void **state)
{
    (void)state;
    for (int i = 1; i <= NODES; i++)
        node_close(&nodes[i]);
    uv_close((uv_handle_t *)&ticker, NULL);
    while (uv_run(loop, UV_RUN_DEFAULT) != 0)
        ;
    assert_int_equal(uv_loop_close(loop), 0);
    return 0;
}

static void link_both_ways(struct node *a, struct node *b)
{
    node_peer(a, b);
    node_peer(b, a);
    WAIT(links_linked(a->links, 2) && links_linked(b->links, 1));
}

static void pair_open(struct node **ret_a, struct node **ret_b)
{
    *ret_a = node_open(node_make(1));
    *ret_b = node_open(node_make(2));
    link_both_ways(*ret_a, *ret_b);
}

/* ---- Sockets by hand ---- */

static int raw_connect(const struct node *n)
{
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons((uint16_t)n->port)};
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

static void raw_send(int fd, const void *bytes, size_t len)
{
    assert_int_equal(send(fd, bytes, len, MSG_NOSIGNAL), len);
}

static struct frame_greeting raw_hello(const struct node *to, uint64_t from, uint64_t start)
{
    struct frame_greeting g = {.kind = FRAME_HELLO,
                               .version_min = FRAME_VERSION_MIN,
                               .version_max = FRAME_VERSION_MIN,
                               .from = from,
                               .to = to->id,
                               .start = start};
    memcpy(g.cluster_id, to->options.cluster_id, sizeof g.cluster_id);
    return g;
}

static void raw_greet(int fd, const struct frame_greeting *g)
{
    uint8_t buf[FRAME_GREETING_BYTES_MAX];
    raw_send(fd, buf, frame_greeting_encode(g, buf));
}

/* Has the other end closed? What it sent before is thrown away. */
static bool raw_ended(int fd)
{
    uint8_t buf[4096];
    ssize_t n;
    while ((n = recv(fd, buf, sizeof buf, 0)) > 0)
        ;
    return n == 0 || errno == ECONNRESET;
}

static bool raw_greeted(int fd, struct frame_greeting *ret)
{
    uint8_t buf[FRAME_GREETING_BYTES_MAX];
    ssize_t n = recv(fd, buf, sizeof buf, MSG_PEEK);
    if (n <= 0)
        return false;
    long used = frame_greeting_decode(buf, (size_t)n, ret);
    assert_true(used >= 0);
    return used > 0 && recv(fd, buf, (size_t)used, 0) == used;
}

/* Connects, sends this handshake, and waits for the reply. */
static int raw_handshake(const struct node *n, struct frame_greeting hello, struct frame_greeting *ret)
{
    int fd = raw_connect(n);
    raw_greet(fd, &hello);
    WAIT(raw_greeted(fd, ret));
    return fd;
}

/* A connection that has passed the handshake as node `from`. */
static int raw_link(const struct node *n, uint64_t from, uint64_t start)
{
    struct frame_greeting answer;
    int fd = raw_handshake(n, raw_hello(n, from, start), &answer);
    assert_int_equal(answer.kind, FRAME_WELCOME);
    return fd;
}

static void raw_frame(int fd, uint8_t kind, const char *payload)
{
    size_t len = strlen(payload);
    uint8_t buf[256] = {0};
    struct frame_header h = {.len = (uint32_t)len, .kind = kind, .crc = crc32c(0, payload, len)};
    frame_header_encode(&h, buf);
    memcpy(buf + FRAME_HEADER_BYTES, payload, len);
    raw_send(fd, buf, FRAME_HEADER_BYTES + len + frame_pad(len));
}

/* A listener that stands in for node 2, and which n dials. */
static int raw_listen(struct node *n)
{
    struct sockaddr_in a = {.sin_family = AF_INET};
    socklen_t len = sizeof a;
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
    assert_int_equal(listen(fd, 8), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &len), 0);
    peer_at_port(n, 2, ntohs(a.sin_port));
    return fd;
}

static int raw_accept(int listener)
{
    int fd;
    WAIT((fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0);
    return fd;
}

/* Accepts a connection of n, and its handshake, as node `from`. */
static int raw_welcome(int listener, const struct node *n, uint64_t from, uint64_t start)
{
    struct frame_greeting hello, welcome = raw_hello(n, from, start);
    int fd = raw_accept(listener);
    WAIT(raw_greeted(fd, &hello));
    welcome.kind = FRAME_WELCOME;
    raw_greet(fd, &welcome);
    return fd;
}

/* ---- Links that work ---- */

TEST(two_nodes_link)
{
    struct node *a = node_make(1), *b = node_make(2);
    a->options.client_address = "10.0.0.1:6379";
    node_open(a);
    node_open(b);
    node_peer(a, b);
    WAIT(a->ups == 1);
    assert_false(links_linked(a->links, 2)); /* Only one way yet. */
    node_peer(b, a);
    WAIT(links_linked(a->links, 2) && links_linked(b->links, 1));
    assert_string_equal(links_peer_client_address(b->links, 1), "10.0.0.1:6379");
    assert_string_equal(links_peer_client_address(a->links, 2), "");
    assert_string_equal(links_peer_client_address(a->links, 3), "");
    assert_int_equal(links_backlog(a->links, 3), SIZE_MAX);
    assert_int_equal(links_last_heard_ms(a->links, 3), 0);
    a->next = b->next = 1;
    for (uint64_t i = 1; i <= 10; i++) {
        node_send(a, 2, i, i);
        node_send(b, 1, i, i * 1000);
    }
    WAIT(a->frames == 10 && b->frames == 10);
    assert_true(links_last_heard_ms(a->links, 2) != 0);
    assert_int_equal(a->kind, FRAME_OWNER);
    assert_int_equal(a->downs + b->downs + a->losts + b->losts, 0);
}

/* Each node is also given its own address, which it ignores. */
static void link_three(void)
{
    for (uint64_t i = 1; i <= 3; i++)
        for (uint64_t j = 1; j <= 3; j++)
            node_peer(&nodes[i], &nodes[j]);
    for (uint64_t i = 1; i <= 3; i++)
        WAIT(links_linked(nodes[i].links, i % 3 + 1) && links_linked(nodes[i].links, (i + 1) % 3 + 1));
}

TEST(three_nodes_link)
{
    for (uint64_t i = 1; i <= 3; i++)
        node_open(node_make(i));
    link_three();
    WAIT(nodes[1].ups == 2 && nodes[2].ups == 2 && nodes[3].ups == 2);
}

TEST(frames_of_all_sizes_arrive_in_order)
{
    struct node *a, *b;
    pair_open(&a, &b);
    b->next = 1;
    uint64_t number = 0;
    for (size_t len = 0; len < 5000; len += 7)
        node_send(a, 2, ++number, len);
    for (size_t len = 1; len <= 16u << 20; len = len * 3 + 1)
        node_send(a, 2, ++number, len);
    links_send(a->links, 2, FRAME_PROBE, NULL, 0, NULL, 0);
    WAIT(b->frames == number + 1);
    assert_int_equal(b->kind, FRAME_PROBE);
}

TEST(the_largest_frame_arrives)
{
    struct node *a, *b;
    pair_open(&a, &b);
    node_send(a, 2, 1, FRAME_BYTES_MAX - 8);
    node_send(a, 2, 2, 100); /* Behind it, and yet within the limit of the queue. */
    WAIT(b->frames == 2);
    assert_int_equal(b->bytes, FRAME_BYTES_MAX + 108);
    assert_int_equal(links_backlog(a->links, 2), 0);
    node_send(a, 2, 3, FRAME_BYTES_MAX - 7); /* Too large: dropped, with a line. */
    node_send(a, 2, 4, 1);
    WAIT(b->frames == 3);
    assert_non_null(strstr(a->text, "the frame is too large"));
    assert_int_equal(a->downs, 0);
}

/* Far more than socket buffers hold, of frames that each fit in a packet. */
TEST(a_flood_arrives_in_order)
{
    enum { FLOOD = 300000 };
    struct node *a, *b;
    pair_open(&a, &b);
    b->next = 1;
    for (uint64_t i = 1; i <= FLOOD; i++)
        node_send(a, 2, i, i % 64);
    WAIT(b->frames == FLOOD);
    assert_int_equal(links_backlog(a->links, 2), 0);
}

/* More buffers than one system call takes. */
TEST(frames_of_many_slices_arrive)
{
    enum { SLICES = 1000, FRAMES = 5, LEN = 1000 };
    struct node *a, *b;
    pair_open(&a, &b);
    struct io_slice slices[SLICES];
    uint8_t *bytes = malloc(LEN);
    memset(bytes, 1, LEN);
    struct blob *blob = blob_own(bytes, LEN);
    for (int i = 0; i < SLICES; i++)
        slices[i] = (struct io_slice){.blob = blob, .offset = (size_t)i % 8, .len = LEN - (size_t)i % 8};
    for (int i = 0; i < FRAMES; i++)
        links_send(a->links, 2, FRAME_OWNER, &(uint64_t){1}, 8, slices, SLICES);
    blob_unref(blob);
    WAIT(b->frames == FRAMES);
    assert_int_equal(b->bytes, FRAMES * (8 + SLICES * LEN - SLICES / 8 * 28));
}

TEST(unknown_kinds_are_skipped)
{
    struct node *a, *b;
    pair_open(&a, &b);
    unsigned lines = b->lines;
    for (int i = 0; i < 5; i++)
        links_send(a->links, 2, FRAME_OWNER - 1, "newer", 5, NULL, 0);
    node_send(a, 2, 1, 1);
    WAIT(b->frames == 1);
    assert_int_equal(b->lines, lines + 1);
    assert_non_null(strstr(b->text, "kind 31 from node 1"));
}

TEST(names_are_looked_up)
{
    struct node *a = node_make(1), *b = node_make(2);
    char address[64];
    node_open(a);
    node_open(b);
    snprintf(address, sizeof address, "localhost:%d", b->port); /* May be ::1 first, where nobody listens. */
    links_peer(a->links, 2, address);
    WAIT(a->ups == 1);
}

TEST(bad_addresses_are_told)
{
    static const char *const bad[] = {"",           "host",     "host:", ":7001", "host:port",
                                      "host:70000", "::1:7001", "[::1]", "h:0"};
    struct node *a = node_open(node_make(1));
    for (size_t i = 0; i < countof(bad); i++) {
        a->text[0] = '\0';
        links_peer(a->links, 2, bad[i]);
        if (strstr(a->text, "expected HOST:PORT") == NULL)
            fail_msg("'%s': %s", bad[i], a->text);
    }
}

/* ---- Links that break ---- */

TEST(a_peer_that_comes_back_is_linked_again)
{
    struct node *a, *b;
    pair_open(&a, &b);
    for (unsigned i = 1; i <= 5; i++) {
        node_close(b);
        WAIT(a->downs == i && a->losts == i);
        assert_false(links_linked(a->links, 2));
        node_send(a, 2, 1, 1); /* Lost without a word. */
        node_open(b);
        node_peer(b, a);
        WAIT(links_linked(a->links, 2) && links_linked(b->links, 1));
        uint64_t frames = b->frames;
        node_send(a, 2, 1, 1);
        WAIT(b->frames == frames + 1);
    }
}

/* The wait of a minute is cut short by the peer's own dial. */
TEST(signs_of_life_end_the_backoff)
{
    struct node *a = node_make(1), *b = node_make(2);
    a->options.backoff_min_ms = a->options.backoff_max_ms = 60000;
    node_open(a);
    node_open(b);
    node_close(b); /* Now its port is known and nobody listens. */
    node_peer(a, b);
    WAIT(strstr(a->text, "refused") != NULL);
    node_open(b);
    node_peer(b, a);
    WAIT(links_linked(a->links, 2) && links_linked(b->links, 1));
}

TEST(trouble_is_logged_once)
{
    struct node *a = node_open(node_make(1));
    int listener = raw_listen(a);
    for (int i = 0; i < 10; i++) {
        struct frame_greeting g;
        int fd = raw_accept(listener);
        WAIT(raw_greeted(fd, &g));
        close(fd);
    }
    int last = raw_accept(listener);
    assert_int_equal(a->lines, 1);
    assert_non_null(strstr(a->text, "link to node 2 at 127.0.0.1:"));
    assert_non_null(strstr(a->text, "closed by the peer"));
    close(last);
    close(listener);
}

TEST(a_reset_means_lost_too)
{
    struct node *a = node_open(node_make(1));
    int fd = raw_link(a, 2, 1);
    struct linger hard = {.l_onoff = 1};
    setsockopt(fd, SOL_SOCKET, SO_LINGER, &hard, sizeof hard);
    close(fd);
    WAIT(a->losts == 1);
}

TEST(a_newer_connection_replaces_the_older)
{
    struct node *a = node_open(node_make(1));
    int first = raw_link(a, 2, 7);
    raw_frame(first, FRAME_OWNER, "1");
    WAIT(a->frames == 1);
    int second = raw_link(a, 2, 7);
    WAIT(raw_ended(first));
    assert_int_equal(a->losts, 0); /* The same process dialled twice. */
    raw_frame(second, FRAME_OWNER, "2");
    WAIT(a->frames == 2);
    struct frame_greeting answer;
    int third = raw_handshake(a, raw_hello(a, 2, 8), &answer); /* Another process, on a copy of the directory. */
    assert_int_equal(answer.kind, FRAME_REFUSED);
    assert_non_null(strstr(answer.text, "is already connected from 127.0.0.1"));
    close(second);
    int fourth = raw_link(a, 2, 8); /* The one before has ended. */
    WAIT(a->losts == 1);
    close(first);
    close(third);
    close(fourth);
    WAIT(a->losts == 2);
}

/* Until the connection that there is counts as dead. */
static int raw_link_again(const struct node *n, uint64_t from, uint64_t start)
{
    for (struct frame_greeting answer;;) {
        int fd = raw_handshake(n, raw_hello(n, from, start), &answer);
        if (answer.kind == FRAME_WELCOME)
            return fd;
        close(fd);
    }
}

/* The machine lost its power: no EOF came, and the new process dials us. */
TEST(a_reborn_peer_is_dialled_again)
{
    struct node *a = node_make(1);
    a->options.lives_ms = 1; /* By then it has acknowledged nothing for long. */
    node_open(a);
    int listener = raw_listen(a);
    int old = raw_welcome(listener, a, 2, 7);
    WAIT(a->ups == 1);
    int reborn = raw_link_again(a, 2, 8);
    WAIT(a->downs == 1);
    int again = raw_accept(listener);
    assert_int_equal(a->losts, 0); /* Nothing had come from the old one. */
    close(old);
    close(reborn);
    close(again);
    close(listener);
}

/* The other way round: our dial reaches the new process before it dials us. */
TEST(an_answer_of_a_reborn_peer_means_lost)
{
    struct node *a = node_open(node_make(1));
    int old = raw_link(a, 2, 7);
    int listener = raw_listen(a);
    int fd = raw_welcome(listener, a, 2, 8);
    WAIT(raw_ended(old));
    assert_int_equal(a->ups, 1);
    assert_int_equal(a->losts, 1);
    close(old);
    close(fd);
    close(listener);
}

TEST(a_forgotten_peer_is_cut_off)
{
    struct node *a, *b;
    pair_open(&a, &b);
    a->refuse_all = true;
    links_peer(a->links, 2, NULL);
    assert_int_equal(links_backlog(a->links, 2), SIZE_MAX);
    WAIT(a->downs == 1 && b->downs == 1 && b->losts == 1);
    WAIT(b->refusals >= 3);
    assert_int_equal(b->code, FRAME_REFUSED_MEMBER);
    links_peer(a->links, 2, NULL); /* Again: nothing. */
    a->refuse_all = false;
    node_peer(a, b);
    WAIT(links_linked(a->links, 2) && links_linked(b->links, 1));
}

TEST(a_peer_can_move)
{
    struct node *a, *b;
    pair_open(&a, &b);
    struct node *c = node_make(3);
    c->options.node_id = 0;
    c->id = 2; /* The same node on another port. */
    node_open(c);
    node_peer(a, c);
    node_peer(a, c); /* The same: nothing. */
    WAIT(a->downs == 1 && a->ups == 2);
    node_send(a, 2, 1, 1);
    WAIT(c->frames == 1);
    assert_int_equal(b->frames, 0);
}

/* What it says of itself, too, may lead to another address: before anything else it is dialled there. */
static unsigned node_judge(void *ctx, const struct frame_greeting *g, char why[FRAME_GREETING_TEXT_MAX])
{
    struct node *n = ctx;
    char address[32];
    (void)why;
    snprintf(address, sizeof address, "localhost:%d", nodes[g->from].port);
    links_peer(n->links, g->from, address);
    return 0;
}

TEST(an_answer_may_lead_elsewhere)
{
    struct node *a = node_make(1), *b = node_make(2);
    a->options.judge = node_judge;
    node_open(a);
    node_open(b);
    node_peer(a, b);
    WAIT(strstr(a->text, "at localhost:") != NULL && a->ups == 1); /* node_up() looks whether that is so. */
    node_send(a, 2, 1, 1);
    WAIT(b->frames == 1);
    assert_int_equal(a->downs, 0);
}

TEST(a_silent_reader_overflows_its_queue)
{
    struct node *a = node_make(1);
    a->options.queue_bytes_max = 1u << 20;
    node_open(a);
    int listener = raw_listen(a);
    int fd = raw_welcome(listener, a, 2, 7);
    WAIT(a->ups == 1);
    while (links_backlog(a->links, 2) != SIZE_MAX) { /* Socket buffers first, then the queue. */
        node_send(a, 2, 1, 50000);
        uv_run(loop, UV_RUN_NOWAIT);
        size_t backlog = links_backlog(a->links, 2);
        assert_true(backlog == SIZE_MAX || backlog <= (1u << 20) + 51000);
    }
    WAIT(a->downs == 1);
    assert_non_null(strstr(a->why, "send queue is full"));
    close(fd);
    close(listener);
}

TEST(a_damaged_frame_cuts_the_link_only)
{
    struct node *a = node_open(node_make(1));
    for (unsigned i = 0; i < 3; i++) {
        int fd = raw_link(a, 2, 1);
        uint8_t buf[FRAME_HEADER_BYTES + 8] = {0};
        struct frame_header h = {.len = i == 0 ? FRAME_BYTES_MAX + 1 : 8, .kind = FRAME_OWNER, .crc = 1};
        raw_frame(fd, FRAME_OWNER, "sound");
        frame_header_encode(&h, buf);
        if (i == 1)
            buf[0] ^= 1;
        raw_send(fd, buf, sizeof buf);
        WAIT(raw_ended(fd));
        assert_int_equal(a->frames, i + 1);
        close(fd);
    }
    assert_non_null(strstr(a->text, "too large"));
    assert_non_null(strstr(a->text, "header is corrupt"));
    assert_non_null(strstr(a->text, "checksum mismatch"));
    assert_int_equal(a->losts, 0);
}

/* ---- Handshakes that fail ---- */

TEST(another_cluster_is_refused)
{
    struct node *a = node_make(1), *b = node_make(2);
    memcpy(b->options.cluster_id, "another cluster!", FRAME_CLUSTER_ID_BYTES);
    node_open(a);
    node_open(b);
    node_peer(a, b);
    WAIT(a->refusals >= 5);
    assert_int_equal(a->code, FRAME_REFUSED_CLUSTER);
    assert_string_equal(a->why, "node 2 belongs to another cluster; check cluster_name and members");
    assert_int_equal(a->lines, 1); /* However often it was tried. */
    assert_int_equal(a->ups + b->ups, 0);
}

TEST(another_node_is_refused)
{
    struct node *a = node_open(node_make(1)), *b = node_open(node_make(2));
    peer_at_port(a, 3, b->port);
    WAIT(a->refusals == 1);
    assert_int_equal(a->code, FRAME_REFUSED_TO);
    assert_string_equal(a->why, "this address belongs to node 2, not to node 3; check the peer addresses");
}

TEST(a_twin_is_refused)
{
    struct node *a = node_open(node_make(1));
    struct frame_greeting answer;
    int fd = raw_handshake(a, raw_hello(a, 1, 9), &answer);
    assert_int_equal(answer.kind, FRAME_REFUSED);
    assert_int_equal(answer.code, FRAME_REFUSED_SELF);
    WAIT(raw_ended(fd));
    close(fd);
}

TEST(a_newer_wire_is_refused_or_met)
{
    struct node *a = node_open(node_make(1));
    struct frame_greeting g = raw_hello(a, 2, 1), answer;
    g.version_min = FRAME_VERSION_MAX + 1;
    g.version_max = FRAME_VERSION_MAX + 2;
    int fd = raw_handshake(a, g, &answer);
    assert_int_equal(answer.kind, FRAME_REFUSED);
    assert_int_equal(answer.code, FRAME_REFUSED_VERSION);
    assert_non_null(strstr(answer.text, "no common peer protocol version"));
    WAIT(raw_ended(fd));
    close(fd);
    g.version_min = FRAME_VERSION_MIN;
    fd = raw_handshake(a, g, &answer);
    assert_int_equal(answer.kind, FRAME_WELCOME);
    assert_int_equal(answer.version_max, FRAME_VERSION_MAX);
    close(fd);
}

/* A node of the last release offers versions from 1 until it knows its cluster identity. */
TEST(an_older_wire_is_refused_or_met)
{
    struct node *a = node_open(node_make(1));
    struct frame_greeting g = raw_hello(a, 2, 1), answer;
    g.version_min = 1;
    g.version_max = FRAME_VERSION_MIN - 1;
    int fd = raw_handshake(a, g, &answer);
    assert_int_equal(answer.code, FRAME_REFUSED_VERSION);
    assert_non_null(strstr(answer.text, "one minor release at a time"));
    WAIT(raw_ended(fd));
    close(fd);
    g.version_max = FRAME_VERSION_MIN;
    fd = raw_handshake(a, g, &answer);
    assert_int_equal(answer.kind, FRAME_WELCOME);
    assert_int_equal(answer.version_max, FRAME_VERSION_MIN);
    close(fd);
}

TEST(garbage_is_cut_off)
{
    static const char garbage[] = "GET / HTTP/1.1\r\n\r\n";
    struct node *a = node_open(node_make(1));
    int one_byte = raw_connect(a), line = raw_connect(a), damaged = raw_connect(a), answer = raw_connect(a);
    raw_send(one_byte, "G", 1);
    raw_send(line, garbage, sizeof garbage);
    struct frame_greeting g = raw_hello(a, 2, 1);
    uint8_t buf[FRAME_GREETING_BYTES_MAX];
    size_t len = frame_greeting_encode(&g, buf);
    buf[33] ^= 4;
    raw_send(damaged, buf, len);
    g.kind = FRAME_WELCOME;
    raw_greet(answer, &g);
    WAIT(raw_ended(one_byte));
    WAIT(raw_ended(line));
    WAIT(raw_ended(damaged));
    WAIT(raw_ended(answer));
    assert_int_equal(a->lines, 1); /* Strangers cannot fill the log. */
    close(one_byte);
    close(line);
    close(damaged);
    close(answer);
}

TEST(silence_ends_a_handshake_in_either_direction)
{
    struct node *a = node_make(1);
    a->options.handshake_timeout_ms = 50;
    node_open(a);
    int silent = raw_connect(a), half = raw_connect(a);
    raw_send(half, "HFPEER", 6);
    WAIT(raw_ended(silent));
    WAIT(raw_ended(half));
    assert_non_null(strstr(a->text, "timed out"));
    int listener = raw_listen(a);
    WAIT(strstr(a->text, "timed out waiting for the handshake reply") != NULL);
    close(raw_accept(listener));
    close(raw_accept(listener)); /* The node dials again. */
    close(listener);
    close(silent);
    close(half);
}

/* A greeting that comes byte by byte is one all the same. */
TEST(a_slow_greeting_is_understood)
{
    struct node *a = node_open(node_make(1));
    struct frame_greeting g = raw_hello(a, 2, 1), answer;
    uint8_t buf[FRAME_GREETING_BYTES_MAX];
    size_t len = frame_greeting_encode(&g, buf);
    int fd = raw_connect(a);
    for (size_t i = 0; i < len; i++) {
        raw_send(fd, buf + i, 1);
        uv_run(loop, UV_RUN_ONCE);
    }
    WAIT(raw_greeted(fd, &answer));
    assert_int_equal(answer.kind, FRAME_WELCOME);
    close(fd);
}

/* Whoever sends a large frame over a slow line is no silent peer. */
TEST(a_part_of_a_frame_is_a_sign_of_life)
{
    static const uint8_t payload[256];
    struct frame_header h = {.len = sizeof payload, .kind = FRAME_APPEND, .crc = crc32c(0, payload, sizeof payload)};
    struct node *a = node_make(1);
    uint8_t head[FRAME_HEADER_BYTES];
    node_open(a);
    frame_header_encode(&h, head);
    int fd = raw_link(a, 2, 1);
    raw_send(fd, head, sizeof head);
    WAIT(a->parts == 1);
    assert_int_equal(a->part_kind, FRAME_APPEND);
    raw_send(fd, payload, sizeof payload / 2);
    WAIT(a->parts == 2);
    assert_int_equal(a->frames, 0);
    raw_send(fd, payload, sizeof payload / 2);
    WAIT(a->frames == 1);
    assert_int_equal(a->parts, 2);
    close(fd);
}

TEST(strangers_are_limited)
{
    struct node *a = node_make(1);
    int fds[LINKS_STRANGERS_MAX + 1];
    node_open(a);
    for (int i = 0; i <= LINKS_STRANGERS_MAX; i++)
        fds[i] = raw_connect(a);
    WAIT(raw_ended(fds[0]));
    assert_false(raw_ended(fds[LINKS_STRANGERS_MAX]));
    WAIT(strstr(a->text, "too many connections") != NULL);
    int fd = raw_link(a, 2, 1); /* A peer gets through while the idle connections are open. */
    raw_frame(fd, FRAME_OWNER, "x");
    WAIT(a->frames == 1);
    close(fd);
    for (int i = 0; i <= LINKS_STRANGERS_MAX; i++)
        close(fds[i]);
}

TEST(bad_answers_end_the_dial)
{
    struct node *a = node_open(node_make(1));
    int listener = raw_listen(a), fd = raw_accept(listener);
    raw_send(fd, "-ERR what?\r\n", 12);
    WAIT(strstr(a->text, "not from a Holdfast peer port") != NULL);
    close(fd);
    fd = raw_welcome(listener, a, 3, 1); /* Who is that? */
    WAIT(strstr(a->text, "an invalid handshake reply") != NULL);
    close(fd);
    fd = raw_welcome(listener, a, 2, 1);
    WAIT(a->ups == 1);
    raw_send(fd, "more", 4);
    WAIT(strstr(a->text, "unexpected data") != NULL);
    close(fd);
    close(listener);
}

/* ---- Opening and closing ---- */

TEST(an_address_in_use_is_told)
{
    struct node *a = node_make(1), *b = node_make(2);
    char error[256];
    node_open(a);
    b->port = a->port;
    assert_int_equal(node_try(b, error), -1);
    assert_non_null(strstr(error, "cannot listen for peers on 127.0.0.1:"));
    assert_non_null(strstr(error, "address already in use"));
    assert_null(b->links);
    struct links_options bad = a->options;
    struct links *l;
    bad.listen = "nonsense";
    assert_int_equal(links_open(&bad, error, &l), -1);
    assert_non_null(strstr(error, "nonsense"));
}

TEST(any_address_is_listened_on)
{
    struct node *a = node_make(1), *b = node_make(2);
    char error[256];
    node_open(a);
    b->options = a->options;
    b->options.ctx = b;
    b->options.node_id = 2;
    b->options.listen = ":0";
    assert_int_equal(links_open(&b->options, error, &b->links), 0);
    b->port = port_of(b->links);
    node_peer(a, b);
    WAIT(a->ups == 1);
}

TEST(callbacks_may_close)
{
    struct node *a, *b;
    pair_open(&a, &b);
    b->mood = CLOSE_ON_FRAME;
    for (uint64_t i = 1; i <= 3; i++)
        node_send(a, 2, i, 10); /* The first one ends it. */
    WAIT(b->closed && a->downs == 1);
    assert_int_equal(b->frames, 1);
    b->mood = CLOSE_ON_UP;
    node_open(b);
    node_peer(b, a);
    WAIT(b->closed);
    b->mood = STAY;
    node_open(b);
    node_peer(b, a);
    WAIT(links_linked(a->links, 2) && links_linked(b->links, 1));
    a->mood = CLOSE_ON_DOWN;
    node_close(b);
    WAIT(a->closed);
    node_open(a);
    node_open(b);
    link_both_ways(a, b);
    a->mood = STAY;
    b->mood = FORGET_ON_FRAME;
    uint64_t frames = b->frames;
    for (uint64_t i = 1; i <= 3; i++)
        node_send(a, 2, i, 10);
    WAIT(b->frames == frames + 1 && a->losts > 0);
}

/* What was queued before closing gets its try. */
TEST(the_last_words_are_sent)
{
    struct node *a, *b;
    pair_open(&a, &b);
    node_send(a, 2, 1, 100);
    node_close(a);
    WAIT(b->losts == 1);
    assert_int_equal(b->frames, 1);
}

/* ---- Chance ---- */

/* Numbers only grow, whatever happens to the connections in between. */
static void chaos_frame(struct node *n, struct node *to)
{
    static uint64_t number;
    if (n->links == NULL)
        return;
    uint64_t r = chance_draw(&chance);
    node_send(n, to->id, ++number, r % 50 == 0 ? r / 50 % 400000 : r / 50 % 300);
}

static void chaos_step(void)
{
    struct node *n = &nodes[1 + chance_draw(&chance) % 3], *to = &nodes[1 + chance_draw(&chance) % 3];
    switch (chance_draw(&chance) % 400) { /* Mostly frames. */
    case 0:
        node_close(n);
        break;
    case 1:
        if (n->links != NULL)
            links_peer(n->links, to->id, NULL);
        break;
    case 2:
        n->refuse_all = chance_draw(&chance) % 4 == 0;
        break;
    case 3 ... 19:
        if (n->links == NULL)
            node_open(n);
        node_peer(n, to);
        break;
    default:
        chaos_frame(n, to);
    }
    if (chance_draw(&chance) % 4 == 0)
        uv_run(loop, chance_draw(&chance) % 2 == 0 ? UV_RUN_NOWAIT : UV_RUN_ONCE);
}

TEST(chaos_ends_well)
{
    for (uint64_t i = 1; i <= 3; i++) {
        struct node *n = node_make(i);
        n->options.queue_bytes_max = 300000;
        n->growing = true;
        node_open(n);
    }
    for (int i = 0; i < 30000; i++)
        chaos_step();
    for (uint64_t i = 1; i <= 3; i++) {
        nodes[i].refuse_all = false;
        if (nodes[i].links == NULL)
            node_open(&nodes[i]);
    }
    link_three();
    print_message("%llu frames, %u links made\n",
                  (unsigned long long)nodes[1].frames + nodes[2].frames + nodes[3].frames,
                  nodes[1].ups + nodes[2].ups + nodes[3].ups);
}

int main(void)
{
    chance = fixture_seed() | 1;
    signal(SIGPIPE, SIG_IGN);
    return unit_run(setup, teardown);
}
