/* world.c - a heap of events ordered by time, then by the order in which they were made. Those that are made for the
 * present moment, nearly half of all, are in order anyway and wait in a queue beside it. */
#include "tests/sim/world.h"
#include "tests/sim/nodes.h"
#include "tests/support/chance.h"
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WORLD_BEGINS_US 1000000
#define INSTANT_EVENTS_MAX 100000 /* At one moment. */
#define TALLIES_MAX 128

struct world world;
static uint64_t streams[CHANCE_STREAMS];
/* What is compared stands in the heap itself, side by side. */
struct place {
    uint64_t at_us, order;
    struct event *e;
};
static struct place *heap;
static size_t heap_n, heap_cap;
static struct event *at_once, **at_once_end = &at_once;
static uint64_t next_order;
static struct event *spare; /* Events to be used again. */
static const struct world_hooks *hooks_now;
static uint64_t instant_us, same_instant; /* How many events there were at the last moment. */
static struct tally {
    const char *name;
    uint64_t n;
} tallies[TALLIES_MAX];
static size_t n_tallies;

void *must(void *p)
{
    if (p == NULL)
        abort();
    return p;
}

void must_grow(void *list_address, size_t *cap, size_t n, size_t item_bytes)
{
    size_t old_cap = *cap;
    if (n <= old_cap)
        return;
    must(vec_grow(list_address, cap, n, item_bytes) ? cap : NULL);
    memset(*(char **)list_address + old_cap * item_bytes, 0, (*cap - old_cap) * item_bytes);
}

/* ---- Chance: splitmix64 ---- */

uint64_t chance(enum stream s)
{
    return chance_draw(&streams[s]);
}

uint64_t below(enum stream s, uint64_t n)
{
    return (chance(s) >> 16) % n;
}

uint64_t between(enum stream s, uint64_t from, uint64_t to)
{
    return from + below(s, to - from + 1);
}

bool percent(enum stream s, unsigned p)
{
    return below(s, 100) < p;
}

/* ---- Telling ---- */

void say(const char *format, ...)
{
    if (!world.verbose)
        return;
    va_list args;
    va_start(args, format);
    printf("%11.3f  ", (double)world.now_us / 1e3);
    vprintf(format, args);
    putchar('\n');
    va_end(args);
}

void tally(const char *name, uint64_t n)
{
    size_t i = 0;
    if (!world.verbose)
        return;
    while (i < n_tallies && strcmp(tallies[i].name, name) < 0)
        i++;
    if (i == n_tallies || strcmp(tallies[i].name, name) != 0) {
        assert(n_tallies < TALLIES_MAX);
        memmove(&tallies[i + 1], &tallies[i], (n_tallies++ - i) * sizeof *tallies);
        tallies[i] = (struct tally){name, 0};
    }
    tallies[i].n += n;
}

void tallies_print(void)
{
    for (size_t i = 0; i < n_tallies; i++)
        printf("  %s: %llu\n", tallies[i].name, (unsigned long long)tallies[i].n);
}

void trace(uint64_t what)
{
    world.digest = (world.digest ^ what) * 0x100000001b3u;
    world.digest ^= world.digest >> 29;
}

void fail(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (hooks_now != NULL)
        hooks_now->describe();
    printf("FAILED at %.3f ms, seed %llu: ", (double)world.now_us / 1e3, (unsigned long long)world.seed);
    vprintf(format, args);
    putchar('\n');
    if (world.options != NULL)
        printf("replay: sim %llu 1 -v%s\n", (unsigned long long)world.seed, world.options);
    va_end(args);
    fflush(stdout);
    _Exit(1);
}

/* ---- Events ---- */

static bool before(const struct place *a, const struct place *b)
{
    return a->at_us < b->at_us || (a->at_us == b->at_us && a->order < b->order);
}

static void push(struct event *e)
{
    must_reserve(&heap, &heap_cap, heap_n + 1);
    const struct place new = {e->at_us, e->order, e};
    size_t i = heap_n++;
    for (; i > 0 && before(&new, &heap[(i - 1) / 2]); i = (i - 1) / 2)
        heap[i] = heap[(i - 1) / 2];
    heap[i] = new;
}

