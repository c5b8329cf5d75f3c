/* work.h - a meter for the work that a command has actually done, in units of about 5 ns.
 *
 * The meter counts rows, bytes and steps, never time, so it reads the same on every node. From feature level 3 on, it
 * decides where a log entry is cut short and when a command is stopped. The rates below, and the places that charge
 * them, are therefore replicated behavior: a change needs a new feature level. Never charge for something that depends
 * on the cache or on this node's listeners. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define WORK_COMMAND_MAX 100000000u /* The limit for one command, script or transaction. */

#define WORK_A_US 200
#define WORK_ARGUMENT 40     /* Most arguments are looked up. */
#define WORK_ROW_WALKED 60   /* By KEYS, SCAN and other walks. */
#define WORK_ROW_CHANGED 60  /* Beside its bytes. */
#define WORK_ROW_PATCHED 300 /* Blocks are hashed, and it may be undone twice. Beside its bytes. */
#define WORK_PART_READ 60    /* Beside its bytes. */
#define WORK_ELEMENT 6       /* An element of a list or hash is compared or returned. */
#define WORK_SCORE_TEXT 16   /* The score of a sorted set's member is written as text. */
#define WORK_SCRIPT 10000    /* To set up a Lua state. */
#define WORK_SCRIPT_CALL 500 /* To restore a Lua state from its image. */
#define WORK_SOURCE_BYTE 8   /* To compile a script. */
#define WORK_BYTES_A_UNIT 16
#define WORK_SCRIPT_ARGUMENT 20 /* The lookup alone: the script pays for passing the argument. */
#define WORK_SHA_BYTES_A_UNIT 4
#define WORK_IMAGE_BYTES_A_UNIT 64 /* Of the source of the script whose image is restored. */
#define WORK_JSON_BYTES_A_UNIT 2   /* JSON text is scanned. */
#define WORK_PART_BYTES_A_UNIT 128 /* A part is read in place. Bytes that are copied are charged there. */

/* Called every so often during a long command. It must not call the store. */
struct work_observer {
    void (*progress)(void *ctx); /* May be NULL. */
    void *ctx;
};

struct work {
    uint64_t done;
    uint64_t limit;    /* The command stops when `done` exceeds this. 0: no limit. */
    uint64_t reported; /* `done` at the last call of the observer, minus the work noted since. */
    unsigned rows_read;
    bool stopped; /* A loop ended early because of the limit, so its result is incomplete. */
    bool is_late; /* Only in a read outside the log: it has taken so long that it should end its page. */
    struct work_observer observer;
};

#define WORK_REPORT_EVERY 20000
#define WORK_REPORT_ROWS 64
#define WORK_REPORT_ROW_BYTES (64u << 10)

static inline void work_report(struct work *w)
{
    w->reported = w->done;
    if (w->observer.progress != NULL)
        w->observer.progress(w->observer.ctx);
}

static inline void work_add(struct work *w, uint64_t units)
{
    w->done += units;
    if (w->done - w->reported >= WORK_REPORT_EVERY)
        work_report(w);
}

/* For work that must not be charged. It only brings the next call of the observer forward. */
static inline void work_note(struct work *w, uint64_t units)
{
    w->reported -= units; /* This may wrap around: only the distance to `done` counts. */
    work_add(w, 0);
}

/* A row may have come from the disk, which takes far longer than what is charged. Only the observer is affected. */
static inline void work_note_row(struct work *w, size_t value_len)
{
    if (++w->rows_read % WORK_REPORT_ROWS == 0 || value_len >= WORK_REPORT_ROW_BYTES)
        work_report(w);
}

static inline bool work_is_over_limit(const struct work *w)
{
    return w->limit != 0 && w->done > w->limit;
}

/* For loops that only read: charges one step. False: the loop must end, and the command is rejected. */
static inline bool work_step(struct work *w, uint64_t units)
{
    work_add(w, units);
    w->stopped = w->stopped || work_is_over_limit(w);
    return !w->stopped;
}
