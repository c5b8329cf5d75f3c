/* spool.h - a bounded queue of lines for one output, and a thread that writes them in order.
 *
 * An output can stall for ever: a full pipe, a stopped terminal, a socket to the journal, a file on a hung disk. Only
 * the spool's thread then blocks. Lines that do not fit into the queue are dropped and counted.
 *
 * A spool lives until the process ends. Any thread, unless stated otherwise. */
#pragma once
#include "store/base/bytes.h"
#include "store/base/thread.h"

#define SPOOL_BYTES_MAX ((size_t)1 << 20)

enum spool_id { SPOOL_STDERR, SPOOL_LOG_FILE, SPOOL_AUDIT_FILE, SPOOLS };

/* The spool's thread calls these functions, which may block. They return false if the write failed. */
struct spool_output {
    bool (*write)(struct bytes line);
    bool (*report_gap)(uint64_t n_dropped); /* Called where the dropped lines would have been. May be NULL. */
};

struct spool {
    struct thread thread;
    struct spool_output output;
    size_t head, tail; /* The queue is bytes[head..tail). Each line follows its length. */
    uint64_t n_added, n_finished, n_dropped;
    uint64_t n_overflowed; /* Dropped since the queue was last empty. */
    uint64_t write_began_ms;
    uint64_t period_began_ms, waited_us;
    bool is_behind; /* A wait has timed out, and the queue has not been empty since. */
    uint8_t bytes[SPOOL_BYTES_MAX];
};

struct spool *spool_get(enum spool_id id);
/* Starts the thread, unless it runs already. Main thread. */
void spool_start(struct spool *s, struct spool_output output);
/* False before spool_start(), and if the system has no thread to give. The caller must then write by itself. */
bool spool_is_running(const struct spool *s);
/* Copies the line into the queue. Returns false if the line was dropped. */
bool spool_add(struct spool *s, struct bytes line);
/* Waits for the queued lines, but for at most a second. Call it before the process ends. */
void spool_flush(struct spool *s);
/* Lines that did not fit or whose write failed, since startup. */
uint64_t spool_dropped(struct spool *s);
