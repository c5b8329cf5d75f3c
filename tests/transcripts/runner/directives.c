/* directives.c - see directives.h. */
#include "tests/transcripts/runner/directives.h"
#include "tests/sim/net.h"
#include "tests/sim/os/process.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/testbed.h"
#include "tests/sim/wall.h"
#include "tests/transcripts/runner/connections.h"
#include "tests/transcripts/runner/files.h"
#include "tests/transcripts/runner/pattern.h"
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define SETTLE_MS 5 /* After each step, so that its effects on other connections are printed with it. */
#define FOUNDERS_MAX 7
#define FOREVER_US (UINT64_MAX / 4)

static uint64_t seed;
static bool has_cluster;
static size_t log_shown[NODES_MAX];
static const char *flags_of[NODES_MAX + 1][DAEMON_FLAGS_MAX + 1]; /* The last are those of all nodes. */

/* ---- Arguments ---- */

static const char *argument(struct words args, size_t i, const char *what)
{
    if (i >= args.n)
        step_fail("%s is missing", what);
    return args.at[i].text;
}

static long number_in(const char *text, long most, const char *what)
{
    char *end;
    long n = strtol(text, &end, 10);
    if (*end != '\0' || n < 1 || n > most)
        step_fail("expected %s from 1 to %ld, but found '%s'", what, most, text);
    return n;
}

