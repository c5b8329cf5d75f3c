/* world.h - one run's time, chance and events: everything the simulator does happens in an event, at a moment of
 * virtual time, in an order that the seed decides. The same seed and options give the same run, event for event. */
#pragma once
#include "store/base/buf.h"

/* Chance is drawn from a stream for each noun, so that leaving out a fault does not change what the clients do. */
enum stream {
    CHANCE_PROFILE,
    CHANCE_FAULTS,
    CHANCE_NET,
    CHANCE_DISKS,
    CHANCE_NODES,
    CHANCE_CLIENTS,
    CHANCE_OPERATORS,
    CHANCE_WORKLOADS,
    CHANCE_FILES,
    CHANCE_STRANGERS,
    CHANCE_ANY,
    CHANCE_FLUSHES,
    CHANCE_TURNS,
    CHANCE_APPLY,
    CHANCE_DATABASES,
    CHANCE_HANGUPS,
    CHANCE_AHEAD,
    CHANCE_GATHER,
    CHANCE_TRANSFERS,
    CHANCE_BUDGETS,
    CHANCE_EPHEMERAL,
    CHANCE_WALL,
    CHANCE_SCENARIOS,
    CHANCE_LOGS,
    CHANCE_MEMORY,
    CHANCE_ROLLBACKS,
    CHANCE_PRIORITIES,
    CHANCE_STREAMS
};
uint64_t chance(enum stream s);
uint64_t below(enum stream s, uint64_t n);                   /* 0 .. n - 1 */
uint64_t between(enum stream s, uint64_t from, uint64_t to); /* Both included. */
bool percent(enum stream s, unsigned p);

struct event {
    uint64_t at_us, order;
    void (*run)(struct event *e); /* The event is freed after it. */
    struct event *next;           /* Of those at this moment, or free. */
    int node;                     /* Whose life it belongs to; -1: the world's. */
    unsigned life;                /* Of that node: what an earlier life waits for never comes. */
    uint64_t a, b;
    uint8_t *bytes; /* malloc'ed */
    size_t len;
};

struct world {
    uint64_t now_us, seed, digest, events;
    bool verbose;
    const char *options; /* As given on the command line, for the replay; NULL: this is not `sim`. */
};
extern struct world world;

void world_begin(uint64_t seed);
void world_end(void);
/* What an event meets when its time has come. */
enum gate { GATE_RUN, GATE_VOID, GATE_LATER /* *ret_until */ };
struct world_hooks {
    enum gate (*gate)(const struct event *e, uint64_t *ret_until);
    void (*after)(const struct event *e);
    void (*describe)(void); /* For the reader of a failing seed. */
};
void world_run(uint64_t end_us, const struct world_hooks *hooks);
/* The same, but it stops as soon as the condition holds, and returns whether it does. */
bool world_run_until(uint64_t end_us, const struct world_hooks *hooks, bool (*holds)(void));
/* An event in_us from now, of the node's present life (node -1: of the world). */
struct event *world_in(uint64_t in_us, int node, void (*run)(struct event *e));
/* The same, with the event's numbers a and b. */
struct event *world_in_with(uint64_t in_us, int node, void (*run)(struct event *e), uint64_t a, uint64_t b);

/* Tell the reader of -v. */
[[gnu::format(printf, 1, 2)]] void say(const char *format, ...);
/* Adds n to the statistic with this name, a string literal. With -v, a run ends by printing its statistics. */
void tally(const char *name, uint64_t n);
void tallies_print(void);
/* Add to the digest of the run. */
void trace(uint64_t what);
/* A promise was broken: say which and how to see it again, and end the process. */
[[noreturn, gnu::format(printf, 1, 2)]] void fail(const char *format, ...);
/* Allocation, for a program that has nothing better to do than stop. */
void *must(void *p);
/* Like vec_reserve(), but it zeroes the new items and cannot fail. */
#define must_reserve(list, cap, n) must_grow(list, cap, n, sizeof **(list))
void must_grow(void *list_address, size_t *cap, size_t n, size_t item_bytes);
