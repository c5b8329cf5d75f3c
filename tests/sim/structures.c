/* structures.c - a check must not change the course of a run. It draws no random numbers, and it skips a store if reading
 * all rows would have an effect. The pause after a check grows with the size of what was checked. */
#include "tests/sim/structures.h"
#include "store/store_internal.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/profile.h"

#define LOG_PAUSE_EVENTS 16
#define LOG_ENTRIES_AN_EVENT 2
#define STORE_PAUSE_EVENTS 200
#define STORE_EVENTS_A_ROW 4
#define STORE_EVENTS_A_PART 60

static struct {
    uint64_t log_event[NODES_MAX], store_event; /* The next check is due at this count of events. */
} next;

static void report(int i, const char *violated)
{
    if (violated != NULL)
        fail("n%d violates the invariant \"%s\"", i + 1, violated);
}

static void check_log(int i)
{
    const struct log *log = peek_log(nodes[i].cluster->replica);
    report(i, log_check_invariants(log));
    next.log_event[i] = world.events + LOG_PAUSE_EVENTS + (log_last(log) + 1 - log_first(log)) / LOG_ENTRIES_AN_EVENT;
}

static void check_store(int i)
{
    struct store *s = nodes[i].cluster->store;
    uint64_t read_us = nodes[i].read_us;
    nodes[i].read_us = 0; /* The check takes no time. */
    report(i, store_check_invariants(s));
    nodes[i].read_us = read_us;
    next.store_event = world.events + STORE_PAUSE_EVENTS;
    for (enum space space = 0; space < SPACE_N; space++)
        next.store_event += rows_total(s->rows, space).count *
                            (space == SPACE_PARTS || space == SPACE_JOBS ? STORE_EVENTS_A_PART : STORE_EVENTS_A_ROW);
}

static bool has_intact_store(const struct sim_node *n)
{
    return !n->may_heal && !n->is_tampered && n->cluster->store->fatal == 0;
}

/* Rows from runs would enter the row cache. Pages from the file would enter SQLite's cache, and hide their loss. */
static bool reading_has_effect(const struct rows *rows)
{
    for (enum space space = 0; profile.pages_lost && space < SPACE_N; space++)
        if (!rows_all_read(rows, space))
            return true;
    return rows_recalls(rows);
}

void structures_begin(void)
{
    memset(&next, 0, sizeof next);
}

void structures_sample(int i)
{
    if (world.events >= next.log_event[i])
        check_log(i);
    if (world.events >= next.store_event && has_intact_store(&nodes[i]) &&
        !reading_has_effect(nodes[i].cluster->store->rows))
        check_store(i);
}

void structures_finish(void)
{
    for (int i = 0; i < n_nodes; i++) {
        if (!node_counts(&nodes[i]))
            continue;
        check_log(i);
        if (has_intact_store(&nodes[i]))
            check_store(i);
    }
}