static int64_t duration_ms(const char *text)
{
    static const struct {
        const char *name;
        int64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
    char *unit;
    int64_t n = strtoll(text, &unit, 10);
    for (size_t i = 0; unit != text && i < countof(units); i++)
        if (strcmp(unit, units[i].name) == 0)
            return n * units[i].ms;
    step_fail("expected a duration in ms, s, m, h or d, such as 5s, but found '%s'", text);
}

int directives_find_node(const char *name)
{
    bool is_leader = strcmp(name, "leader") == 0;
    if (!is_leader && strcmp(name, "follower") != 0)
        return (int)number_in(name, n_nodes, "'leader', 'follower' or a node") - 1;
    int leader = testbed_leader();
    for (int i = 0; leader >= 0 && i < n_nodes; i++)
        if (is_leader ? i == leader : i != leader && nodes[i].up && nodes[i].paused_until_us <= world.now_us)
            return i;
    step_fail("the cluster has no %s", name);
}

static struct sim_node *node_argument(struct words args, size_t i)
{
    return &nodes[directives_find_node(argument(args, i, "a node"))];
}

/* All names are resolved before the first action. */
static void for_nodes(struct words args, void (*act)(struct sim_node *n))
{
    bool is_named[NODES_MAX] = {false}, is_all = strcmp(argument(args, 0, "a node"), "all") == 0;
    for (size_t i = 0; i < args.n && !is_all; i++)
        is_named[node_argument(args, i)->index] = true;
    for (int i = 0; i < n_nodes; i++) {
        if (is_named[i] && !nodes[i].up)
            step_fail("node %d is not running", i + 1);
        if (nodes[i].up && (is_all || is_named[i]))
            act(&nodes[i]);
    }
}

static const char *const *keep_flags(int owner, struct words args)
{
    const char **flags = flags_of[owner];
    if (args.n > DAEMON_FLAGS_MAX)
        step_fail("there are more than %d flags and values", DAEMON_FLAGS_MAX);
    for (size_t i = 0; i < DAEMON_FLAGS_MAX; i++) {
        free((void *)(uintptr_t)flags[i]);
        flags[i] = i < args.n ? must(strdup(args.at[i].text)) : NULL;
    }
    return flags;
}

/* ---- Processes ---- */

static void print_exit(struct sim_node *n, int status, const char *why)
{
    (void)why;
    if (status == DAEMON_RESTARTS)
        step_print("node %d restarts\n", n->index + 1);
    else
        step_print("node %d exits with status %d\n", n->index + 1, status);
}

static void run_cluster(struct words args)
{
    int n = (int)number_in(argument(args, 0, "the number of nodes"), FOUNDERS_MAX, "a number of nodes");
    if (has_cluster)
        step_fail("a case has only one cluster");
    has_cluster = true;
    testbed_begin(&(struct testbed_options){seed, n, keep_flags(NODES_MAX, words_from(args, 1)), print_exit});
}

static void run_start(struct words args)
{
    int i = (int)number_in(argument(args, 0, "a node"), NODES_MAX, "a node") - 1;
    if (i < n_nodes && nodes[i].up)
        step_fail("node %d is running already", i + 1);
    if (!testbed_start(i, keep_flags(i, words_from(args, 1))))
        step_print("node %d is still starting\n", i + 1);
}

static void kill_node(struct sim_node *n)
{
    node_stop(n->index, NODE_KILLED, 0);
}

static void cut_power_of(struct sim_node *n)
{
    node_stop(n->index, NODE_LOST_POWER, 0);
}

static bool is_down(void *n)
{
    return !((struct sim_node *)n)->up;
}

static void stop_node(struct sim_node *n)
{
    daemon_terminate(n);
    testbed_run_until(is_down, n);
}

static void pause_node(struct sim_node *n)
{
    node_pause(n->index, FOREVER_US);
}

static void resume_node(struct sim_node *n)
{
    n->paused_until_us = 0;
}

static void run_wipe(struct words args)
{
    node_change_disk(node_argument(args, 0)->index, fakedisk_new(seed), "gets an empty disk");
}

static void run_elect(struct words args)
{
    if (!testbed_elect(node_argument(args, 0)->index))
        step_fail("the node has not become the leader");
}

/* ---- The network, disks and clocks ---- */

static void run_partition(struct words args)
{
    int side_of[NODES_MAX] = {0}, side = 1; /* The nodes that are not named form one more side. */
    argument(args, 0, "a node");
    for (size_t i = 0; i < args.n; i++)
        if (word_is(&args.at[i], "|"))
            side++;
        else
            side_of[node_argument(args, i)->index] = side;
    int n_cuts = 0;
    net_heal();
    for (int i = 0; i < n_nodes; i++) {
        for (int k = 0; k < n_nodes; k++) {
            n_cuts += side_of[i] != side_of[k];
            if (side_of[i] != side_of[k])
                net_cut(i, k);
        }
    }
    if (n_cuts == 0)
        step_fail("all nodes are on one side; separate the sides with |, as in 'partition 1 | 2 3'");
}

static void run_cut(struct words args)
{
    int from = node_argument(args, 0)->index;
    net_cut(from, node_argument(args, 1)->index);
}

static void run_reset(struct words args)
{
    int one = node_argument(args, 0)->index;
    tcp_reset_between(one, node_argument(args, 1)->index);
}

static void run_delay(struct words args)
{
    int from = node_argument(args, 0)->index;
    net_slow(from, node_argument(args, 1)->index, (uint64_t)llabs(duration_ms(argument(args, 2, "a duration"))) * 1000);
}

static void run_heal(struct words args)
{
    (void)args;
    net_heal();
}

static void run_disk(struct words args)
{
    struct sim_node *n = node_argument(args, 0);
    const char *how =
        argument(args, 1, "'hangs', 'flush-hangs', 'slow', 'free', 'full', 'cow-full', 'fails' or 'works'");
    if (strcmp(how, "hangs") == 0 || strcmp(how, "flush-hangs") == 0) {
        n->disk_hangs = true;
        n->only_flushes_hang = strcmp(how, "hangs") != 0;
    } else if (strcmp(how, "slow") == 0) {
        n->sync_us = (uint64_t)llabs(duration_ms(argument(args, 2, "the duration of an fsync"))) * 1000;
    } else if (strcmp(how, "free") == 0) {
        long bytes = number_in(argument(args, 2, "the free space"), INT32_MAX, "a number of bytes");
        fakedisk_room(n->disk, fakedisk_used(n->disk) + (uint64_t)bytes);
    } else if (strcmp(how, "full") == 0 || strcmp(how, "cow-full") == 0) {
        fakedisk_copy_on_write(n->disk, strcmp(how, "full") != 0);
        fakedisk_room(n->disk, fakedisk_used(n->disk));
    } else if (strcmp(how, "fails") == 0) {
        fakedisk_fail_at(n->disk, fakedisk_calls(n->disk), FAKEDISK_SYNC);
    } else if (strcmp(how, "works") == 0) {
        fakedisk_room(n->disk, UINT64_MAX);
        fakedisk_fail_at(n->disk, UINT64_MAX, FAKEDISK_ERROR);
        process_wake(&n->disk_hangs);
        n->disk_hangs = false;
        n->sync_us = 0;
    } else {
        step_fail(
            "expected 'hangs', 'flush-hangs', 'slow', 'free', 'full', 'cow-full', 'fails' or 'works', but found '%s'",
            how);
    }
    n->wounded = strcmp(how, "works") != 0;
}

static void run_stderr(struct words args)
{
    struct sim_node *n = node_argument(args, 0);
    const char *how = argument(args, 1, "'blocks' or 'works'");
    if (strcmp(how, "blocks") != 0 && strcmp(how, "works") != 0)
        step_fail("expected 'blocks' or 'works', but found '%s'", how);
    n->log_blocks_until_us = strcmp(how, "blocks") == 0 ? UINT64_MAX : 0;
}

static void run_advance(struct words args)
{
    int64_t ms = duration_ms(argument(args, 0, "a duration"));
    if (ms < 0)
        step_fail("time cannot go back; use wall-clock to step a node's clock");
    testbed_run_ms((uint64_t)ms);
}

static void run_wall_clock(struct words args)
{
    int64_t ms = duration_ms(argument(args, 1, "a duration"));
    for (int i = 0; i < NODES_MAX; i++)
        if (word_is(&args.at[0], "all") || i == node_argument(args, 0)->index)
            wall_step(i, ms);
}

/* ---- Waiting and looking ---- */

static void run_await(struct words args)
{
    if (strcmp(argument(args, 0, "'leader' or a connection"), "leader") != 0)
        connections_await(args);
    else if (!testbed_await_agreement())
        step_print("(no leader)\n");
}

static void run_log(struct words args)
{
    const struct sim_node *n = node_argument(args, 0);
    const char *wanted = argument(args, 1, "the text to look for");
    struct bytes log = daemon_log(n);
    for (size_t *at = &log_shown[n->index], len; *at < log.len; *at += len) {
        const char *line = (const char *)log.base + *at;
        len = (size_t)((const char *)memchr(line, '\n', log.len - *at) + 1 - line);
        if (memmem(line, len, wanted, strlen(wanted)) != NULL)
            step_print("%.*s", (int)len, line);
    }
}

static const struct directive {
    const char *name;
    size_t n_args_max;
    void (*run)(struct words args);
    void (*act)(struct sim_node *n); /* Instead of run(): for each node that the arguments name. */
} directives[] = {
    {"cluster", SIZE_MAX, run_cluster},
    {"start", SIZE_MAX, run_start},
    {"stop", SIZE_MAX, .act = stop_node},
    {"sigterm", SIZE_MAX, .act = daemon_terminate},
    {"kill", SIZE_MAX, .act = kill_node},
    {"power-cut", SIZE_MAX, .act = cut_power_of},
    {"pause", SIZE_MAX, .act = pause_node},
    {"resume", SIZE_MAX, .act = resume_node},
    {"wipe", 1, run_wipe},
    {"elect", 1, run_elect},
    {"partition", SIZE_MAX, run_partition},
    {"cut", 2, run_cut},
    {"reset", 2, run_reset},
    {"delay", 3, run_delay},
    {"heal", 0, run_heal},
    {"disk", 3, run_disk},
    {"stderr", 2, run_stderr},
    {"files", 2, files_list},
    {"remove", 2, files_remove},
    {"corrupt", 3, files_corrupt},
    {"save-disk", 1, files_save_disk},
    {"restore-disk", 1, files_restore_disk},
    {"advance", 1, run_advance},
    {"wall-clock", 2, run_wall_clock},
    {"await", SIZE_MAX, run_await},
    {"log", 2, run_log},
    {"close", 1, connections_close},
    {"half-close", 1, connections_half_close},
    {"stop-reading", 1, connections_stop_reading},
    {"resume-reading", 1, connections_resume_reading},
    {NULL},
};

/* ---- A step ---- */

static void run_words(struct words words)
{
    const char *name = argument(words, 0, "a step");
    const struct directive *d = directives;
    while (d->name != NULL && strcmp(d->name, name) != 0)
        d++;
    if (!has_cluster && d->run != run_cluster)
        step_fail("a case begins with 'cluster N'");
    if (words.at[0].len > 0 && name[words.at[0].len - 1] == '>')
        connections_request(words);
    else if (d->name == NULL)
        step_fail("unknown step '%s'; a request looks like 'a> GET key'", name);
    else if (words.n - 1 > d->n_args_max)
        step_fail("'%s' takes at most %zu arguments", name, d->n_args_max);
    else if (d->act != NULL)
        for_nodes(words_from(words, 1), d->act);
    else
        d->run(words_from(words, 1));
}

static void run_once(const char *line, uint64_t settle_ms)
{
    struct words words = words_parse(line);
    run_words(words);
    words_free(words);
    testbed_run_ms(settle_ms);
    connections_show_arrivals();
}

/* The output of an earlier round is kept only if it contains an error. */
static void repeat(long n, const char *line)
{
    for (long i = 1; i <= n; i++) {
        char number[24];
        size_t len = step.output.len;
        snprintf(number, sizeof number, "%ld", i);
        variable_set(bytes_of_text("i"), bytes_of_text(number));
        run_once(line, i == n ? SETTLE_MS : 0);
        if (i < n && step.output.len > len &&
            memmem(step.output.text + len, step.output.len - len, "(error)", 7) == NULL)
            step.output.len = len;
    }
}

void directives_run(const char *line)
{
    long n = 0;
    int len = 0;
    if (sscanf(line, "repeat %ld %n", &n, &len) == 1 && n > 0)
        repeat(n, line + len);
    else
        run_once(line, SETTLE_MS);
}

void directives_begin(uint64_t first_seed)
{
    seed = first_seed;
}

void directives_end(void)
{
    if (!has_cluster)
        step_fail("the case has no steps");
    files_end();
    testbed_end();
}