static struct event *pop_heap(void)
{
    struct event *top = heap[0].e;
    const struct place last = heap[--heap_n];
    size_t i = 0;
    for (size_t k; (k = 2 * i + 1) < heap_n; i = k) {
        if (k + 1 < heap_n && before(&heap[k + 1], &heap[k]))
            k++;
        if (!before(&heap[k], &last))
            break;
        heap[i] = heap[k];
    }
    if (heap_n > 0)
        heap[i] = last;
    return top;
}

/* The next event before end_us; NULL: there is none. */
static struct event *pop(uint64_t end_us)
{
    struct event *e = at_once;
    const struct place first = {e != NULL ? e->at_us : end_us, e != NULL ? e->order : 0, e};
    if (heap_n > 0 && before(&heap[0], &first))
        return pop_heap();
    if (e == NULL || e->at_us >= end_us)
        return NULL;
    at_once = e->next;
    if (at_once == NULL)
        at_once_end = &at_once;
    return e;
}

static void event_free(struct event *e)
{
    free(e->bytes);
    e->next = spare;
    spare = e;
}

static struct event *event_new(void)
{
    struct event *e = spare;
    if (e == NULL)
        return must(calloc(1, sizeof *e));
    spare = e->next;
    *e = (struct event){0};
    return e;
}

struct event *world_in(uint64_t in_us, int node, void (*run)(struct event *e))
{
    struct event *e = event_new();
    e->at_us = world.now_us + in_us;
    e->order = next_order++;
    e->run = run;
    e->node = node;
    e->life = node >= 0 ? nodes[node].life : 0;
    if (in_us > 0) {
        push(e);
        return e;
    }
    *at_once_end = e;
    at_once_end = &e->next;
    return e;
}

struct event *world_in_with(uint64_t in_us, int node, void (*run)(struct event *e), uint64_t a, uint64_t b)
{
    struct event *e = world_in(in_us, node, run);
    e->a = a;
    e->b = b;
    return e;
}

static void meet(struct event *e, const struct world_hooks *hooks)
{
    uint64_t until = 0;
    enum gate gate = hooks->gate(e, &until);
    if (gate == GATE_LATER) {
        e->at_us = until;
        push(e);
        return;
    }
    if (gate == GATE_RUN) {
        trace(world.now_us * 8 + (uint64_t)(e->node + 1));
        trace(e->a ^ e->b << 20 ^ e->len << 40);
        world.events++;
        same_instant = world.now_us == instant_us ? same_instant + 1 : 0;
        instant_us = world.now_us;
        if (same_instant > INSTANT_EVENTS_MAX)
            fail("time stands still: n%d has a timer that is due for ever", e->node + 1);
        e->run(e);
        hooks->after(e);
    }
    event_free(e);
}

bool world_run_until(uint64_t end_us, const struct world_hooks *hooks, bool (*holds)(void))
{
    hooks_now = hooks;
    while (holds == NULL || !holds()) {
        struct event *e = pop(end_us);
        if (e == NULL) {
            world.now_us = end_us;
            return false;
        }
        if (e->at_us > world.now_us)
            world.now_us = e->at_us;
        meet(e, hooks);
    }
    return true;
}

void world_run(uint64_t end_us, const struct world_hooks *hooks)
{
    world_run_until(end_us, hooks, NULL);
}

void world_begin(uint64_t seed)
{
    bool verbose = world.verbose;
    const char *options = world.options;
    world = (struct world){.now_us = WORLD_BEGINS_US, .seed = seed, .verbose = verbose, .options = options};
    for (int s = 0; s < CHANCE_STREAMS; s++)
        streams[s] = seed * 0xd1342543de82ef95u + (uint64_t)s * 0x2545f4914f6cdd1du;
    next_order = n_tallies = 0;
}

void world_end(void)
{
    for (struct event *e; (e = pop(UINT64_MAX)) != NULL;)
        event_free(e);
    hooks_now = NULL;
}
