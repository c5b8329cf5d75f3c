/* flushes.c - flushes that last, as those of the daemon's thread do: entries go on being applied meanwhile, beside
 * frozen rows. The run is written when the flush begins or when it ends; all that lies between looks like one of
 * these. */
#include "store/files/flush.h"
#include "store/files/lag.h"
#include "store/store.h"
#include "tests/sim/profile.h"
#include "tests/sim/world.h"
#include "tests/sim/os/wrap.h"

#define FLUSHES_MAX 32 /* Of all nodes; more would take no time. */
#define LONGEST_US 300000
#define RUN_PERCENT 10 /* Of the times somebody asks. */

static struct under_way {
    struct flusher *flusher; /* NULL: nothing is. */
    struct flush *waits;     /* For its end to be carried out; NULL: it has been. */
    struct trash trash;      /* Rows that it may still read. */
    uint64_t until_us;
} flushes[FLUSHES_MAX];
static bool polls; /* Whoever else asks for a flush waits for it. */

WRAPPED(store_poll);
WRAPPED(flusher_start);
WRAPPED(flusher_take);
WRAPPED(flusher_discard);
WRAPPED(flusher_close);
WRAPPED(lag_is_long);

/* A run is written long before so much has come as a run needs time for: so there are many of them, one going on from
 * the other, when a node ends. */
bool __wrap_lag_is_long(const struct lag *l, size_t rows)
{
    if (profile.whole || profile.directed)
        return __real_lag_is_long(l, rows);
    return l->commands > 0 && rows > 0 && percent(CHANCE_FLUSHES, RUN_PERCENT);
}

static struct under_way *find(const struct flusher *f)
{
    for (int i = 0; i < FLUSHES_MAX; i++)
        if (flushes[i].flusher == f)
            return &flushes[i];
    return NULL;
}

int __wrap_store_poll(struct store *s, uint64_t now_ms)
{
    polls = true;
    int rc = __real_store_poll(s, now_ms);
    polls = false;
    return rc;
}

void __wrap_flusher_start(struct flusher *f, struct flush *flush)
{
    struct under_way *u = profile.flushes_last ? find(NULL) : NULL;
    if (u == NULL) {
        __real_flusher_start(f, flush);
        return;
    }
    *u = (struct under_way){.flusher = f, .until_us = world.now_us + below(CHANCE_FLUSHES, LONGEST_US)};
    if (percent(CHANCE_FLUSHES, 50))
        u->waits = flush;
    else
        __real_flusher_start(f, flush);
}

struct flush *__wrap_flusher_take(struct flusher *f, bool wait)
{
    struct under_way *u = find(f);
    if (u != NULL && polls && world.now_us < u->until_us)
        return NULL;
    if (u != NULL) {
        if (u->waits != NULL)
            __real_flusher_start(f, u->waits);
        __real_flusher_discard(f, u->trash);
        *u = (struct under_way){0};
    }
    return __real_flusher_take(f, wait);
}

void __wrap_flusher_discard(struct flusher *f, struct trash trash)
{
    struct under_way *u = find(f);
    if (u != NULL)
        trash_join(&u->trash, &trash);
    else
        __real_flusher_discard(f, trash);
}

/* The process ends, or gets another state. */
void __wrap_flusher_close(struct flusher *f)
{
    struct under_way *u = f != NULL ? find(f) : NULL;
    if (u != NULL) {
        trash_free(&u->trash);
        *u = (struct under_way){0};
    }
    __real_flusher_close(f);
}
