/* settings_operator.c - see settings_operator.h. */
#include "tests/sim/whole/settings_operator.h"
#include "tests/sim/daemons.h"
#include "tests/sim/faults.h"
#include "tests/sim/net.h"
#include "tests/sim/profile.h"
#include "tests/sim/whole/program.h"
#include "tests/sim/whole/settings_model.h"
#include "tests/sim/words.h"
#include <fnmatch.h>
#include <stdio.h>

constexpr uint64_t FIRST_ACT_US = 1000000;
constexpr uint64_t RESTART_US_MAX = 300000;
constexpr uint64_t CUT_US = 1200000; /* Enough for a restart, a commit and a transfer. */
constexpr uint64_t POLL_US = 20000;
constexpr int JOINS_MAX = 2;
constexpr int LOSSES_MAX = 2; /* After more, a node waits long before it fetches a snapshot. */
constexpr size_t NAME_BYTES = 64;

static struct file {
    int numbers[N_SETTINGS];
    bool is_missing[N_SETTINGS];
    char line[1024];
    const char *flags[WORDS_MAX + 1];
} files[NODES_MAX];

static uint64_t cut_until_us;

/* ---- Edits ---- */

static void write_file(int node)
{
    struct file *f = &files[node];
    int len = sprintf(f->line, "--join-token token-of-the-simulator");
    for (enum setting s = 0; s < N_SETTINGS; s++) {
        int number = f->is_missing[s] ? 0 : f->numbers[s];
        settings_model_give(node, s, number);
        if (number != 0)
            len += sprintf(f->line + len, " --%s %s", settings_model_name(s), settings_model_value(s, number).text);
    }
    for (char *at = f->line; (at = strchr(at, '_')) != nullptr;)
        *at = '-';
    say("settings: n%d has %s", node + 1, f->line);
    if (node >= profile.n_nodes)
        sprintf(f->line + len, " --node-id %d --join %s,%s", node + 1, program_node(0), program_node(1));
    f->flags[words_split(f->line, f->flags)] = nullptr;
    daemon_set_flags(&nodes[node], f->flags);
}

/* A file that has missed a change gets the present password, or a former one late. */
static int choose_password(int node)
{
    int former = (int)between(CHANCE_OPERATORS, 1, (uint64_t)settings_model_n_passwords());
    if (!settings_model_is_outdated(node) || percent(CHANCE_OPERATORS, 30))
        return settings_model_add(SETTING_PASSWORD, node);
    return settings_model_has_ended(former, world.now_us) ? former : settings_model_password();
}

/* Below feature level 7, an edited password applies to one node only. */
static void edit_line(int node, enum setting s)
{
    struct file *f = &files[node];
    bool keeps_value = percent(CHANCE_OPERATORS, f->is_missing[s] ? 70 : 25);
    if (s == SETTING_PASSWORD && !settings_model_has_risen())
        keeps_value = true;
    f->is_missing[s] = keeps_value && !f->is_missing[s];
    if (!keeps_value)
        f->numbers[s] = s == SETTING_PASSWORD ? choose_password(node) : settings_model_add(s, node);
}

static void edit(int node, enum node_end how)
{
    node_stop(node, how, 1000 + below(CHANCE_OPERATORS, RESTART_US_MAX));
    for (enum setting s = 0; s < N_SETTINGS; s++)
        if (percent(CHANCE_OPERATORS, 60))
            edit_line(node, s);
    write_file(node);
}

static void heal(struct event *)
{
    net_heal();
}

/* Waits until the log has applied the edit e->b, and makes node e->a the leader. */
static void transfer_leadership(struct event *e)
{
    int leader = nodes_leader();
    if (!program_has_faults() || world.now_us >= cut_until_us || leader == (int)e->a)
        return;
    if (leader >= 0 && settings_model_was_applied(SETTING_ARGS, (int)e->b, 0))
        daemon_transfer(&nodes[leader], e->a + 1);
    world_in_with(POLL_US, -1, transfer_leadership, e->a, e->b);
}

