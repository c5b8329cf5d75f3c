/* apply_watch.c - three observers read the mark: a handler for fatal signals, a thread, and the next startup.
 *
 * The mark is in memory, because a mapped file raises SIGBUS on a full copy-on-write file system, and a write for each
 * command would be slow. It is saved when the process fails. SIGKILL leaves no time for that, so after any unclean exit
 * the node saves the mark before each entry that it replays. An entry that gets it killed again is then on record. */
#include "node/server/guards/apply_watch.h"
#include "node/server/cluster/script_guard.h"
#include "node/server/logging/log.h"
#include "node/server/guards/diskwatch.h"
#include "store/base/clock.h"
#include "store/base/disk.h"
#include "store/base/thread.h"
#include "store/store.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RECORD_VERSION 1
#define CLOSED_CLEANLY UINT32_MAX /* In place of a cause. */
#define SUSPECTS_BEYOND_LOG 1000  /* A follower can apply entries before it has written them. */
#define SLOW_MS 5000
#define BACKOFF_MS 5000
#define DOUBLINGS_MAX 6
#define SIGNAL_STACK_BYTES (64 << 10)

static const int fatal_signals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP};
#define N_SIGNALS countof(fatal_signals)

/* The contents of the file. */
struct record {
    uint32_t version;
    uint32_t cause; /* Why the process ended. It stays APPLY_KILLED if the process could not record that. */
    struct apply_mark current;
    struct apply_failure earlier;
};

struct apply_watch {
    struct record record;
    int fd;                /* -1: the file cannot be opened. */
    uint64_t last_suspect; /* The mark is saved for the entries up to this index. */
    _Atomic uint64_t progress;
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

static const char *path_in(const char *dir, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%.4000s/" APPLY_WATCH_FILE, dir);
    return ret;
}

static struct record load(const char *dir)
{
    char path[PATH_MAX];
    struct record r = {0};
    if (disk_read_file(path_in(dir, path), &r, sizeof r) != (long)sizeof r || r.version != RECORD_VERSION)
        return (struct record){.cause = CLOSED_CLEANLY};
    return r;
}

static struct apply_failure failure_of(const struct record *r)
{
    uint32_t n = r->current.index == r->earlier.mark.index ? r->earlier.n + 1 : 1;
    return r->current.index != 0 ? (struct apply_failure){r->current, n, r->cause} : r->earlier;
}

/* An outdated record could blame an entry that was applied, so a failed write empties the file. */
static bool save(const struct apply_watch *w)
{
    if (w->fd < 0 || disk_write(w->fd, &w->record, sizeof w->record, 0))
        return w->fd >= 0;
    int error = errno;
    errno = ftruncate(w->fd, 0) == 0 ? error : errno;
    return false;
}

/* Each command is saved only in an entry that has failed before. */
static void on_mark(void *ctx)
{
    struct apply_watch *w = ctx;
    const struct apply_mark *mark = &w->record.current;
    if (mark->index > w->last_suspect)
        store_on_mark(w->store, NULL, NULL);
    else if (mark->position == 0 || mark->index == w->record.earlier.mark.index)
        save(w);
}

void apply_failure_load(const char *dir, struct apply_failure *ret)
{
    struct record r = load(dir);
    *ret = failure_of(&r);
}

static void report(struct apply_watch *w, enum apply_cause cause)
{
    char text[APPLY_FAILURE_TEXT_BYTES];
    const struct running_script *script = w->scripts.running;
    if (script->serial % 2 == 1)
        log_error("this node %s while running the script %s", verbs[cause], script->sha);
    if (w->record.current.index == 0)
        return;
    w->record.cause = cause;
    save(w);
    log_error("this node %s; see " APPLY_MARK_RUNBOOK,
              apply_failure_text(&(struct apply_failure){w->record.current, 1, cause}, text));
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
    const struct apply_mark *mark = &w->record.current;
    char text[APPLY_MARK_TEXT_BYTES];
    for (struct stall command = {0}, stall = {0}; thread_sleep_ms(&w->thread, STALL_LOOK_MS_MAX);) {
        uint64_t before_ms = command.ms, index = mark->index, now_ms = clock_monotonic_ms();
        uint64_t serial = w->scripts.running->serial;
        uint64_t place = (index << 32 | mark->position) + serial + w->scripts.running->progress;
        uint64_t ms = stall_look(&stall, now_ms, index != 0 || serial % 2 == 1, place + w->progress);
        if (stall_look(&command, now_ms, index != 0, place) >= SLOW_MS && before_ms < SLOW_MS)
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

bool apply_watch_note_progress(struct apply_watch *w)
{
    if (w == NULL || w->record.current.index == 0)
        return false;
    w->progress++;
    return true;
}

/* ---- Startup ---- */

static void open_file(struct apply_watch *w, const char *dir)
{
    char path[PATH_MAX];
    w->fd = disk_open(path_in(dir, path), O_RDWR | O_CREAT, 0600);
    if (!save(w))
        log_info("cannot write the file " APPLY_WATCH_FILE
                 " (%s): only the log may name an entry in which this node fails",
                 strerror(errno));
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
                                     uint64_t last_index, uint64_t timeout_ms, void (*restart)(void))
{
    struct apply_watch *w = calloc(1, sizeof *w);
    if (w == NULL)
        return NULL;
    struct record before = load(dir);
    w->record = (struct record){.version = RECORD_VERSION, .earlier = failure_of(&before)};
    const struct apply_failure *f = &w->record.earlier;
    bool has_just_failed = before.current.index > store_applied(store);
    w->last_suspect = before.cause != CLOSED_CLEANLY || f->n > 0 ? last_index + SUSPECTS_BEYOND_LOG : 0;
    w->store = store;
    w->scripts = scripts;
    w->restart = restart;
    w->loop_thread = pthread_self();
    w->timeout_ms = doubled(timeout_ms, f->cause == APPLY_HUNG ? f->n : 0);
    if (has_just_failed)
        plan_retry(w, f);
    open_file(w, dir);
    catch_signals(w);
    thread_init(&w->thread);
    if (!thread_start(&w->thread, watch, w)) {
        apply_watch_close(w);
        return NULL;
    }
    store_use_mark(store, &w->record.current);
    store_on_mark(store, on_mark, w);
    return w;
}

void apply_watch_close(struct apply_watch *w)
{
    if (w == NULL)
        return;
    thread_release(&w->thread);
    restore_signals(w);
    active = NULL;
    if (w->record.current.index == 0)
        w->record.cause = CLOSED_CLEANLY;
    save(w);
    disk_close(w->fd);
    free(w);
}

uint64_t apply_watch_poll(struct apply_watch *w)
{
    struct apply_failure *f = &w->record.earlier;
    if (f->n > 0 && store_applied(w->store) >= f->mark.index) {
        *f = (struct apply_failure){0};
        save(w);
    }
    return f->n > 0 && clock_monotonic_ms() < w->retry_at_ms ? f->mark.index : 0;
}

const struct apply_failure *apply_watch_failure(const struct apply_watch *w)
{
    return &w->record.earlier;
}
