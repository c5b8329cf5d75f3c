/* settings_model.c - see settings_model.h. */
#include "tests/sim/whole/settings_model.h"
#include "node/server/dispatch/rules.h"
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings.h"
#include "store/base/minmax.h"
#include "tests/sim/checks.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include <stdio.h>
#include <stdlib.h>

constexpr int CHANGES_MAX = 2048;
constexpr uint64_t STORE_US = 1500000; /* A node with a healthy disk has stored a change after this time. */

static const struct {
    const char *name;
    long fallback, step;
} kinds[N_SETTINGS] = {
    [SETTING_HISTORY] = {"history_value_bytes", 16 << 20, -1},
    [SETTING_ARGS] = {"max_args", 65536, 1},
    [SETTING_PASSWORD] = {"requirepass", 0, 1},
};

struct change {
    int node;
    bool is_spent;      /* The log must not apply it from now on. */
    bool has_returned;  /* Its line was missing, so it applies again if the setting is unset. */
    bool is_awaited;    /* It is an edit of a node that the state knew, so the log must apply it. */
    bool is_local;      /* A node has run the command below feature level 7, */
    bool may_miss_rise; /* and did not hold the level at that time. */
    uint64_t ended_us;  /* Of a password. 0: it is or may become valid. */
    char hash[USER_HASH_CHARS + 1];
};

static struct record {
    struct change changes[CHANGES_MAX];
    int n_changes, n_unsets;
    int applied[CHANGES_MAX]; /* The numbers that the state has had, from the rise on. */
    int n_applied;
    bool was_ever_set;
} records[N_SETTINGS];

/* The least that a node must enforce. */
struct floor {
    bool is_shared;
    int at[SETTING_PASSWORD]; /* A position in `applied` if it is shared, and otherwise a number. */
};

static struct member {
    bool is_known; /* To the state. */
    bool was_merged;
    int given[N_SETTINGS], last_given[N_SETTINGS];
    int recorded_password;
    unsigned life;
    struct floor running, storing, stored;
    uint64_t storing_since_us;
} members[NODES_MAX];

static bool has_risen;

/* ---- Changes ---- */

const char *settings_model_name(enum setting s)
{
    return kinds[s].name;
}

struct setting_text settings_model_value(enum setting s, int number)
{
    struct setting_text value;
    snprintf(value.text, sizeof value.text, "%s%ld", s == SETTING_PASSWORD ? "password-" : "",
             kinds[s].fallback + number * kinds[s].step);
    return value;
}

static int number_of(enum setting s, uint64_t value)
{
    long number = ((long)value - kinds[s].fallback) * kinds[s].step;
    if (number < 0 || number > records[s].n_changes)
        fail("settings: nobody has given %s the value %llu", kinds[s].name, (unsigned long long)value);
    return (int)number;
}

int settings_model_add(enum setting s, int node)
{
    struct record *r = &records[s];
    if (++r->n_changes == CHANGES_MAX)
        fail("settings: the run is too long");
    struct change *c = &r->changes[r->n_changes];
    *c = (struct change){.node = node, .is_awaited = node != BY_COMMAND && members[node].is_known};
    password_hash(bytes_of_text(settings_model_value(s, r->n_changes).text), c->hash);
    return r->n_changes;
}

void settings_model_add_unset(enum setting s)
{
    records[s].n_unsets++;
}

void settings_model_refuse(enum setting s, int number)
{
    if (settings_model_was_applied(s, number, 0))
        fail("settings: change %d of %s is refused, but applied", number, kinds[s].name);
    records[s].changes[number].is_spent = true;
}

void settings_model_give(int node, enum setting s, int number)
{
    struct member *m = &members[node];
    if (number != 0 && m->given[s] == 0 && m->last_given[s] == number)
        records[s].changes[number].has_returned = true;
    m->given[s] = number;
    m->last_given[s] = number != 0 ? number : m->last_given[s];
}

/* ---- The log ---- */

bool settings_model_has_risen(void)
{
    return has_risen;
}

