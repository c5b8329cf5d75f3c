/* loop.c - an iteration has the phases of libuv's: timers, idle, prepare, waiting, I/O, check and closing. All handles
 * of a loop are in one list, from which only the last phase removes any. */
#include "tests/sim/os/loop.h"
#include "tests/sim/profile.h"
#include "tests/sim/world.h"
#include <stdlib.h>

#define ITERATION_US 10 /* An iteration that does not wait takes this long, so that a spinning loop lets time pass. */
#define BUSY_US_MAX 2000

struct loop {
    struct process *process;
    TAILQ_HEAD(, handle) handles;
    uint64_t now_ms, n_timers_started;
    bool stops;
};

/* ---- Handles ---- */

struct handle *handle_new(uv_loop_t *loop, void *uv, uv_handle_type type)
{
    struct handle *h = must(calloc(1, sizeof *h));
    h->loop = loop->data;
    h->uv = uv;
    h->type = type;
    TAILQ_INSERT_TAIL(&h->loop->handles, h, link);
    if (uv != NULL) {
        h->uv->loop = loop;
        h->uv->u.reserved[0] = h;
    }
    return h;
}

struct handle *handle_of(const void *uv)
{
    return ((const uv_handle_t *)uv)->u.reserved[0];
}

int uv_is_active(const uv_handle_t *uv)
{
    return handle_of(uv)->is_active;
}

void uv_unref(uv_handle_t *uv)
{
    handle_of(uv)->is_unreferenced = true;
}

void uv_close(uv_handle_t *uv, uv_close_cb on_close)
{
    struct handle *h = handle_of(uv);
    if (h->is_closing)
        fail("a libuv handle is closed twice");
    h->is_active = false;
    h->is_closing = true;
    h->on_close = on_close;
    if (h->type == UV_TCP)
        loop_tcp_close(h);
}

static int init(uv_loop_t *loop, void *uv, uv_handle_type type)
{
    handle_new(loop, uv, type);
    return 0;
}

static int set_active(void *uv, bool is_active)
{
    struct handle *h = handle_of(uv);
    if (h->is_closing)
        return UV_EINVAL;
    h->is_active = is_active;
    return 0;
}

/* libuv runs the hook first that was started last. */
static int start_hook(void *uv)
{
    struct handle *h = handle_of(uv);
    TAILQ_REMOVE(&h->loop->handles, h, link);
    TAILQ_INSERT_HEAD(&h->loop->handles, h, link);
    return set_active(uv, true);
}

static void set_pending(struct handle *h)
{
    h->is_pending = true;
    process_wake(h->loop->process);
}

/* ---- Hooks ---- */

int uv_idle_init(uv_loop_t *loop, uv_idle_t *uv)
{
    return init(loop, uv, UV_IDLE);
}

int uv_idle_start(uv_idle_t *uv, uv_idle_cb callback)
{
    handle_of(uv)->on_idle = callback;
    return set_active(uv, true);
}

int uv_idle_stop(uv_idle_t *uv)
{
    return set_active(uv, false);
}

int uv_prepare_init(uv_loop_t *loop, uv_prepare_t *uv)
{
    return init(loop, uv, UV_PREPARE);
}

int uv_prepare_start(uv_prepare_t *uv, uv_prepare_cb callback)
{
    handle_of(uv)->on_prepare = callback;
    return start_hook(uv);
}

int uv_prepare_stop(uv_prepare_t *uv)
{
    return set_active(uv, false);
}

int uv_check_init(uv_loop_t *loop, uv_check_t *uv)
{
    return init(loop, uv, UV_CHECK);
}

int uv_check_start(uv_check_t *uv, uv_check_cb callback)
{
    handle_of(uv)->on_check = callback;
    return start_hook(uv);
}

int uv_check_stop(uv_check_t *uv)
{
    return set_active(uv, false);
}

/* ---- Timers ---- */

int uv_timer_init(uv_loop_t *loop, uv_timer_t *uv)
{
    return init(loop, uv, UV_TIMER);
}

