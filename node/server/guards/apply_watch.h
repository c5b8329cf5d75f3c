/* apply_watch.h - reports a log entry or a script in which this node crashes or hangs.
 *
 * The store's mark (apply_mark.h) is saved in a file, so that the next startup finds it. The file is
 * never fsynced, and no result depends on it. A process has at most one watch. Loop thread, unless stated otherwise. */
#pragma once
#include "store/apply_mark.h"

#define APPLY_WATCH_FILE "applying"

enum apply_cause : uint32_t { APPLY_KILLED, APPLY_CRASHED, APPLY_NO_MEMORY, APPLY_HUNG }; /* Stored. */

/* An entry that earlier processes did not finish. */
struct apply_failure {
    struct apply_mark mark;
    uint32_t n;             /* How many processes; 0: there is no such entry. */
    enum apply_cause cause; /* Of the last one. */
};

#define APPLY_FAILURE_TEXT_BYTES (APPLY_MARK_TEXT_BYTES + 64)
/* Returns "crashed while applying log entry 12, command 3 (COPY by user 'app')". */
const char *apply_failure_text(const struct apply_failure *f, char ret[APPLY_FAILURE_TEXT_BYTES]);
/* Is the entry probably at fault? A single SIGKILL can hit any entry. */
bool apply_failure_blames_entry(const struct apply_failure *f);
/* Reads the data directory of a stopped node. */
void apply_failure_load(const char *dir, struct apply_failure *ret);

struct apply_watch;
struct running_script;
/* Scripts run outside of log entries. `announce` is called from a signal handler if one crashes. */
struct watched_scripts {
    const struct running_script *running;
    void (*announce)(void *ctx);
    void *ctx;
};
/* If a command makes no progress for timeout_ms (0: no limit), `restart` is called on another thread, and must not
 * return. The limit doubles with each failure. NULL: no memory or no thread. last_index is that of the log. */
struct apply_watch *apply_watch_open(const char *dir, struct store *store, struct watched_scripts scripts,
                                     uint64_t last_index, uint64_t timeout_ms, void (*restart)(void));
/* Call it after the store was closed. */
void apply_watch_close(struct apply_watch *w);
/* The running command has advanced. False: no entry is being applied, or w is NULL. */
bool apply_watch_note_progress(struct apply_watch *w);
/* Call it regularly. Returns the index of an entry that must not be applied yet, or 0. Without this backoff, a node in a
 * restart loop would never be up for long enough to report the entry. */
uint64_t apply_watch_poll(struct apply_watch *w);
/* The entry that this node has failed in and has not applied since. */
const struct apply_failure *apply_watch_failure(const struct apply_watch *w);
/* The process is about to exit on an error. Any thread. */
void apply_watch_exiting(bool is_out_of_memory);
