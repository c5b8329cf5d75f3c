/* apply_watch.c - three observers read the mark: a handler for fatal signals, a thread, and the next startup. */
#include "node/server/member/apply_watch.h"
#include "node/server/cluster/script_guard.h"
#include "node/server/logging/log.h"
#include "node/server/member/diskwatch.h"
#include "store/base/clock.h"
#include "store/base/disk.h"
#include "store/base/thread.h"
#include "store/store.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define RECORD_VERSION 1
#define SLOW_MS 5000
#define BACKOFF_MS 5000
#define DOUBLINGS_MAX 6
#define SIGNAL_STACK_BYTES (64 << 10)

static const int fatal_signals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP};
#define N_SIGNALS (sizeof fatal_signals / sizeof *fatal_signals)

/* The contents of the file. */
struct record {
    uint32_t version;
    uint32_t cause; /* Why the process ended. It stays APPLY_KILLED if the process could not record that. */
    struct apply_mark current;
    struct apply_failure earlier;
};

struct apply_watch {
    struct record *record; /* The mapped file, or `unmapped`. */
    struct record unmapped;
    struct store *store;
    struct watched_scripts scripts;
    uint64_t timeout_ms, retry_at_ms;
    void (*restart)(void);
    pthread_t loop_thread;
    struct thread thread;
    struct sigaction old_actions[N_SIGNALS];
};

static struct apply_watch *_Atomic active;

/* ---- Failures ---- */

static const char *const verbs[] = {[APPLY_KILLED] = "was killed",
                                    [APPLY_CRASHED] = "crashed",
                                    [APPLY_NO_MEMORY] = "ran out of memory",
                                    [APPLY_HUNG] = "hung"};

const char *apply_failure_text(const struct apply_failure *f, char ret[APPLY_FAILURE_TEXT_BYTES])
{
    char mark[APPLY_MARK_TEXT_BYTES];
    snprintf(ret, APPLY_FAILURE_TEXT_BYTES, "%s while applying %s", f->cause <= APPLY_HUNG ? verbs[f->cause] : "failed",
             apply_mark_text(&f->mark, mark));
    return ret;
}

bool apply_failure_blames_entry(const struct apply_failure *f)
{
    return f->n > (f->cause == APPLY_KILLED ? 1u : 0u);
}

/* Returns whether the last process added to the failure. */
static bool load(const char *dir, struct apply_failure *ret)
{
    char path[PATH_MAX];
    struct record r = {0};
    *ret = (struct apply_failure){0};
    snprintf(path, sizeof path, "%.4000s/" APPLY_WATCH_FILE, dir);
    if (disk_read_file(path, &r, sizeof r) != (long)sizeof r || r.version != RECORD_VERSION)
        return false;
    *ret = r.earlier;
    if (r.current.index == 0)
        return false;
    *ret = (struct apply_failure){r.current, r.current.index == r.earlier.mark.index ? r.earlier.n + 1 : 1, r.cause};
    return true;
}

void apply_failure_load(const char *dir, struct apply_failure *ret)
{
    load(dir, ret);
}

static void report(struct apply_watch *w, enum apply_cause cause)
{
    char text[APPLY_FAILURE_TEXT_BYTES];
    const struct running_script *script = w->scripts.running;
    if (script->serial % 2 == 1)
        log_error("this node %s while running the script %s", verbs[cause], script->sha);
    if (w->record->current.index == 0)
        return;
    w->record->cause = cause;
    log_error("this node %s; see " APPLY_MARK_RUNBOOK,
              apply_failure_text(&(struct apply_failure){w->record->current, 1, cause}, text));
}

void apply_watch_exiting(bool is_out_of_memory)
{
    if (active != NULL && is_out_of_memory)
        report(active, APPLY_NO_MEMORY);
}

/* ---- Crashes ---- */

static void restore_signals(const struct apply_watch *w)
{
    for (size_t i = 0; i < N_SIGNALS; i++)
        sigaction(fatal_signals[i], &w->old_actions[i], NULL);
}

/* Sending may allocate memory, and so may deadlock in a signal handler. The alarm then ends the process. */
static void announce_script(struct apply_watch *w)
{
    if (w->scripts.running->serial % 2 == 0)
        return;
    alarm(1);
    w->scripts.announce(w->scripts.ctx);
    alarm(0);
}

/* Logging allocates no memory. A fault happens again on return, so a core dump has its original context. */
static void on_fatal_signal(int signum, siginfo_t *info, void *context)
{
    struct apply_watch *w = active;
    (void)context;
    restore_signals(w);
    if (pthread_equal(pthread_self(), w->loop_thread)) {
        report(w, APPLY_CRASHED);
        announce_script(w);
    }
    log_flush();
    if (info->si_code <= 0 || signum == SIGTRAP)
        raise(signum);
}