int uv_timer_start(uv_timer_t *uv, uv_timer_cb callback, uint64_t in_ms, uint64_t repeat_ms)
{
    struct handle *h = handle_of(uv);
    h->on_timeout = callback;
    h->due_ms = in_ms > UINT64_MAX - h->loop->now_ms ? UINT64_MAX : h->loop->now_ms + in_ms;
    h->repeat_ms = repeat_ms;
    h->sequence = h->loop->n_timers_started++;
    return set_active(uv, true);
}

int uv_timer_stop(uv_timer_t *uv)
{
    return set_active(uv, false);
}

int uv_timer_again(uv_timer_t *uv)
{
    const struct handle *h = handle_of(uv);
    return h->repeat_ms != 0 ? uv_timer_start(uv, h->on_timeout, h->repeat_ms, h->repeat_ms) : 0;
}

uint64_t uv_timer_get_due_in(const uv_timer_t *uv)
{
    const struct handle *h = handle_of(uv);
    return h->due_ms > h->loop->now_ms ? h->due_ms - h->loop->now_ms : 0;
}

/* ---- Other threads and signals ---- */

int uv_async_init(uv_loop_t *loop, uv_async_t *uv, uv_async_cb callback)
{
    handle_new(loop, uv, UV_ASYNC)->on_async = callback;
    return set_active(uv, true);
}

int uv_async_send(uv_async_t *uv)
{
    set_pending(handle_of(uv));
    return 0;
}

static void *do_work(void *ctx)
{
    struct handle *h = ctx;
    h->run_work(h->work);
    set_pending(h);
    return NULL;
}

int uv_queue_work(uv_loop_t *loop, uv_work_t *work, uv_work_cb run, uv_after_work_cb on_done)
{
    struct handle *h = handle_new(loop, NULL, UV_UNKNOWN_HANDLE);
    h->is_active = true;
    h->work = work;
    h->run_work = run;
    h->on_work_done = on_done;
    process_add_thread(do_work, h);
    return 0;
}

int uv_signal_init(uv_loop_t *loop, uv_signal_t *uv)
{
    return init(loop, uv, UV_SIGNAL);
}

int uv_signal_start(uv_signal_t *uv, uv_signal_cb callback, int signum)
{
    handle_of(uv)->on_signal = callback;
    handle_of(uv)->signum = signum;
    return set_active(uv, true);
}

bool loop_signal(struct process *p, int signum)
{
    struct handle *h = p->loop != NULL ? TAILQ_FIRST(&p->loop->handles) : NULL;
    while (h != NULL && (h->type != UV_SIGNAL || !h->is_active || h->signum != signum))
        h = TAILQ_NEXT(h, link);
    if (h != NULL)
        set_pending(h);
    return h != NULL;
}

/* ---- An iteration ---- */

static struct handle *next_timer(const struct loop *l)
{
    struct handle *first = NULL;
    for (struct handle *h = TAILQ_FIRST(&l->handles); h != NULL; h = TAILQ_NEXT(h, link))
        if (h->type == UV_TIMER && h->is_active &&
            (first == NULL || h->due_ms < first->due_ms ||
             (h->due_ms == first->due_ms && h->sequence < first->sequence)))
            first = h;
    return first;
}

/* A timer that one of these callbacks starts waits for the next iteration. */
static void run_timers(struct loop *l)
{
    uint64_t n_started = l->n_timers_started;
    for (struct handle *h; (h = next_timer(l)) != NULL && h->due_ms <= l->now_ms && h->sequence < n_started;) {
        h->is_active = false;
        uv_timer_again((uv_timer_t *)h->uv);
        h->on_timeout((uv_timer_t *)h->uv);
    }
}

static void run_hooks(const struct loop *l, uv_handle_type type)
{
    for (struct handle *h = TAILQ_FIRST(&l->handles); h != NULL; h = TAILQ_NEXT(h, link)) {
        if (h->type != type || !h->is_active)
            continue;
        if (type == UV_IDLE)
            h->on_idle((uv_idle_t *)h->uv);
        else if (type == UV_PREPARE)
            h->on_prepare((uv_prepare_t *)h->uv);
        else
            h->on_check((uv_check_t *)h->uv);
    }
}

