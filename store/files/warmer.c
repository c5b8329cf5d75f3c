/* warmer.c - one connection, and a statement for the space that is being read. No view of the file outlives a piece, so
 * that checkpoints pass. Nobody waits for the thread: it has the least priority, and rests longer than it reads. */
#include "store/files/warmer.h"
#include "store/base/clock.h"
#include "store/files/worker.h"
#include "store/rows/item.h"
#include "store/rows/schema.h"
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define PIECE_ROWS 2000
#define PIECE_ROWS_WAITED_FOR 50
#define PIECE_BYTES (4u << 20) /* A piece ends with the row that exceeds this. */
#define RESTS 2
#define NICE 19

struct warmer {
    char *path;
    sqlite3 *db; /* Opened on the thread. */
    sqlite3_stmt *read;
    enum space space; /* Of `read`. */
    unsigned rows;    /* In a piece. */
    bool threaded;
    struct worker *worker;
};

static int prepare(struct warmer *w, enum space space)
{
    char error[SCHEMA_ERROR_BYTES];
    if (w->db == NULL && w->threaded)
        setpriority(PRIO_PROCESS, (id_t)gettid(), NICE); /* Linux: of this thread. */
    int rc = w->db == NULL ? schema_open(w->path, SCHEMA_READ, NULL, error, &w->db) : 0;
    if (rc != 0 || (w->read != NULL && w->space == space))
        return rc;
    sqlite3_finalize(w->read);
    w->read = NULL;
    w->space = space;
    return schema_prepare_in(w->db, "SELECT " SCHEMA_ROW " FROM", space, "hash >= ? ORDER BY hash, key", &w->read);
}

/* The row that the statement stands at, into the piece. False: it cannot be. */
static bool take_row(struct warmer *w, struct piece *p)
{
    struct row row;
    struct item *it = schema_row_read(w->read, p->space, &row) == 0 ? item_of(&row) : NULL;
    if (it == NULL)
        return false;
    item_digest(it);
    it->next = p->items;
    p->items = it;
    p->next = row.key_hash;
    return true;
}

/* The last hash is read again with the next piece: another row may have it, too. */
static void read_rows(struct warmer *w, struct piece *p)
{
    unsigned n = 0;
    size_t bytes = 0;
    sqlite3_bind_int64(w->read, 1, (int64_t)p->from);
    while (n < w->rows && bytes < PIECE_BYTES && sqlite3_step(w->read) == SQLITE_ROW && take_row(w, p)) {
        n++;
        bytes += item_bytes(p->items);
    }
    p->end = n < w->rows && bytes < PIECE_BYTES;
    if (p->next == p->from)
        p->next++;
    sqlite3_reset(w->read);
}

static void run(void *ctx, void *job)
{
    struct warmer *w = ctx;
    struct piece *p = job;
    uint64_t began_us = clock_monotonic_us();
    p->items = NULL;
    p->next = p->from;
    p->end = prepare(w, p->space) != 0;
    if (!p->end)
        read_rows(w, p);
    worker_rest(w->worker, RESTS * (clock_monotonic_us() - began_us) / 1000);
}

void warmer_start(struct warmer *w, struct piece *piece)
{
    worker_start(w->worker, piece);
}

struct piece *warmer_take(struct warmer *w)
{
    return worker_take(w->worker, false);
}

int warmer_open(const char *path, bool threaded, void (*notify)(void *ctx), void *ctx, struct warmer **ret)
{
    struct warmer *w = calloc(1, sizeof *w);
    if (w == NULL)
        return STORE_ENOMEM;
    const struct worker_options o = {.threaded = threaded, .run = run, .ctx = w, .notify = notify, .notify_ctx = ctx};
    w->threaded = threaded;
    w->rows = threaded ? PIECE_ROWS : PIECE_ROWS_WAITED_FOR;
    w->path = strdup(path);
    if (w->path == NULL || worker_open(&o, &w->worker) != 0) {
        warmer_close(w);
        return STORE_ENOMEM;
    }
    *ret = w;
    return 0;
}

void warmer_close(struct warmer *w)
{
    if (w == NULL)
        return;
    worker_close(w->worker);
    sqlite3_finalize(w->read);
    sqlite3_close(w->db);
    free(w->path);
    free(w);
}