static void catch_signals(struct apply_watch *w)
{
    static char stack[SIGNAL_STACK_BYTES]; /* The crash may be a stack overflow. */
    const struct sigaction action = {.sa_sigaction = on_fatal_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    stack_t old;
    if (sigaltstack(NULL, &old) == 0 && (old.ss_flags & SS_DISABLE) != 0)
        sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    active = w;
    for (size_t i = 0; i < N_SIGNALS; i++)
        sigaction(fatal_signals[i], &action, &w->old_actions[i]);
}

/* ---- Hangs ---- */

static void *watch(void *ctx)
{
    struct apply_watch *w = ctx;
    const struct apply_mark *mark = &w->record->current;
    char text[APPLY_MARK_TEXT_BYTES];
    for (struct stall stall = {0}; thread_sleep_ms(&w->thread, STALL_LOOK_MS_MAX);) {
        uint64_t before_ms = stall.ms, index = mark->index;
        uint64_t serial = w->scripts.running->serial;
        uint64_t place = (index << 32 | mark->position) + serial + w->scripts.running->progress;
        uint64_t ms = stall_look(&stall, clock_monotonic_ms(), index != 0 || serial % 2 == 1, place);
        if (index != 0 && before_ms < SLOW_MS && ms >= SLOW_MS)
            log_warning("this node has been applying %s for %d s", apply_mark_text(mark, text), SLOW_MS / 1000);
        if (w->timeout_ms == 0 || ms < w->timeout_ms)
            continue;
        report(w, APPLY_HUNG);
        log_error("restarting, because the command has not finished in %" PRIu64 " ms (apply_timeout_ms)",
                  w->timeout_ms);
        w->restart();
    }
    return NULL;
}

/* ---- Startup ---- */

/* Writing first allocates the block, so that a full disk fails here and not in a page fault. */
static struct record *map_file(const char *dir, struct record *initial)
{
    char path[PATH_MAX];
    void *mapped = MAP_FAILED;
    snprintf(path, sizeof path, "%.4000s/" APPLY_WATCH_FILE, dir);
    int fd = disk_open(path, O_RDWR | O_CREAT, 0600);
    if (fd >= 0 && disk_write(fd, initial, sizeof *initial, 0))
        mapped = mmap(NULL, sizeof *initial, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED)
        log_info("cannot map the file " APPLY_WATCH_FILE
                 " (%s): only the log will name an entry in which this node fails",
                 strerror(errno));
    disk_close(fd);
    return mapped != MAP_FAILED ? mapped : initial;
}

static uint64_t doubled(uint64_t ms, uint32_t times)
{
    return ms << (times < DOUBLINGS_MAX ? times : DOUBLINGS_MAX);
}

static void plan_retry(struct apply_watch *w, const struct apply_failure *f)
{
    char text[APPLY_FAILURE_TEXT_BYTES];
    uint64_t ms = f->n > 1 || f->cause == APPLY_HUNG ? doubled(BACKOFF_MS, f->n - 1) : 0;
    if (f->cause == APPLY_HUNG)
        ms += w->timeout_ms; /* The node can then be queried for at least half of the time. */
    w->retry_at_ms = clock_monotonic_ms() + ms;
    if (apply_failure_blames_entry(f))
        log_error("this node %s (failures: %" PRIu32 "), and will retry in %" PRIu64 " s; see " APPLY_MARK_RUNBOOK,
                  apply_failure_text(f, text), f->n, ms / 1000);
    else
        log_warning("this node %s; retrying", apply_failure_text(f, text));
}

struct apply_watch *apply_watch_open(const char *dir, struct store *store, struct watched_scripts scripts,
                                     uint64_t timeout_ms, void (*restart)(void))
{
    struct apply_watch *w = calloc(1, sizeof *w);
    if (w == NULL)
        return NULL;
    struct apply_failure *f = &w->unmapped.earlier;
    bool has_just_failed = load(dir, f) && f->mark.index > store_applied(store);
    w->store = store;
    w->scripts = scripts;
    w->restart = restart;
    w->loop_thread = pthread_self();
    w->timeout_ms = doubled(timeout_ms, f->cause == APPLY_HUNG ? f->n : 0);
    if (has_just_failed)
        plan_retry(w, f);
    w->unmapped.version = RECORD_VERSION;
    w->record = map_file(dir, &w->unmapped);
    catch_signals(w);
    thread_init(&w->thread);
    if (!thread_start(&w->thread, watch, w)) {
        apply_watch_close(w);
        return NULL;
    }
    store_use_mark(store, &w->record->current);
    return w;
}

void apply_watch_close(struct apply_watch *w)
{
    if (w == NULL)
        return;
    thread_release(&w->thread);
    restore_signals(w);
    active = NULL;
    if (w->record != &w->unmapped)
        munmap(w->record, sizeof *w->record);
    free(w);
}

uint64_t apply_watch_poll(struct apply_watch *w)
{
    struct apply_failure *f = &w->record->earlier;
    if (f->n > 0 && store_applied(w->store) >= f->mark.index)
        *f = (struct apply_failure){0};
    return f->n > 0 && clock_monotonic_ms() < w->retry_at_ms ? f->mark.index : 0;
}

const struct apply_failure *apply_watch_failure(const struct apply_watch *w)
{
    return &w->record->earlier;
}