int settings_model_position(enum setting s)
{
    return records[s].n_applied;
}

/* Returns -1 if the number is not at this position or a later one. */
static int find_applied(enum setting s, int number, int from)
{
    for (int at = from; at < records[s].n_applied; at++)
        if (records[s].applied[at] == number)
            return at;
    return -1;
}

bool settings_model_was_applied(enum setting s, int number, int since_position)
{
    return find_applied(s, number, since_position) >= 0;
}

static int last_applied(enum setting s)
{
    return records[s].n_applied > 0 ? records[s].applied[records[s].n_applied - 1] : 0;
}

static int number_in(struct bytes map, struct bytes key, enum setting s)
{
    char text[CONFIG_VALUE_BYTES];
    uint64_t value = 0;
    if (!cluster_map_text(map, key, text))
        return 0;
    for (int number = 1; s == SETTING_PASSWORD && number <= records[s].n_changes; number++)
        if (strcmp(records[s].changes[number].hash, text) == 0)
            return number;
    if (!config_bytes_from_text(text, &value))
        fail("settings: the state has '%s' for %s", text, kinds[s].name);
    return number_of(s, value);
}

static int recorded_for(int node, struct bytes map, enum setting s)
{
    const char *name = s == SETTING_PASSWORD ? SETTINGS_PASSWORD : kinds[s].name;
    return number_in(map, SETTINGS_KEY("node.%d.%s", node + 1, name), s);
}

/* One entry can take the edits of several nodes, and only one of them shows. */
static void note_taken_edits(struct bytes map, enum setting s)
{
    for (int node = 0; node < n_nodes; node++)
        records[s].changes[recorded_for(node, map, s)].is_awaited = false;
}

static void spend_edits(enum setting s, int node, int up_to)
{
    for (int number = 1; number <= up_to; number++)
        records[s].changes[number].is_spent |= records[s].changes[number].node == node;
}

static void check_change(enum setting s, int number)
{
    struct record *r = &records[s];
    const struct change *c = &r->changes[number];
    if (number == 0 && r->n_unsets-- == 0)
        fail("settings: %s returns to its default, although nobody has unset it", kinds[s].name);
    if (number == 0)
        return;
    if (c->is_spent && !(c->has_returned && last_applied(s) == 0))
        fail("settings: the outdated change %d of %s overwrites change %d", number, kinds[s].name, last_applied(s));
    if (c->node != BY_COMMAND && !members[c->node].is_known && r->was_ever_set)
        fail("settings: the first value of the new node n%d changes %s", c->node + 1, kinds[s].name);
}

static void apply(struct bytes map, enum setting s, int number)
{
    struct record *r = &records[s];
    say("settings: the state has change %d of %s", number, kinds[s].name);
    if (has_risen)
        check_change(s, number);
    if (r->changes[number].node != BY_COMMAND) {
        spend_edits(s, r->changes[number].node, number);
        note_taken_edits(map, s);
    }
    r->changes[number].is_spent = true;
    if (r->n_applied == CHANGES_MAX)
        fail("settings: the run is too long");
    r->applied[r->n_applied++] = number;
}

static void follow_passwords(struct store *store, struct bytes map)
{
    struct record *r = &records[SETTING_PASSWORD];
    struct user user;
    int standing = number_in(map, bytes_of_text("value." SETTINGS_PASSWORD), SETTING_PASSWORD);
    bool has_own = store_user(store, bytes_of_text(USER_DEFAULT), &user) && !user.nopass;
    int n_valid = 0;
    for (int number = 1; number <= r->n_changes; number++) {
        struct change *c = &r->changes[number];
        bool is_valid = has_own ? user_has_hash(&user, bytes_of_text(c->hash)) : number == standing;
        bool was_applied = settings_model_was_applied(SETTING_PASSWORD, number, 0);
        if (is_valid && c->ended_us != 0)
            fail("settings: password %d is valid again", number);
        if (is_valid && !was_applied)
            apply(map, SETTING_PASSWORD, number);
        if (!is_valid && was_applied && c->ended_us == 0)
            c->ended_us = world.now_us;
        n_valid += is_valid;
    }
    if (n_valid == 0)
        fail("settings: the state has no password");
}