static bool is_ready(const struct handle *h)
{
    return !h->is_closing && (h->type == UV_TCP ? loop_tcp_is_ready(h) : h->is_pending);
}

static bool has_work(const struct loop *l)
{
    for (const struct handle *h = TAILQ_FIRST(&l->handles); h != NULL; h = TAILQ_NEXT(h, link))
        if (h->is_closing || is_ready(h) || (h->type == UV_IDLE && h->is_active))
            return true;
    return l->stops;
}

static bool is_alive(const struct loop *l)
{
    for (const struct handle *h = TAILQ_FIRST(&l->handles); h != NULL; h = TAILQ_NEXT(h, link))
        if (h->is_closing || (h->is_active && !h->is_unreferenced))
            return true;
    return false;
}

static void wait_for_work(const struct loop *l, bool may_block)
{
    const struct handle *timer = next_timer(l);
    uint64_t until_us = timer != NULL && timer->due_ms < UINT64_MAX / 2000 ? timer->due_ms * 1000 : PROCESS_FOREVER;
    if (!may_block || !is_alive(l) || has_work(l) || until_us <= process_now_us())
        process_sleep_us(ITERATION_US);
    else
        while (process_wait(l->process, until_us) && !has_work(l))
            continue;
    if (profile.turns_gather) /* On a busy machine, more input arrives before the process runs. */
        process_sleep_us(below(CHANCE_GATHER, BUSY_US_MAX));
}

static void serve(struct handle *h)
{
    h->is_pending = false;
    if (h->type == UV_TCP) {
        loop_tcp_serve(h);
    } else if (h->type == UV_ASYNC) {
        h->on_async((uv_async_t *)h->uv);
    } else if (h->type == UV_SIGNAL) {
        h->on_signal((uv_signal_t *)h->uv, h->signum);
    } else {
        h->is_closing = true;
        h->on_work_done(h->work, 0);
    }
}

static void finish_closing(struct loop *l)
{
    for (struct handle *h = TAILQ_FIRST(&l->handles), *next; h != NULL; h = next) {
        next = TAILQ_NEXT(h, link);
        if (!h->is_closing)
            continue;
        TAILQ_REMOVE(&l->handles, h, link);
        if (h->type == UV_TCP)
            loop_tcp_cancel(h);
        if (h->on_close != NULL)
            h->on_close(h->uv);
        free(h);
    }
}

static void iterate(struct loop *l, uv_run_mode mode)
{
    l->now_ms = process_now_us() / 1000;
    run_timers(l);
    run_hooks(l, UV_IDLE);
    run_hooks(l, UV_PREPARE);
    wait_for_work(l, mode != UV_RUN_NOWAIT);
    l->now_ms = process_now_us() / 1000;
    for (struct handle *h = TAILQ_FIRST(&l->handles); h != NULL; h = TAILQ_NEXT(h, link))
        if (is_ready(h))
            serve(h);
    run_hooks(l, UV_CHECK);
    finish_closing(l);
    if (l->process->on_idle != NULL)
        l->process->on_idle(l->process);
}

/* ---- The loop ---- */

int uv_loop_init(uv_loop_t *loop)
{
    struct loop *l = must(calloc(1, sizeof *l));
    l->process = process_current();
    l->now_ms = process_now_us() / 1000;
    TAILQ_INIT(&l->handles);
    loop->data = l->process->loop = l;
    return 0;
}

int uv_loop_close(uv_loop_t *loop)
{
    struct loop *l = loop->data;
    if (!TAILQ_EMPTY(&l->handles))
        return UV_EBUSY;
    l->process->loop = NULL;
    free(l);
    return 0;
}

int uv_run(uv_loop_t *loop, uv_run_mode mode)
{
    struct loop *l = loop->data;
    for (bool goes_on = true; goes_on && is_alive(l) && !l->stops; goes_on = mode == UV_RUN_DEFAULT)
        iterate(l, mode);
    l->stops = false;
    return is_alive(l);
}

void uv_stop(uv_loop_t *loop)
{
    ((struct loop *)loop->data)->stops = true;
}

uint64_t uv_now(const uv_loop_t *loop)
{
    return ((const struct loop *)loop->data)->now_ms;
}