/* Another node misses the restart, and becomes the leader with the report from before it. */
static void edit_unnoticed(int node)
{
    int other = (node + 1) % n_nodes;
    other = other == nodes_leader() ? (node + 2) % n_nodes : other;
    net_cut(node, other);
    net_cut(other, node);
    node_stop(node, NODE_LOST_POWER, 1000);
    files[node].numbers[SETTING_ARGS] = settings_model_add(SETTING_ARGS, node);
    files[node].is_missing[SETTING_ARGS] = false;
    write_file(node);
    cut_until_us = world.now_us + CUT_US;
    world_in_with(POLL_US, -1, transfer_leadership, (uint64_t)other, (uint64_t)files[node].numbers[SETTING_ARGS]);
    world_in(CUT_US, -1, heal);
}

bool settings_operator_owns_password(void)
{
    return world.seed % 4 == 0;
}

/* Another node is cut off meanwhile, and its clients wait with the former password. */
static void replace_password(int node)
{
    int other = (node + 1) % n_nodes;
    for (int k = 0; k < n_nodes; k++) {
        net_cut(other, k);
        net_cut(k, other);
    }
    node_stop(node, NODE_KILLED, 1000);
    files[node].numbers[SETTING_PASSWORD] = settings_model_add(SETTING_PASSWORD, node);
    files[node].is_missing[SETTING_PASSWORD] = false;
    write_file(node);
    world_in(CUT_US, -1, heal);
}

/* ---- Lost states ---- */

static void find_state_file(void *ret, const char *name)
{
    if (fnmatch("state.db*", name, 0) == 0 || fnmatch("run-*", name, 0) == 0)
        snprintf(ret, NAME_BYTES, "%s", name);
}

/* Only one node of a run loses its state, so the others can always send it a snapshot. */
static void lose_state(void)
{
    static int n_losses;
    struct sim_node *n = &nodes[world.seed % (uint64_t)profile.n_nodes];
    if (n_losses++ >= LOSSES_MAX)
        return;
    node_stop(n->index, NODE_KILLED, 1000 + below(CHANCE_OPERATORS, RESTART_US_MAX));
    say("settings: n%d loses its state", n->index + 1);
    n->is_tampered = true;
    for (;;) {
        char name[NAME_BYTES] = "";
        fakedisk_names(n->disk, find_state_file, name);
        if (name[0] == '\0')
            return;
        fakedisk_remove(n->disk, name);
    }
}

/* ---- New nodes ---- */

static void draw_first_values(int node)
{
    for (enum setting s = 0; s < SETTING_PASSWORD; s++)
        files[node].numbers[s] = percent(CHANCE_OPERATORS, 50) ? settings_model_add(s, node) : 0;
}

/* IDs are given in order, so the previous node must have joined. */
static bool can_add_node(void)
{
    return n_nodes < profile.n_nodes + JOINS_MAX && node_is_open(&nodes[n_nodes - 1]);
}

/* Its file has no password, or the first one, which may have ended long ago. */
static void add_node(void)
{
    int node = n_nodes;
    nodes_extend(node);
    nodes[node].gone = false;
    settings_model_add_node(node);
    draw_first_values(node);
    files[node].numbers[SETTING_PASSWORD] = percent(CHANCE_OPERATORS, 50);
    write_file(node);
    node_start(node);
}

/* ---- A run ---- */

static void act(struct event *e)
{
    if (!program_has_faults() || faults_forbid_crashes())
        return;
    int node = (int)below(CHANCE_OPERATORS, (uint64_t)n_nodes);
    uint64_t what = below(CHANCE_OPERATORS, 100);
    if (what < 12 && can_add_node())
        add_node();
    else if (what < 30)
        lose_state();
    else if (what < 50)
        edit_unnoticed(node);
    else if (what < 85 && settings_operator_owns_password() && settings_model_has_risen())
        replace_password(node);
    else
        edit(node, what < 75 ? NODE_KILLED : NODE_LOST_POWER);
    world_in(between(CHANCE_OPERATORS, e->a / 4, e->a), -1, act)->a = e->a;
}

void settings_operator_begin(void)
{
    for (int node = 0; node < profile.n_nodes; node++) {
        draw_first_values(node);
        files[node].numbers[SETTING_PASSWORD] = 1;
        write_file(node);
    }
    profile.minority_stays_down = false; /* The majority might include the node without a state. */
    world_in(FIRST_ACT_US, -1, act)->a = between(CHANCE_OPERATORS, 500000, 3000000);
}