/* The values with which a node becomes known have had their turn. */
static void follow_member(int node, struct bytes map)
{
    struct member *m = &members[node];
    m->recorded_password = recorded_for(node, map, SETTING_PASSWORD);
    if (m->is_known || !settings_map_find(map, SETTINGS_KEY("node.%d", node + 1), nullptr))
        return;
    m->is_known = true;
    m->was_merged = !has_risen;
    for (enum setting s = 0; s < SETTING_PASSWORD; s++)
        spend_edits(s, node, recorded_for(node, map, s));
}

static void follow_entry(struct store *store)
{
    static uint64_t hash;
    struct buf map = {0};
    if (store_level(store) < LEVEL_SEVENTH || (has_risen && store_settings_hash(store) == hash))
        return;
    hash = store_settings_hash(store);
    struct bytes borrowed = store_settings(store);
    buf_append(&map, borrowed.base, borrowed.len);
    for (enum setting s = 0; s < SETTING_PASSWORD; s++) {
        int number = number_in(buf_bytes(&map), SETTINGS_KEY("value.%s", kinds[s].name), s);
        if (!has_risen || number != last_applied(s))
            apply(buf_bytes(&map), s, number);
    }
    follow_passwords(store, buf_bytes(&map));
    for (enum setting s = 0; s < N_SETTINGS; s++)
        records[s].was_ever_set |= last_applied(s) != 0;
    for (int node = 0; node < n_nodes; node++)
        follow_member(node, buf_bytes(&map));
    has_risen = true;
    buf_release(&map);
}

/* ---- Passwords ---- */

int settings_model_n_passwords(void)
{
    return records[SETTING_PASSWORD].n_changes;
}

int settings_model_password(void)
{
    return has_risen ? last_applied(SETTING_PASSWORD) : 1;
}

bool settings_model_has_ended(int password, uint64_t before_us)
{
    uint64_t ended_us = records[SETTING_PASSWORD].changes[password].ended_us;
    return ended_us != 0 && ended_us < before_us;
}

bool settings_model_is_outdated(int node)
{
    const struct member *m = &members[node];
    return m->recorded_password == m->last_given[SETTING_PASSWORD] &&
           settings_model_has_ended(m->recorded_password, world.now_us);
}

/* ---- Nodes ---- */

static const struct node *node_of(int node)
{
    return (const void *)((const char *)nodes[node].cluster - offsetof(struct node, cluster));
}

bool settings_model_is_shared_at(int node)
{
    return node_is_open(&nodes[node]) && members[node].life == nodes[node].life && members[node].running.is_shared;
}

static int enforced_by(int node, enum setting s)
{
    const struct config *config = &node_of(node)->config;
    return number_of(s, s == SETTING_HISTORY ? config->history_value_bytes : config->max_args);
}

/* A node enforces its own edit before the log has applied it. */
static bool may_preview(int node, enum setting s, int number)
{
    const struct member *m = &members[node];
    int at = find_applied(s, number, 0);
    return number != 0 && number == m->given[s] &&
           (at < 0 || at >= m->running.at[s] || records[s].changes[number].has_returned);
}

/* An edit that was on its way during the rise applies after it. A command is lost then. */
static void check_rise(int node)
{
    struct member *m = &members[node];
    for (enum setting s = 0; s < SETTING_PASSWORD; s++) {
        int number = m->running.at[s];
        const struct change *c = &records[s].changes[number];
        bool is_pending = c->node == BY_COMMAND ? c->may_miss_rise : !c->is_spent;
        if (records[s].applied[0] < number && !is_pending && (m->was_merged || node < profile.n_nodes))
            fail("settings: the rise keeps change %d of %s, although n%d had the safer change %d",
                 records[s].applied[0], kinds[s].name, node + 1, number);
    }
    m->running = (struct floor){.is_shared = true};
}

/* A command may have waited so long that the node has taken a later change meanwhile. */
static void note_local_command(int node, enum setting s, int number)
{
    struct member *m = &members[node];
    struct change *c = &records[s].changes[number];
    if (c->node != BY_COMMAND || c->is_local)
        return;
    c->is_local = true;
    c->may_miss_rise = nodes[node].level_max == LEVEL_NEWEST;
    m->running.at[s] = number;
    m->storing.at[s] = MIN(m->storing.at[s], number);
    m->stored.at[s] = MIN(m->stored.at[s], number);
}

static void raise_floor(int node, enum setting s)
{
    struct floor *floor = &members[node].running;
    int number = enforced_by(node, s);
    if (floor->is_shared && may_preview(node, s, number))
        return;
    if (!floor->is_shared)
        note_local_command(node, s, number);
    int at = floor->is_shared ? find_applied(s, number, floor->at[s]) : number;
    if (at < floor->at[s])
        fail("settings: n%d enforces change %d of %s, although change %d was established", node + 1, number,
             kinds[s].name, floor->is_shared ? records[s].applied[floor->at[s]] : floor->at[s]);
    floor->at[s] = at;
}

static void follow_storing(int node)
{
    const struct sim_node *n = &nodes[node];
    struct member *m = &members[node];
    uint64_t now_us = node_now_us(n);
    bool is_hindered = n->wounded || MAX(n->slow_until_us, n->paused_until_us) + STORE_US > world.now_us;
    if (!is_hindered && now_us < m->storing_since_us + STORE_US)
        return;
    if (!is_hindered)
        m->stored = m->storing;
    m->storing = m->running;
    m->storing_since_us = now_us;
}

void settings_model_check_node(int node)
{
    struct member *m = &members[node];
    if (!node_counts(&nodes[node]) || !node_of(node)->serves || node_of(node)->closing ||
        replica_replaces_state(nodes[node].cluster->replica) || !node_knows_users(node_of(node)))
        return;
    if (m->life != nodes[node].life) {
        m->life = nodes[node].life;
        m->running = m->storing = m->stored;
        m->storing_since_us = node_now_us(&nodes[node]);
    }
    bool is_shared = node_settings_are_shared(node_of(node));
    if (m->running.is_shared && !is_shared)
        fail("settings: n%d serves without the cluster's settings", node + 1);
    if (is_shared && !m->running.is_shared)
        check_rise(node);
    for (enum setting s = 0; s < SETTING_PASSWORD; s++)
        raise_floor(node, s);
    follow_storing(node);
}

/* It learns the settings from the first peer that it meets, which may be the one that lags most. */
void settings_model_add_node(int node)
{
    struct floor least = members[0].stored;
    for (const struct member *m = members + 1; m < members + node; m++) {
        if (m->stored.is_shared != least.is_shared)
            return;
        for (enum setting s = 0; s < SETTING_PASSWORD; s++)
            least.at[s] = MIN(least.at[s], m->stored.at[s]);
    }
    members[node].stored = least;
}

/* ---- A run ---- */

void settings_model_begin(void)
{
    settings_model_add(SETTING_PASSWORD, BY_COMMAND);
    checks_follow_entries(follow_entry);
}

static void finish_member(int node, enum setting s)
{
    int given = members[node].given[s];
    const struct change *c = &records[s].changes[given];
    if (given != 0 && c->is_awaited)
        fail("settings: the edit %d of %s on n%d is never applied", given, kinds[s].name, node + 1);
    if (has_risen && s != SETTING_PASSWORD && enforced_by(node, s) != last_applied(s))
        fail("settings: n%d enforces change %d of %s in the end, but the state has change %d", node + 1,
             enforced_by(node, s), kinds[s].name, last_applied(s));
}

void settings_model_finish(void)
{
    for (int node = 0; node < n_nodes; node++) {
        if (nodes[node].gone)
            continue;
        if (!node_counts(&nodes[node]) || !node_knows_users(node_of(node)))
            fail("settings: n%d does not serve in the end", node + 1);
        for (enum setting s = 0; s < N_SETTINGS; s++)
            finish_member(node, s);
    }
}
